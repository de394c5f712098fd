/* login.h: finds out on whose behalf a call is made, and limits and logs failed logins.
 *
 * It checks only that a token is authentic and has not expired, and extends a token that is used.
 * Whether the user exists, and what it may do, is checked by the state for every native request. So
 * nothing about a user is cached here. The gateway decides who gets in (gateway/etcd_access.c), so
 * it is harmless that logins may be turned on or off during a call.
 *
 * The limits on failed logins protect the node and its log. They delay only the responses to wrong
 * passwords, because behind a proxy, all clients have the same address and the same connection. As
 * in etcd, it is the cost of bcrypt that slows down the guessing of a chosen password.
 */
#ifndef DRAX_ACTORS_ETCD_LOGIN_H
#define DRAX_ACTORS_ETCD_LOGIN_H

#include "actors/etcd/services/auth/throttle.h"
#include "actors/etcd/services/auth/token_uses.h"
#include "actors/etcd/services/failure.h"
#include "broker/config/config.h"
#include "broker/log.h"
#include "broker/stats/stats.h"

#define LOGIN_UNKNOWN_NAME_TEXT "no user has the certificate's common name"

/* What a method requires while authentication is enabled. */
typedef enum {
    ACCESS_LOGIN, /* the default */
    /* A login, but its token may have expired. Patroni's primary does nothing but renew its lease,
     * and if that fails, it demotes itself instead of logging in again. */
    ACCESS_RENEWAL,
    ACCESS_WATCH, /* a login, but the method reports a denial in its own way */
    ACCESS_OPEN   /* nothing; the port makes the native requests in its own name */
} access_t;

typedef struct login {
    sender_t sender;
    const failure_t *denial; /* NULL if the call may proceed */
    bool open;               /* the call needs no login */
    bool lapsed;             /* its token has expired, unless it was used at another node */
    bool required;           /* authentication is known to be enabled */
} login_t;

typedef struct logins {
    const settings_t *settings;
    const log_t *log;
    stats_etcd_t *stats;
    token_keys_t keys;
    token_uses_t uses;
    /* Tells the cluster that a token is in use. Returns false if it cannot do so now. */
    bool (*share)(void *hint, const token_t *token, int64_t lease);
    void *hint;
    uint64_t seed; /* of the hashes of addresses */
    throttle_t address_failures, address_lines, all_lines;
    uint64_t unlogged; /* failures since the last line in the log */
} logins_t;

/* `self` must be all zeros. Borrows its arguments. Returns false, and logs why, if the node has a
 * cluster secret file that cannot be read. Set `share` and `hint` before a token is checked. */
bool logins_open(logins_t *self, const settings_t *settings, const log_t *log, stats_etcd_t *stats);
void logins_reload(logins_t *self);

/* Identifies a new call by its token, or else by its certificate. `now_ms` is the monotonic clock,
 * and `wall_ms` the time since 1970. */
login_t logins_check(logins_t *self, const call_t *call, access_t access, bool required,
                     uint64_t now_ms, uint64_t wall_ms);
/* Extends the token of a stream that has sent a further request, unless the token has lapsed. */
void logins_extend(logins_t *self, const call_t *call, uint64_t wall_ms);
/* Reads the call's token, and returns the alias of its lease, or 0 if it is not authentic. */
int64_t logins_lease(const logins_t *self, const call_t *call, token_t *out);
uint64_t logins_ttl_ms(const logins_t *self);
/* Whose share of the port a call counts against (call_set_owner): that of its password or its
 * certificate's name. Calls that need no login have a share for each address, and all that were
 * denied have one together. Without authentication there are no shares. */
uint64_t logins_owner(const logins_t *self, const login_t *login, const call_t *call);
/* The same for a call that has not been checked yet. Nothing is logged or extended. */
uint64_t logins_claimed_owner(const logins_t *self, const call_t *call, bool required);
/* Whether `sender` comes from the call's token, and the secret that signed it has been dropped. */
bool logins_outdated(const logins_t *self, const call_t *call, const sender_t *sender);

/* A hash of the client's IP address. */
uint64_t logins_address(const logins_t *self, const call_t *call);
/* Counts a failed login, and logs it unless there are too many. `name` may be empty. */
void logins_log_failure(logins_t *self, const call_t *call, const char *reason, const char *name,
                        uint64_t now_ms);
/* Takes note of a wrong password, and returns how long its response must wait. */
uint64_t logins_penalty_ms(logins_t *self, const call_t *call, uint64_t now_ms);

#endif
