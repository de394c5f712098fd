/* store.c: the calls of drax.h, each as what it asks. */
#include <endian.h>
#include <string.h>

#include "broker/base/decimal.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/fallback/fallback.h"
#include "cli/libdrax/options.h"

static param_t key_param(const void *key, size_t size) {
    return (param_t){PARAM_KEY, {key, size}, 0};
}

static param_t value_param(const void *value, size_t size) {
    return (param_t){PARAM_VALUE, {value, size}, 0};
}

static param_t number_param(uint64_t number) {
    return (param_t){PARAM_NUMBER, {NULL, 0}, number};
}

static param_t text_param(const char *text) {
    return (param_t){PARAM_TEXT, {(const uint8_t *) text, strlen(text)}, 0};
}

static int call0(drax_t *self, const char *method, call_kind_t kind, const drax_options_t *options,
                 drax_result_t **out) {
    const call_spec_t spec = {.method = method, .kind = kind, .options = options};
    return client_call(self, &spec, out);
}

static int call1(drax_t *self, const char *method, call_kind_t kind, param_t first,
                 const drax_options_t *options, drax_result_t **out) {
    const call_spec_t spec = {.method = method,
                              .kind = kind,
                              .options = options,
                              .param_count = 1,
                              .params = {first},
                              .continues = fallback_continues};
    return client_call(self, &spec, out);
}

static int call2(drax_t *self, const char *method, call_kind_t kind, param_t first, param_t second,
                 const drax_options_t *options, drax_result_t **out) {
    const call_spec_t spec = {.method = method,
                              .kind = kind,
                              .options = options,
                              .param_count = 2,
                              .params = {first, second},
                              .continues = fallback_continues};
    return client_call(self, &spec, out);
}

int drax_get(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
             drax_result_t **out) {
    int error = drax_get_try(self, key, key_size, options, out);
    if (error != DRAX_WOULD_WAIT)
        return error;
    return call1(self, "get", CALL_READ, key_param(key, key_size), options, out);
}

int drax_put(drax_t *self, const void *key, size_t key_size, const void *value, size_t value_size,
             const drax_options_t *options, drax_result_t **out) {
    return call2(self, "put", CALL_WRITE, key_param(key, key_size), value_param(value, value_size),
                 options, out);
}

int drax_add(drax_t *self, const void *key, size_t key_size, int64_t amount,
             const drax_options_t *options, int64_t *sum, drax_result_t **out) {
    char digits[DECIMAL_BYTES];
    const slice_t text = decimal_write(amount, digits);
    drax_result_t *result;
    int error = call2(self, "add", CALL_WRITE, key_param(key, key_size),
                      value_param(text.data, text.size), options, &result);
    slice_t value;
    int64_t number = 0;
    value.data = drax_result_value(result, &value.size);
    if (error == 0 && !decimal_parse(value, &number))
        error = client_fail(self, DRAX_ERR_PROTOCOL);
    if (error != 0 || !out)
        drax_result_destroy(&result);
    if (sum)
        *sum = number;
    if (out)
        *out = result;
    return error;
}

int drax_delete(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                drax_result_t **out) {
    return call1(self, "delete", CALL_WRITE, key_param(key, key_size), options, out);
}

int drax_exists(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                drax_result_t **out) {
    int error = drax_exists_try(self, key, key_size, options, out);
    if (error != DRAX_WOULD_WAIT)
        return error;
    return call1(self, "exists", CALL_READ, key_param(key, key_size), options, out);
}

int drax_list(drax_t *self, const void *directory, size_t directory_size,
              const drax_options_t *options, drax_result_t **out) {
    return call1(self, "list", CALL_READ, key_param(directory, directory_size), options, out);
}

int drax_range(drax_t *self, const void *start, size_t start_size, const void *end, size_t end_size,
               const drax_options_t *options, drax_result_t **out) {
    return call2(self, "range", CALL_READ, key_param(start, start_size),
                 call_end_param(end, end_size), options, out);
}

int drax_delete_range(drax_t *self, const void *start, size_t start_size, const void *end,
                      size_t end_size, const drax_options_t *options, drax_result_t **out) {
    return call2(self, "delete_range", CALL_WRITE, key_param(start, start_size),
                 call_end_param(end, end_size), options, out);
}

int drax_delete_tree(drax_t *self, const void *directory, size_t directory_size,
                     const drax_options_t *options, drax_result_t **out) {
    return call1(self, "delete_tree", CALL_WRITE, key_param(directory, directory_size), options,
                 out);
}

int drax_atomic_put(drax_t *self, const void *key, size_t key_size, const void *value,
                    size_t value_size, uint64_t previous, const drax_options_t *options,
                    drax_result_t **out) {
    const call_spec_t spec = {.method = "atomic_put",
                              .kind = CALL_WRITE,
                              .options = options,
                              .param_count = 3,
                              .params = {key_param(key, key_size), value_param(value, value_size),
                                         number_param(previous)}};
    return client_call(self, &spec, out);
}

int drax_atomic_delete(drax_t *self, const void *key, size_t key_size, uint64_t previous,
                       const drax_options_t *options, drax_result_t **out) {
    return call2(self, "atomic_delete", CALL_WRITE, key_param(key, key_size),
                 number_param(previous), options, out);
}

int drax_lease_grant(drax_t *self, uint64_t ttl_ms, const drax_options_t *options,
                     drax_result_t **out) {
    return call1(self, "lease_grant", CALL_WRITE, number_param(ttl_ms), options, out);
}

/* Again at will: it only ever prolongs. */
int drax_lease_keepalive(drax_t *self, uint64_t lease, const drax_options_t *options,
                         drax_result_t **out) {
    return call1(self, "lease_keepalive", CALL_READ, number_param(lease), options, out);
}

int drax_lease_get(drax_t *self, uint64_t lease, const drax_options_t *options,
                   drax_result_t **out) {
    return call1(self, "lease_get", CALL_READ, number_param(lease), options, out);
}

int drax_lease_find(drax_t *self, int64_t alias, const drax_options_t *options,
                    drax_result_t **out) {
    uint64_t bytes = htobe64((uint64_t) alias);
    return call1(self, "lease_get", CALL_READ, value_param(&bytes, sizeof bytes), options, out);
}

int drax_lease_revoke(drax_t *self, uint64_t lease, const drax_options_t *options,
                      drax_result_t **out) {
    return call1(self, "lease_revoke", CALL_WRITE, number_param(lease), options, out);
}

int drax_lock_list(drax_t *self, const void *start, size_t start_size, const void *end,
                   size_t end_size, const drax_options_t *options, drax_result_t **out) {
    return call2(self, "lock_list", CALL_READ, key_param(start, start_size),
                 call_end_param(end, end_size), options, out);
}

int drax_ping(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "ping", CALL_READ, options, out);
}

int drax_status(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "status", CALL_READ, options, out);
}

int drax_member_list(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "member_list", CALL_READ, options, out);
}

int drax_member_add(drax_t *self, const char *addr, const char *raft_addr,
                    const drax_options_t *options, drax_result_t **out) {
    return call2(self, "member_add", CALL_ADMIN, text_param(addr), text_param(raft_addr), options,
                 out);
}

int drax_member_remove(drax_t *self, uint64_t id, const drax_options_t *options,
                       drax_result_t **out) {
    return call1(self, "member_remove", CALL_ADMIN, number_param(id), options, out);
}

int drax_member_promote(drax_t *self, uint64_t id, const drax_options_t *options,
                        drax_result_t **out) {
    return call1(self, "member_promote", CALL_ADMIN, number_param(id), options, out);
}

int drax_leader_transfer(drax_t *self, uint64_t id, const drax_options_t *options,
                         drax_result_t **out) {
    return call1(self, "leader_transfer", CALL_ADMIN, number_param(id), options, out);
}

int drax_upgrade_finish(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "upgrade_finish", CALL_ADMIN, options, out);
}

/* Again at will: keys that are on stay so. */
int drax_key_on(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "key_on", CALL_READ, options, out);
}

int drax_whoami(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "whoami", CALL_READ, options, out);
}

int drax_user_list(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "user_list", CALL_READ, options, out);
}

int drax_user_get(drax_t *self, const char *name, const drax_options_t *options,
                  drax_result_t **out) {
    return call1(self, "user_get", CALL_READ, text_param(name), options, out);
}

int drax_user_add(drax_t *self, const char *name, const drax_options_t *options,
                  drax_result_t **out) {
    return call1(self, "user_add", CALL_WRITE, text_param(name), options, out);
}

int drax_user_grant(drax_t *self, const char *name, const drax_options_t *options,
                    drax_result_t **out) {
    return call1(self, "user_grant", CALL_WRITE, text_param(name), options, out);
}

int drax_user_revoke(drax_t *self, const char *name, const drax_options_t *options,
                     drax_result_t **out) {
    return call1(self, "user_revoke", CALL_WRITE, text_param(name), options, out);
}

int drax_user_rekey(drax_t *self, const char *name, const drax_options_t *options,
                    drax_result_t **out) {
    return call1(self, "user_rekey", CALL_WRITE, text_param(name), options, out);
}

int drax_user_remove(drax_t *self, const char *name, const drax_options_t *options,
                     drax_result_t **out) {
    return call1(self, "user_remove", CALL_WRITE, text_param(name), options, out);
}

int drax_user_password(drax_t *self, const char *name, const drax_options_t *options,
                       drax_result_t **out) {
    return call1(self, "user_password", CALL_WRITE, text_param(name), options, out);
}

int drax_role_get(drax_t *self, const char *name, const drax_options_t *options,
                  drax_result_t **out) {
    return call1(self, "role_get", CALL_READ, text_param(name), options, out);
}

int drax_role_list(drax_t *self, const drax_options_t *options, drax_result_t **out) {
    return call0(self, "role_list", CALL_READ, options, out);
}

int drax_role_add(drax_t *self, const char *name, const drax_options_t *options,
                  drax_result_t **out) {
    return call1(self, "role_add", CALL_WRITE, text_param(name), options, out);
}

static int role_change(drax_t *self, const char *method, const char *name, param_t start,
                       param_t end, const drax_options_t *options, drax_result_t **out) {
    const call_spec_t spec = {.method = method,
                              .kind = CALL_WRITE,
                              .options = options,
                              .param_count = 3,
                              .params = {text_param(name), start, end}};
    return client_call(self, &spec, out);
}

int drax_role_grant(drax_t *self, const char *name, drax_right_t right, const void *start,
                    size_t start_size, const void *end, size_t end_size,
                    const drax_options_t *options, drax_result_t **out) {
    static const char *const names[] = {[DRAX_RIGHT_READ] = "read",
                                        [DRAX_RIGHT_WRITE] = "write",
                                        [DRAX_RIGHT_WRITE_ONLY] = "write_only"};
    bool known = (unsigned) right < sizeof names / sizeof *names; /* otherwise the node refuses */
    const drax_options_t with_right = {.timeout_ms = options_timeout_ms(options, 0),
                                       .right = known ? names[right] : ""};
    return role_change(self, "role_grant", name, key_param(start, start_size),
                       call_end_param(end, end_size), &with_right, out);
}

int drax_role_revoke(drax_t *self, const char *name, const void *start, size_t start_size,
                     const void *end, size_t end_size, const drax_options_t *options,
                     drax_result_t **out) {
    return role_change(self, "role_revoke", name, key_param(start, start_size),
                       call_end_param(end, end_size), options, out);
}

int drax_role_remove(drax_t *self, const char *name, const drax_options_t *options,
                     drax_result_t **out) {
    return call1(self, "role_remove", CALL_WRITE, text_param(name), options, out);
}

int drax_history(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                 drax_result_t **out) {
    return call1(self, "history", CALL_READ, key_param(key, key_size), options, out);
}

int drax_history_tree(drax_t *self, const void *directory, size_t directory_size,
                      const drax_options_t *options, drax_result_t **out) {
    return call1(self, "history_tree", CALL_READ, key_param(directory, directory_size), options,
                 out);
}

int drax_compact(drax_t *self, uint64_t revision, const drax_options_t *options,
                 drax_result_t **out) {
    return call1(self, "compact", CALL_WRITE, number_param(revision), options, out);
}

int drax_revision_raise(drax_t *self, uint64_t revision, const drax_options_t *options,
                        drax_result_t **out) {
    return call1(self, "revision_raise", CALL_WRITE, number_param(revision), options, out);
}

int drax_put_submit(drax_t *self, const void *key, size_t key_size, const void *value,
                    size_t value_size, const drax_options_t *options, drax_done_fn *done,
                    void *arg) {
    const call_spec_t spec = {.method = "put",
                              .kind = CALL_WRITE,
                              .options = options,
                              .param_count = 2,
                              .params = {key_param(key, key_size), value_param(value, value_size)}};
    return client_submit(self, &spec, done, arg);
}
