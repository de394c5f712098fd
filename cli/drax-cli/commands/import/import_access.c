/* import_access.c: see import_access.h. */
#include "cli/drax-cli/commands/import/import_access.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "broker/base/root_role.h"
#include "broker/base/web_user.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/grpc_client.h"

#define TEXT_BYTES 256u /* more than any name that Drax accepts */

static bool bytes_equal(slice_t a, slice_t b) {
    return a.size == b.size && slice_compare(a, b) == 0;
}

static bool bytes_are(slice_t bytes, const char *text) {
    return bytes_equal(bytes, slice_of_text(text));
}

static slice_t field_bytes(const drax_field_t *field) {
    slice_t bytes = {0};
    bytes.data = drax_field_bytes(field, &bytes.size);
    return bytes;
}

/* Returns false if the text would differ from the bytes. */
static bool text_copy(char out[TEXT_BYTES], slice_t bytes) {
    size_t size = MIN_OF(bytes.size, TEXT_BYTES - 1);
    if (size)
        memcpy(out, bytes.data, size);
    out[size] = '\0';
    return strlen(out) == bytes.size;
}

static void omit(access_import_t *self, const char *what, const char *name, const char *why) {
    self->omissions++;
    cli_fail(EXIT_OK, "warning: left out %s '%s': %s", what, name, why);
}

/* Turns a refusal by Drax into a warning. Returns any other error. */
static int refusal_omit(access_import_t *self, int error, const char *what, const char *name) {
    char detail[TEXT_BYTES];
    if (error != DRAX_ERR_INVALID_ARGUMENT && error != DRAX_ERR_TOO_LARGE &&
        error != DRAX_ERR_KEY_NOT_FOUND && error != DRAX_ERR_UNKNOWN_METHOD)
        return error;
    drax_error_detail(self->drax, detail, sizeof detail);
    omit(self, what, name, detail);
    return 0;
}

/* ---- roles ---- */

typedef struct grant {
    slice_t start, end; /* as drax_role_grant takes them */
    drax_right_t right;
} grant_t;

static bool same_range(const grant_t *a, const grant_t *b) {
    return bytes_equal(a->start, b->start) &&
           (a->end.size == SIZE_MAX ? b->end.size == SIZE_MAX : bytes_equal(a->end, b->end));
}

/* Returns false for a permission that allows nothing in etcd: one of an unknown type, or one with
 * an empty key, which etcd sorts after all other keys. */
static bool grant_from(const Etcd__Permission *permission, grant_t *out) {
    static const drax_right_t rights[] = {[ETCD__PERMISSION__TYPE__READ] = DRAX_RIGHT_READ,
                                          [ETCD__PERMISSION__TYPE__WRITE] = DRAX_RIGHT_WRITE_ONLY,
                                          [ETCD__PERMISSION__TYPE__READWRITE] = DRAX_RIGHT_WRITE};
    size_t type = (size_t) permission->permtype;
    if (type >= sizeof rights / sizeof *rights || !permission->key.len)
        return false;
    *out = (grant_t){grpc_bytes(permission->key), grpc_bytes(permission->range_end), rights[type]};
    if (!out->end.size)
        out->end = (slice_t){DRAX_ONE_KEY};
    else if (out->end.size == 1 && out->end.data[0] == 0)
        out->end.size = 0;
    return true;
}

/* Sets the right that the role has on exactly this range, which etcd may list more than once.
 * Returns false if it has none. */
static bool right_find(const Etcd__RoleGetResponse *role, grant_t *range) {
    bool found = false;
    for (size_t i = 0; i < role->n_perm; i++) {
        grant_t each;
        if (!grant_from(role->perm[i], &each) || !same_range(&each, range))
            continue;
        range->right = found && range->right != each.right ? DRAX_RIGHT_WRITE : each.right;
        found = true;
    }
    return found;
}

static bool role_includes(const Etcd__RoleGetResponse *role, const drax_field_t *field) {
    const drax_field_t *end = drax_field_find(field, "end");
    grant_t grant = {.start = field_bytes(drax_field_find(field, "start")), .end = {DRAX_ONE_KEY}};
    if (drax_field_kind(end) != DRAX_FIELD_BOOL)
        grant.end = field_bytes(end);
    if (!right_find(role, &grant))
        return false;
    return grant.right == DRAX_RIGHT_WRITE ||
           bytes_are(field_bytes(drax_field_find(field, "right")),
                     grant.right == DRAX_RIGHT_READ ? "read" : "write_only");
}

/* Adds the role, or finds out whether an existing one can be used. */
static int role_prepare(access_import_t *self, const char *name, const Etcd__RoleGetResponse *role,
                        bool *usable) {
    drax_result_t *result = NULL;
    int error = drax_role_add(self->drax, name, NULL, NULL);
    if (error == DRAX_ERR_KEY_EXISTS)
        error = drax_role_get(self->drax, name, NULL, &result);
    const drax_field_t *grants = drax_field_find(drax_result_map(result), "grants");
    *usable = error == 0;
    for (size_t i = 0; *usable && i < drax_field_count(grants); i++)
        *usable = role_includes(role, drax_field_at(grants, i));
    drax_result_destroy(&result);
    if (error == 0 && !*usable)
        omit(self, "the role", name, "Drax has a role of that name with other grants");
    return refusal_omit(self, error, "the role", name);
}

static int grants_copy(access_import_t *self, const char *name, const Etcd__RoleGetResponse *role) {
    int error = 0;
    for (size_t i = 0; error == 0 && i < role->n_perm; i++) {
        grant_t grant;
        if (!grant_from(role->perm[i], &grant))
            continue;
        (void) right_find(role, &grant);
        error = drax_role_grant(self->drax, name, grant.right, grant.start.data, grant.start.size,
                                grant.end.data, grant.end.size, NULL, NULL);
        error = refusal_omit(self, error, "a grant of the role", name);
    }
    return error;
}

static bool unused_add(access_import_t *self, slice_t name) {
    uint8_t *copy = malloc(name.size + 1);
    if (!copy || !ARRAY_RESERVE(self->unused, self->unused_capacity, self->unused_count + 1)) {
        free(copy);
        return false;
    }
    self->unused[self->unused_count++] = (slice_t){memcpy(copy, name.data, name.size), name.size};
    return true;
}

int access_role_import(access_import_t *self, slice_t name, const Etcd__RoleGetResponse *role) {
    static const Etcd__RoleGetResponse no_grants = ETCD__ROLE_GET_RESPONSE__INIT;
    assert(self->users == 0); /* a user may get only roles that have been checked */
    char text[TEXT_BYTES];
    bool usable = false;
    int error = 0;
    if (bytes_are(name, ROLE_ROOT)) /* it allows everything, whatever it lists */
        role = &no_grants;
    if (text_copy(text, name))
        error = role_prepare(self, text, role, &usable);
    else
        omit(self, "the role", text, "its name is too long, or contains a NUL byte");
    self->roles += usable;
    if (usable)
        return grants_copy(self, text, role);
    return bytes_are(name, ROLE_ROOT) || unused_add(self, name) ? error : DRAX_ERR_NO_MEMORY;
}

/* ---- users ---- */

static bool role_unused(const access_import_t *self, slice_t role) {
    for (size_t i = 0; i < self->unused_count; i++)
        if (bytes_equal(self->unused[i], role))
            return true;
    return false;
}

static bool user_has_role(const drax_field_t *user, slice_t role) {
    const drax_field_t *roles = drax_field_find(user, "roles");
    bool found = bytes_are(role, ROLE_ROOT) && drax_field_bool(drax_field_find(user, "admin"));
    for (size_t i = 0; !found && i < drax_field_count(roles); i++)
        found = bytes_equal(field_bytes(drax_field_at(roles, i)), role);
    return found;
}

static int existing_check(access_import_t *self, const char *name, const Import__Names *roles) {
    drax_result_t *result;
    int error = drax_user_get(self->drax, name, NULL, &result);
    if (error != 0)
        return refusal_omit(self, error, "the user", name);
    const drax_field_t *user = drax_result_map(result);
    bool same = true;
    for (size_t i = 0; same && i < roles->n_names; i++) {
        slice_t role = grpc_bytes(roles->names[i]);
        same = user_has_role(user, role) || role_unused(self, role) ||
               web_role_publishes(slice_of_text(name), role);
    }
    if (!same)
        omit(self, "the user", name, "Drax has a user of that name with other roles");
    self->users += same;
    drax_result_destroy(&result);
    return 0;
}

static int roles_add(access_import_t *self, drax_options_t *options, slice_t user,
                     const Import__Names *roles) {
    char text[TEXT_BYTES];
    int error = 0;
    for (size_t i = 0; error == 0 && i < roles->n_names; i++) {
        slice_t role = grpc_bytes(roles->names[i]);
        if (web_role_publishes(user, role))
            omit(self, "the role root of the user", WEB_USER, WEB_USER_DANGER);
        else if (!role_unused(self, role) && text_copy(text, role))
            error = drax_options_role_add(options, text);
    }
    return error;
}

int access_user_import(access_import_t *self, slice_t name, const Import__Names *roles) {
    char text[TEXT_BYTES];
    if (!text_copy(text, name)) {
        omit(self, "the user", text, "its name is too long, or contains a NUL byte");
        return 0;
    }
    drax_options_t *options = drax_options_new();
    int error = options ? roles_add(self, options, name, roles) : DRAX_ERR_NO_MEMORY;
    if (error == 0)
        error = drax_user_add(self->drax, text, options, NULL);
    drax_options_destroy(&options);
    if (error == DRAX_ERR_KEY_EXISTS)
        return existing_check(self, text, roles);
    self->users += error == 0;
    self->passwordless += error == 0;
    return refusal_omit(self, error, "the user", text);
}

/* ---- the end ---- */

int access_open_read(const access_import_t *self, bool *open) {
    drax_result_t *result = NULL;
    int error = drax_status(self->drax, NULL, &result);
    if (error != 0)
        return error;
    const drax_field_t *status = drax_result_map(result);
    *open = !bytes_are(field_bytes(drax_field_find(status, "keys")), "on") ||
            bytes_are(field_bytes(drax_field_find(status, "etcd_logins")), "off");
    drax_result_destroy(&result);
    return 0;
}

void access_import_report(const access_import_t *self) {
    if (self->users || self->roles || self->omissions)
        fprintf(stderr, "imported %zu users and %zu roles%s\n", self->users, self->roles,
                self->omissions ? "; the warnings above name what was left out" : "");
}

void access_import_free(access_import_t *self) {
    for (size_t i = 0; i < self->unused_count; i++)
        free((void *) self->unused[i].data);
    free(self->unused);
}
