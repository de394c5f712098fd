/* account.h: users and their rights (docs/SECURITY.md) as a reference.
 *
 * Account N has the name 'A' + N and one key, whose first byte is N. Grants are of a few
 * directories, and a request changes one thing at a time, or adds the account with its key and one
 * grant.
 */
#ifndef DRAX_TESTS_SIM_ACCOUNT_H
#define DRAX_TESTS_SIM_ACCOUNT_H

#include "broker/rpc/rpc.h"

#define ACCOUNTS 26u
#define ACCOUNT_DIRECTORIES "/an" /* a letter each */

typedef enum { MAY_NOTHING, MAY_READ, MAY_WRITE } may_t;

typedef struct rights {
    bool exists, has_key;
    may_t grants[sizeof ACCOUNT_DIRECTORIES - 1];
} rights_t;

typedef struct accounts {
    rights_t each[ACCOUNTS];
} accounts_t;

sender_t account_sender(unsigned number);
/* user_add, user_grant or user_revoke. */
rpc_code_t accounts_change(accounts_t *self, const request_t *request);
/* By the key, directory or range that it names; fences, leases and a transaction's parts aside. */
bool accounts_permit(const accounts_t *self, const sender_t *sender, const request_t *request);

#endif
