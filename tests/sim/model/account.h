/* account.h: a reference model of users and their permissions (docs/reference/SECURITY.md).
 *
 * Account N has the name 'A' + N and one public key, whose first byte is N. Grants cover a few
 * fixed scopes. A request changes one thing, or adds the account with its key and one grant.
 */
#ifndef DRAX_TESTS_SIM_ACCOUNT_H
#define DRAX_TESTS_SIM_ACCOUNT_H

#include "broker/rpc/rpc.h"

#define ACCOUNTS 26u

/* The scopes from SCOPE_PREFIX_A on are raw prefixes, and the others are directories. */
typedef enum {
    SCOPE_ALL,
    SCOPE_A,
    SCOPE_N,
    SCOPE_PREFIX_A,
    SCOPE_PREFIX_A_SLASH,
    SCOPE_PREFIX_FF,
    SCOPES
} scope_t;

typedef enum { MAY_NOTHING, MAY_READ, MAY_WRITE } may_t;

typedef struct rights {
    bool exists, has_key, compact;
    may_t grants[SCOPES];
} rights_t;

typedef struct accounts {
    rights_t each[ACCOUNTS];
} accounts_t;

/* The directory or prefix, as a request names it. */
slice_t scope_path(scope_t scope);
/* The account, identified by its public key and by its name. */
sender_t account_sender(unsigned number);
sender_t account_sender_named(unsigned number);
/* user_add, user_grant or user_revoke. */
rpc_code_t accounts_change(accounts_t *self, const request_t *request);
/* Checks the key, directory or range that the request names. Ignores fences, leases and the
 * operations of a transaction. */
bool accounts_permit(const accounts_t *self, const sender_t *sender, const request_t *request);

#endif
