/* rights.c: checks the permissions of a request's sender (docs/reference/SECURITY.md).
 *
 * Owns: the check of each right that broker/rpc/methods.h can name, and the text of a refusal. It
 * changes nothing in the state.
 *
 * Invariants
 *  1. Both branches of a transaction are checked, so a refusal reveals nothing about its compares.
 *  2. The texts must not change, because the refusal of a write is stored for retries, and so is
 *     part of the replicated state.
 */
#include <assert.h>
#include <stdio.h>

#include "broker/base/web_user.h"
#include "broker/log.h"
#include "store/state/internal.h"
#include "store/state/reads/span.h"

#define SHOWN_BYTES 100u /* of a key */

/* Each check returns 0, STATE_REFUSED, or an error of the kv store. */
typedef struct check {
    state_t *state;
    const principal_t *who;
    method_t method;
    refusal_t *refusal;
    const request_t *whole;    /* the request, or the transaction whose part is being checked */
    buffer_t *writable_leases; /* the ids of those that have passed lease_keys_check */
} check_t;

static int refuse(const check_t *self, const char *what, const char *why) {
    snprintf(self->refusal->text, sizeof self->refusal->text, "user %s may not %s%s%s: %s",
             rpc_name_shown(self->who->name).text, method_name(self->method), what[0] ? " " : "",
             what, why);
    return STATE_REFUSED;
}

/* ---- keys and leases ---- */

static const char *denial_reason(const reach_t *reach, bool write) {
    if (reach->kind == REACH_RANGE)
        return write ? "no grant to write covers the whole range"
                     : "no grant covers the whole range";
    return write ? "no grant to write covers it" : "no grant covers it";
}

static int reach_check(const check_t *self, const reach_t *reach, bool write) {
    char shown[SHOWN_BYTES];
    if (roles_allow(&self->state->principals.roles, self->who, reach, write))
        return 0;
    log_escape(shown, sizeof shown, reach->key.data, reach->key.size);
    return refuse(self, shown[0] ? shown : "/", denial_reason(reach, write));
}

static int key_check(const check_t *self, slice_t key, bool write) {
    return reach_check(self, &(reach_t){.kind = REACH_KEY, .key = key}, write);
}

static int directory_check(const check_t *self, const request_t *request, bool write) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    reach_t reach = {.kind = REACH_PREFIX, .key = rpc_directory_prefix(request->key, scratch)};
    return reach_check(self, &reach, write);
}

static int range_check(const check_t *self, const request_t *request, bool write) {
    if (request->single)
        return key_check(self, request->key, write);
    return reach_check(self, &(reach_t){REACH_RANGE, request->key, request->end}, write);
}

/* Using a lock's lease needs the right to write the lock's key. Otherwise a user who has lost that
 * right could keep the lock forever by renewing the lease. */
static int lock_check(const check_t *self, uint64_t lease) {
    lock_t lock;
    const int rc = lock_load(self->state, lease, &lock);
    return rc ? rc : key_check(self, lock.key, true);
}

/* A transaction may name one lease thousands of times, and each check walks the lease's keys. */
static bool lease_passed(const check_t *self, uint64_t id) {
    for (size_t at = 0; at < self->writable_leases->size; at += sizeof id)
        if (memcmp(self->writable_leases->data + at, &id, sizeof id) == 0)
            return true;
    return false;
}

/* Renewing a lease keeps its keys alive, and ending it deletes them. So from cluster version 2 on,
 * both need the right to write all of them. The caller has checked the key of a lock. */
static int lease_keys_check(const check_t *self, const lease_use_t *use) {
    char shown[SHOWN_BYTES];
    bool writable;
    if (!state_bounded(self->state) || use->lease.keys <= (use->lease.lock ? 1u : 0u))
        return 0;
    if (lease_passed(self, use->id))
        return 0;
    int rc = lease_keys_writable(self->state, self->who, use->id, &writable);
    if (rc == 0 && writable) /* without memory, the check is merely repeated */
        buffer_append(self->writable_leases, &use->id, sizeof use->id);
    if (rc || writable)
        return rc;
    snprintf(shown, sizeof shown, "with lease %llu", (unsigned long long) use->id);
    return refuse(self, shown, "it has a key that no grant to write covers");
}

/* A lease that does not exist passes, because the method itself reports LEASE_NOT_FOUND. */
static int lease_check(const check_t *self, const request_t *request) {
    lease_use_t use;
    char shown[SHOWN_BYTES];
    int rc = lease_find(self->state, request, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    if (!principal_owns(self->who, &use.lease)) {
        snprintf(shown, sizeof shown, "with lease %llu", (unsigned long long) use.id);
        return refuse(self, shown, "it is another user's");
    }
    rc = use.lease.lock ? lock_check(self, use.id) : 0;
    bool affects_keys =
        request->method == METHOD_LEASE_KEEPALIVE || request->method == METHOD_LEASE_REVOKE;
    /* A key that another user adds to a lease without an owner would block its renewals. */
    if (!use.lease.owner && self->state->meta.config.level >= CLUSTER_VERSION_4)
        affects_keys = method_kind(request->method) == METHOD_KIND_WRITE;
    return rc == 0 && affects_keys ? lease_keys_check(self, &use) : rc;
}

/* ---- locks ---- */

/* Checks a request that releases the lock on `key`, or writes that key. Every reader of the key can
 * learn the token, so the token does not prove who holds the lock. A token that is not the current
 * one passes, because the method itself reports LOCK_LOST. */
static int holder_check(const check_t *self, slice_t key, uint64_t token) {
    user_t user;
    lease_use_t use;
    char shown[SHOWN_BYTES];
    int rc = user_head_load(self->state, key, &user);
    if (rc || !user.exists || !user.record.locked || user.record.lease != token)
        return rc;
    rc = lease_load(self->state, token, &use);
    if (rc)
        return rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc;
    if (!principal_owns(self->who, &use.lease))
        return refuse(self, log_escape(shown, sizeof shown, key.data, key.size),
                      "another user holds this lock");
    bool releases = self->method != METHOD_PUT && self->method != METHOD_ATOMIC_PUT &&
                    self->method != METHOD_ADD;
    return releases ? lease_keys_check(self, &use) : 0;
}

/* Whether the request puts or deletes this key, if the key exists. */
static bool writes_key(const request_t *request, slice_t key) {
    method_right_t right = method_right(request->method);
    if (request->method == METHOD_LOCK || request->method == METHOD_UNLOCK)
        return false;
    if (right == METHOD_RIGHT_WRITE_KEY || (right == METHOD_RIGHT_WRITE_RANGE && request->single))
        return kv_key_compare(request->key, key) == 0;
    deletion_t deletion;
    if (!request_deletion(request, &deletion) || deletion.lease)
        return false;
    span_t span;
    record_key_t stored;
    span_of_deletion(&span, &deletion);
    record_key_user(&stored, key);
    return span_has(&span, record_key(&stored));
}

/* Checks `request` against the fence that `fenced` carries. Any reader of a lock may use its fence
 * to write other keys. */
static int fence_check(const check_t *self, const request_t *request, const request_t *fenced) {
    if (!fenced->has_fence || !writes_key(request, fenced->fence_key))
        return 0;
    return holder_check(self, fenced->fence_key, fenced->fence_token);
}

/* An operation has both its own fence and that of its transaction. */
static int locks_check(const check_t *self, const request_t *request) {
    if (request->method == METHOD_UNLOCK)
        return holder_check(self, request->key, request->token);
    int rc = fence_check(self, request, request);
    return rc == 0 && request != self->whole ? fence_check(self, request, self->whole) : rc;
}

/* ---- requests ---- */

/* A role may allow writing without reading. That is enough only for these writes, whose outcome
 * tells no more about the keys than how many were deleted. */
static bool writes_blindly(const request_t *request) {
    method_t method = request->method;
    return !request->with_previous &&
           (method == METHOD_PUT || method == METHOD_DELETE || method == METHOD_DELETE_TREE ||
            method == METHOD_DELETE_RANGE);
}

static int request_key_check(const check_t *self, const request_t *request, bool write) {
    return key_check(self, request->key, write);
}

static int write_check(const check_t *self, const request_t *request,
                       int (*check)(const check_t *self, const request_t *request, bool write)) {
    int rc = check(self, request, true);
    return rc || writes_blindly(request) ? rc : check(self, request, false);
}

static int method_check(const check_t *self, const request_t *request) {
    if (request->shared)
        return refuse(self, "without an owner", "that is for administrators");
    switch (method_right(request->method)) {
    case METHOD_RIGHT_ANY_USER:
    case METHOD_RIGHT_OWN_LEASE:  /* request_check checks the lease of every request */
    case METHOD_RIGHT_OPERATIONS: /* part_check checks them */
        return 0;
    case METHOD_RIGHT_READ_KEY:
        return key_check(self, request->key, false);
    case METHOD_RIGHT_READ_DIRECTORY:
        return directory_check(self, request, false);
    case METHOD_RIGHT_READ_RANGE:
        return range_check(self, request, false);
    case METHOD_RIGHT_WRITE_KEY:
        return write_check(self, request, request_key_check);
    case METHOD_RIGHT_WRITE_DIRECTORY:
        return write_check(self, request, directory_check);
    case METHOD_RIGHT_WRITE_RANGE:
        return write_check(self, request, range_check);
    case METHOD_RIGHT_COMPACT:
        return self->who->compact ? 0 : refuse(self, "", "that needs the right to compact");
    case METHOD_RIGHT_BACKUP:
        return self->who->backup ? 0 : refuse(self, "", "that needs the right to take backups");
    case METHOD_RIGHT_OWN_ROLE:
        return principal_has_role(self->who, request->role)
                   ? 0
                   : refuse(self, "", "the user does not have this role");
    case METHOD_RIGHT_ADMIN:
        break;
    }
    return refuse(self, "", "that is for administrators");
}

static int request_check(check_t *self, const request_t *request) {
    assert(!self->who->admin); /* administrators need no checks */
    self->method = request->method;
    int rc = method_check(self, request);
    if (rc == 0 && request->has_fence)
        rc = key_check(self, request->fence_key, false);
    if (rc == 0 && state_bounded(self->state))
        rc = locks_check(self, request);
    return rc == 0 && request->lease ? lease_check(self, request) : rc;
}

/* Checks a compare or an operation of a transaction, at any depth. */
static int part_check(void *hint, const request_t *part, bool compare) {
    check_t *self = hint;
    if (!compare)
        return request_check(self, part);
    self->method = METHOD_TXN; /* for the text of the refusal */
    return method_check(self, part);
}

static int unknown_user_refuse(const sender_t *sender, refusal_t *out) {
    if (sender->name_size) {
        snprintf(out->text, sizeof out->text, "no user is called %s",
                 rpc_name_shown(sender_identity(sender)).text);
        return STATE_REFUSED;
    }
    curve_hex_t hex = curve_hex(&sender->key);
    snprintf(out->text, sizeof out->text,
             "no user has the key %.8s...; drax-cli user add NAME --public-key %s", hex.text,
             hex.text);
    return STATE_REFUSED;
}

/* Whether the user matters to Drax's own ports. Only drax-cli gives these rights to WEB_USER. */
static bool is_native(const principal_t *user) {
    bool web = kv_key_compare(user->name, slice_of_text(WEB_USER)) == 0;
    return user->key_count || (web && (user->right_count || user->admin));
}

/* Whether the request changes such a user, or one of its roles. */
static bool changes_native_user(principals_t *all, const request_t *request) {
    if (!method_changes_user(request->method) || request->method == METHOD_USER_ADD ||
        request->method == METHOD_ROLE_ADD)
        return false;
    for (const principal_t *user = principals_after(all, (slice_t){NULL, 0}); user;
         user = principals_after(all, user->name)) {
        bool affected = request->role.size ? principal_has_role(user, request->role)
                                           : kv_key_compare(user->name, request->key) == 0;
        if (affected && is_native(user))
            return true;
    }
    return false;
}

/* A guest may do everything but change who can use Drax's own ports. If its gateway did not know
 * yet that logins are on, drax-etcd repeats the request, which then has the client's login. */
static int guest_check(const check_t *self, const request_t *request) {
    if (!self->state->meta.config.etcd_open) {
        *self->refusal = (refusal_t){.code = RPC_UNAVAILABLE, .text = SENDER_NO_LOGIN_TEXT};
        return STATE_REFUSED;
    }
    if (changes_native_user(&self->state->principals, request))
        return refuse(self, "", "that would change a user of Drax's own ports");
    return 0;
}

int rights_check(state_t *self, const principal_t *who, const request_t *request, refusal_t *out) {
    out->code = RPC_PERMISSION_DENIED;
    out->reason = who ? REASON_NONE : REASON_UNKNOWN_USER;
    if (!who)
        return unknown_user_refuse(&request->sender, out);
    if (who == &principal_anybody && self->meta.config.keyed) {
        *out = (refusal_t){.code = RPC_UNAVAILABLE, .text = RPC_KEYS_ON_TEXT};
        return STATE_REFUSED;
    }
    if (who == &principal_guest)
        return guest_check(&(check_t){self, who, request->method, out, request, NULL}, request);
    if (who->admin)
        return 0;
    buffer_t leases = {0};
    check_t check = {
        .state = self, .who = who, .refusal = out, .whole = request, .writable_leases = &leases};
    int rc = request_check(&check, request);
    bool has_operations = method_right(request->method) == METHOD_RIGHT_OPERATIONS;
    if (rc == 0 && has_operations)
        rc = txn_visit(request, part_check, &check);
    buffer_free(&leases);
    return rc;
}

/* Checks the option `as`. An unknown name counts as a user without grants. Roles do not count,
 * because the web UI shows to anyone what passes as the user `web`, and a user of that name may
 * have come from etcd, where it means nothing special. */
static int as_check(state_t *self, const principal_t *who, const request_t *request,
                    refusal_t *out) {
    if (!who->admin)
        return refuse(&(check_t){self, who, request->method, out, request, NULL}, "as another user",
                      "that is for administrators");
    const principal_t *named = principals_named(&self->principals, request->as);
    principal_t other = named ? *named : (principal_t){.name = request->as};
    other.role_count = 0;
    return rights_check(self, &other, request, out);
}

int state_admit(state_t *self, const request_t *request, refusal_t *out) {
    const principal_t *who = principals_find(&self->principals, &request->sender);
    int rc = rights_check(self, who, request, out);
    return rc == 0 && request->as.size ? as_check(self, who, request, out) : rc;
}

slice_t state_sender_name(state_t *self, const sender_t *sender) {
    const principal_t *who = principals_find(&self->principals, sender);
    return who ? who->name : principal_anybody.name;
}

uint64_t state_sender_id(state_t *self, const sender_t *sender) {
    return principals_id(&self->principals, sender);
}
