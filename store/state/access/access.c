/* access.c: the methods that change users. They change no data key, so the revision stays the same.
 *
 * Each method changes a copy of the user, and stores the copy only if nothing was refused.
 *
 * Invariants
 *  1. self->principals matches the user records of the state. No two users share a public key.
 *  2. After user_revoke succeeds, the user has none of the rights that the request named, except
 *     through the roles that it keeps.
 *  3. The texts of refusals must not change, because they are stored for retries, and so are part
 *     of the replicated state.
 */
#include <assert.h>
#include <stdio.h>

#include "store/state/internal.h"

#define AUDIT_WORD_BYTES (CURVE_HEX_DIGITS + 16)
#define STILL_ADMIN_TEXT "the user is an administrator: revoke that as well"

/* Why a request is refused, or NULL if it is not. */
typedef const char *why_t;

/* ---- public keys ---- */

static bool key_next(slice_t *list, curve_key_t *out) {
    slice_t text;
    return rpc_string_next(list, &text) && curve_hex_parse(out, text.data, text.size);
}

static size_t key_index(const principal_t *self, const curve_key_t *key) {
    size_t at = 0;
    while (at < self->key_count && curve_compare(&self->keys[at], key) != 0)
        at++;
    return at;
}

static why_t keys_give(principal_t *self, principals_t *all, slice_t list) {
    for (sender_t sender = {.kind = SENDER_USER}; key_next(&list, &sender.key);) {
        const principal_t *holder = principals_find(all, &sender);
        if (holder && holder->id != self->id)
            return "another user has this key";
        if (holder && key_index(holder, &sender.key) == holder->key_count)
            return "this key stands for the user's password";
        size_t at = key_index(self, &sender.key);
        if (at == LIMIT_USER_KEYS)
            return "a user has 32 keys at most";
        self->keys[at] = sender.key;
        self->key_count += at == self->key_count;
    }
    return NULL;
}

static why_t keys_take(principal_t *self, slice_t list) {
    for (curve_key_t key; key_next(&list, &key);) {
        size_t at = key_index(self, &key);
        if (at == self->key_count)
            return "the user has no such key";
        self->key_count--;
        memmove(&self->keys[at], self->keys + at + 1, (self->key_count - at) * sizeof key);
    }
    return NULL;
}

/* ---- rights ---- */

/* One of the request's lists of directories or prefixes. */
typedef struct right_list {
    slice_t paths;
    bool write, prefix;
} right_list_t;

static bool right_next(right_list_t *list, right_t *out) {
    *out = (right_t){.write = list->write, .prefix = list->prefix};
    if (!rpc_string_next(&list->paths, &out->path))
        return false;
    assert(out->path.size); /* the decoder refuses empty directories and prefixes */
    if (!out->prefix && out->path.data[out->path.size - 1] == '/')
        out->path.size--; /* "a/" and "a" name the same directory */
    return true;
}

static size_t right_index(const principal_t *self, const right_t *right) {
    size_t at = 0;
    while (at < self->right_count && (self->rights[at].prefix != right->prefix ||
                                      kv_key_compare(self->rights[at].path, right->path) != 0))
        at++;
    return at;
}

static why_t rights_give(principal_t *self, right_list_t list) {
    for (right_t right; right_next(&list, &right);) {
        size_t at = right_index(self, &right);
        if (at == LIMIT_USER_GRANTS)
            return "a user has 64 grants at most";
        if (at == self->right_count)
            self->rights[self->right_count++] = right;
        self->rights[at].write |= right.write;
    }
    return NULL;
}

/* Removes the grants that lie within `revoked`. If that is a right to write, they only become
 * read-only. Returns false if there was no such grant. */
static bool rights_cut(principal_t *self, const right_t *revoked) {
    size_t kept = 0;
    bool any = false;
    for (size_t i = 0; i < self->right_count; i++) {
        right_t right = self->rights[i];
        reach_t reach = {.kind = right.prefix ? REACH_PREFIX : REACH_KEY, .key = right.path};
        bool meant = reach_within(&reach, revoked);
        any |= meant;
        right.write &= !meant;
        if (revoked->write || !meant)
            self->rights[kept++] = right;
    }
    self->right_count = kept;
    return any;
}

static void rights_take(principal_t *self, right_list_t list) {
    for (right_t right; right_next(&list, &right);)
        (void) rights_cut(self, &right);
}

/* Refuses a right that the user still has. A remaining grant that overlaps the right always covers
 * the key that equals its path. Also refuses a right for which the user had no grant `before`,
 * because a typo must not look like a success. */
static why_t taken_check(const principal_t *self, const principal_t *before, right_list_t list) {
    for (right_t right; right_next(&list, &right);) {
        principal_t whole = *before;
        if (self->admin)
            return STILL_ADMIN_TEXT;
        if (principal_may(self, &(reach_t){.kind = REACH_KEY, .key = right.path}, right.write))
            return right.prefix ? "a wider grant covers this prefix: revoke that one"
                                : "a wider grant covers this directory: revoke that one";
        if (!rights_cut(&whole, &right))
            return right.prefix ? "the user has no grant for this prefix"
                                : "the user has no grant for this directory";
    }
    return NULL;
}

/* ---- changing and storing a user ---- */

static why_t give(principal_t *self, principals_t *all, const request_t *request) {
    const right_list_t lists[] = {{request->write, true, false},
                                  {request->read, false, false},
                                  {request->write_prefix, true, true},
                                  {request->read_prefix, false, true}};
    self->admin |= request->admin;
    self->compact |= request->compact;
    self->backup |= request->backup;
    why_t why = keys_give(self, all, request->public_keys);
    for (size_t i = 0; !why && i < sizeof lists / sizeof *lists; i++)
        why = rights_give(self, lists[i]);
    return why;
}

/* Directories and prefixes are taken together, because either can be the other's wider grant. */
static why_t access_take(principal_t *self, const principal_t *before, slice_t directories,
                         slice_t prefixes, bool write) {
    const right_list_t directory_list = {directories, write, false};
    const right_list_t prefix_list = {prefixes, write, true};
    rights_take(self, directory_list);
    rights_take(self, prefix_list);
    why_t why = taken_check(self, before, directory_list);
    return why ? why : taken_check(self, before, prefix_list);
}

static why_t take(principal_t *self, const request_t *request) {
    const principal_t before = *self;
    self->admin &= !request->admin;
    self->compact &= !request->compact;
    self->backup &= !request->backup;
    why_t why = keys_take(self, request->public_keys);
    if (!why && (request->compact || request->backup) && self->admin)
        why = STILL_ADMIN_TEXT;
    if (!why)
        why = access_take(self, &before, request->read, request->read_prefix, false);
    return why ? why : access_take(self, &before, request->write, request->write_prefix, true);
}

/* A hash that is empty removes the password. */
static why_t password_set(state_t *self, principal_t *user, slice_t hash) {
    user->password = hash;
    user->password_id = self->command_id;
    if (!hash.size)
        return NULL;
    const sender_t sender = {.kind = SENDER_USER, .key = principal_password_key(user)};
    bool taken = principals_find(&self->principals, &sender) ||
                 key_index(user, &sender.key) < user->key_count;
    return taken ? "a user has the key that would stand for this password" : NULL;
}

int access_record_replace(state_t *self, record_key_t *key, bool remove) {
    assert(!self->changing); /* changes_undo does not restore self->principals */
    found_t at;
    int rc = state_lookup(self, record_key(key), &at);
    if (rc == 0)
        self->meta.digest -= record_hash_plain(record_key(key), at.value);
    else if (rc != DRAX_ENOTFOUND)
        return rc;
    self->access_changed = true;
    if (remove)
        return state_pair_clear(self, record_key(key));
    if (self->record.failed)
        return DRAX_ENOMEM;
    const slice_t value = {self->record.data, self->record.size}; /* that of a role may be empty */
    self->meta.digest += record_hash_plain(record_key(key), value);
    return state_pair_set(self, record_key(key), value);
}

int access_user_store(state_t *self, slice_t name, const principal_t *user) {
    assert(!user || (user->key_count <= LIMIT_USER_KEYS && user->right_count <= LIMIT_USER_GRANTS));
    record_key_t key;
    record_key_principal(&key, name);
    buffer_reset(&self->record);
    if (user)
        principal_write(user, &self->record);
    int rc = access_record_replace(self, &key, !user);
    if (rc)
        return rc;
    self->author = &principal_anybody;
    usage_users_changed(&self->usage);
    principals_remove(&self->principals, name);
    if (!user)
        return 0;
    return principals_add(&self->principals, record_key(&key), slice_of_buffer(&self->record));
}

/* ---- the audit log ---- */

static void word_add(char line[STATE_LINE_BYTES], const char *name, slice_t word) {
    size_t size = strlen(line);
    snprintf(line + size, STATE_LINE_BYTES - size, " %s=%.*s", name, (int) AUDIT_WORD_BYTES,
             rpc_name_shown(word).text);
}

static void words_add(char line[STATE_LINE_BYTES], const char *name, slice_t list) {
    for (slice_t word; rpc_string_next(&list, &word);)
        word_add(line, name, word);
}

static void flag_add(char line[STATE_LINE_BYTES], const char *name, bool set) {
    size_t size = strlen(line);
    if (set)
        snprintf(line + size, STATE_LINE_BYTES - size, " %s", name);
}

void access_audit(state_t *self, const request_t *request) {
    char line[STATE_LINE_BYTES];
    slice_t by = self->author->name.size ? self->author->name : (slice_t){(const uint8_t *) "-", 1};
    snprintf(line, sizeof line, "%s", method_name(request->method));
    word_add(line, "by", by);
    if (request->role.size)
        word_add(line, "role", request->role);
    if (request->key.size)
        word_add(line, request->role.size ? "start" : "user", request->key);
    if (request->end.size)
        word_add(line, "end", request->end);
    flag_add(line, "single", request->single);
    flag_add(line, "read", request->may_read);
    flag_add(line, "write", request->may_write);
    flag_add(line, "admin", request->admin);
    flag_add(line, "compact", request->compact);
    flag_add(line, "backup", request->backup);
    flag_add(line, "password", request->password_hash.size != 0);
    words_add(line, "role", request->roles);
    words_add(line, "write", request->write);
    words_add(line, "read", request->read);
    words_add(line, "write_prefix", request->write_prefix);
    words_add(line, "read_prefix", request->read_prefix);
    words_add(line, "key", request->public_keys);
    state_audit(self, false, line);
}

/* ---- the methods ---- */

int access_refuse(state_t *self, rpc_code_t code, rpc_reason_t reason, const char *text,
                  outcome_t *out) {
    rpc_failure_because(&self->outcome, code, reason, text);
    out->written = true;
    return 0;
}

static int refuse(state_t *self, rpc_code_t code, why_t why, outcome_t *out) {
    return access_refuse(self, code, REASON_NONE, why, out);
}

static void succeed(state_t *self, const request_t *request, const principal_t *user,
                    outcome_t *out) {
    rpc_success(&self->outcome);
    access_pack(&self->outcome, user);
    out->written = true;
    access_audit(self, request);
}

/* Stores the changed copy of a user, unless `why` refuses the change. */
static int change_end(state_t *self, const request_t *request, const principal_t *user, why_t why,
                      outcome_t *out) {
    if (why)
        return refuse(self, RPC_INVALID_ARGUMENT, why, out);
    succeed(self, request, user, out);
    return access_user_store(self, request->key, user);
}

/* Copies the user that the request names. If there is none, refuses the request. */
static bool user_copy(state_t *self, const request_t *request, principal_t *copy, outcome_t *out) {
    const principal_t *user = principals_named(&self->principals, request->key);
    if (user)
        *copy = *user;
    else
        (void) refuse(self, RPC_KEY_NOT_FOUND, ACCESS_NOBODY_TEXT, out);
    return user != NULL;
}

/* Gives a copy of a user all that the request names, and stores it. */
static int grant_end(state_t *self, const request_t *request, principal_t *user, outcome_t *out) {
    why_t why = give(user, &self->principals, request);
    for (slice_t list = request->roles, role; !why && rpc_string_next(&list, &role);) {
        if (!role_is_root(role) && !roles_named(&self->principals.roles, role))
            return access_refuse(self, RPC_KEY_NOT_FOUND, REASON_NO_ROLE, ACCESS_NO_ROLE_TEXT, out);
        if (!principal_role_add(user, role))
            why = "a user has at most 64 roles";
    }
    if (!why && request->password_hash.size)
        why = password_set(self, user, request->password_hash);
    return change_end(self, request, user, why, out);
}

int user_add_apply(state_t *self, const request_t *request, outcome_t *out) {
    if (principals_named(&self->principals, request->key))
        return refuse(self, RPC_KEY_EXISTS, "there is a user of this name", out);
    if (self->principals.count >= LIMIT_USERS)
        return refuse(self, RPC_TOO_LARGE, "a cluster has 2048 users at most", out);
    assert(self->command_id > PRINCIPAL_OPERATOR);
    principal_t user = {.id = self->command_id, .name = request->key};
    return grant_end(self, request, &user, out);
}

int user_grant_apply(state_t *self, const request_t *request, outcome_t *out) {
    principal_t user;
    if (!user_copy(self, request, &user, out))
        return 0;
    return grant_end(self, request, &user, out);
}

int user_revoke_apply(state_t *self, const request_t *request, outcome_t *out) {
    principal_t user;
    if (!user_copy(self, request, &user, out))
        return 0;
    for (slice_t list = request->roles, role; rpc_string_next(&list, &role);) {
        if (!principal_has_role(&user, role))
            return access_refuse(self, RPC_INVALID_ARGUMENT, REASON_NOT_GRANTED,
                                 "the user does not have this role", out);
        principal_role_remove(&user, role);
    }
    return change_end(self, request, &user, take(&user, request), out);
}

int user_password_apply(state_t *self, const request_t *request, outcome_t *out) {
    principal_t user;
    if (!user_copy(self, request, &user, out))
        return 0;
    return change_end(self, request, &user, password_set(self, &user, request->password_hash), out);
}

int user_rekey_apply(state_t *self, const request_t *request, outcome_t *out) {
    principal_t user;
    if (!user_copy(self, request, &user, out))
        return 0;
    user.key_count = 0;
    return change_end(self, request, &user, give(&user, &self->principals, request), out);
}

int user_remove_apply(state_t *self, const request_t *request, outcome_t *out) {
    principal_t user;
    if (!user_copy(self, request, &user, out))
        return 0;
    succeed(self, request, &user, out);
    bool waits = state_bounded(self) && usage_user_waits(self, &user);
    int rc = access_user_store(self, request->key, NULL);
    return rc == 0 && waits ? waiters_deny(self) : rc;
}
