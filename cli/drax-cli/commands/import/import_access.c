/* import_access.c: see import_access.h. */
#include "cli/drax-cli/commands/import/import_access.h"

#include <stdlib.h>
#include <string.h>

#include "broker/base/web_user.h"
#include "cli/drax-cli/cli.h"

#define TEXT_BYTES 256u /* more than any name that Drax accepts */
#define ROOT_ROLE "root"

/* The numbers of the fields in etcd's messages, and the types of a permission. */
enum { ROLE_PERMISSIONS = 2, PERMISSION_TYPE = 1, PERMISSION_KEY = 2, PERMISSION_END = 3 };
enum { ETCD_READ, ETCD_WRITE, ETCD_READ_WRITE };
enum { USER_ROLES = 2, UNUSED_NAME = 1 };

static bool bytes_equal(bytes_t a, bytes_t b) {
    return a.size == b.size && (!a.size || memcmp(a.data, b.data, a.size) == 0);
}

static bool bytes_are(bytes_t bytes, const char *text) {
    return bytes_equal(bytes, (bytes_t){(const uint8_t *) text, strlen(text)});
}

static bytes_t field_bytes(const drax_field_t *field) {
    bytes_t bytes = {0};
    bytes.data = drax_field_bytes(field, &bytes.size);
    return bytes;
}

/* Returns false if the text would differ from the bytes. */
static bool text_copy(char out[TEXT_BYTES], bytes_t bytes) {
    size_t size = bytes.size < TEXT_BYTES ? bytes.size : TEXT_BYTES - 1;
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
    bytes_t start, end; /* as drax_role_grant takes them */
    drax_right_t right;
} grant_t;

static bool same_range(const grant_t *a, const grant_t *b) {
    return bytes_equal(a->start, b->start) &&
           (a->end.size == SIZE_MAX ? b->end.size == SIZE_MAX : bytes_equal(a->end, b->end));
}

/* Skips a permission of an unknown type, which allows nothing in etcd. */
static bool grant_next(bytes_t *role, grant_t *out) {
    static const drax_right_t rights[] = {[ETCD_READ] = DRAX_RIGHT_READ,
                                          [ETCD_WRITE] = DRAX_RIGHT_WRITE_ONLY,
                                          [ETCD_READ_WRITE] = DRAX_RIGHT_WRITE};
    for (bytes_t permission; protobuf_next(role, ROLE_PERMISSIONS, &permission);) {
        uint64_t type = protobuf_number(permission, PERMISSION_TYPE);
        if (type > ETCD_READ_WRITE)
            continue;
        *out = (grant_t){protobuf_bytes(permission, PERMISSION_KEY),
                         protobuf_bytes(permission, PERMISSION_END), rights[type]};
        if (!out->end.size)
            out->end = (bytes_t){DRAX_ONE_KEY};
        else if (out->end.size == 1 && out->end.data[0] == 0)
            out->end.size = 0;
        return true;
    }
    return false;
}

/* Sets the right that the role has on exactly this range, which etcd may list more than once.
 * Returns false if it has none. */
static bool right_find(bytes_t role, grant_t *range) {
    bool found = false;
    for (grant_t each; grant_next(&role, &each);) {
        if (!same_range(&each, range))
            continue;
        range->right = found && range->right != each.right ? DRAX_RIGHT_WRITE : each.right;
        found = true;
    }
    return found;
}

static bool role_includes(bytes_t role, const drax_field_t *field) {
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
static int role_prepare(access_import_t *self, const char *name, bytes_t role, bool *usable) {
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

static int grants_copy(access_import_t *self, const char *name, bytes_t role) {
    int error = 0;
    bytes_t rest = role;
    for (grant_t grant; error == 0 && grant_next(&rest, &grant);) {
        (void) right_find(role, &grant);
        error = drax_role_grant(self->drax, name, grant.right, grant.start.data, grant.start.size,
                                grant.end.data, grant.end.size, NULL, NULL);
        error = refusal_omit(self, error, "a grant of the role", name);
    }
    return error;
}

int access_role_import(access_import_t *self, bytes_t name, bytes_t role) {
    char text[TEXT_BYTES];
    bool usable = false;
    int error = 0;
    if (bytes_are(name, ROOT_ROLE)) /* it allows everything, whatever it lists */
        role.size = 0;
    if (text_copy(text, name))
        error = role_prepare(self, text, role, &usable);
    else
        omit(self, "the role", text, "its name is too long, or contains a NUL byte");
    self->roles += usable;
    if (usable)
        return grants_copy(self, text, role);
    if (!bytes_are(name, ROOT_ROLE))
        protobuf_bytes_add(&self->unused, UNUSED_NAME, name.data, name.size);
    return self->unused.failed ? DRAX_ERR_NO_MEMORY : error;
}

/* ---- users ---- */

static bool role_unused(const access_import_t *self, bytes_t role) {
    bytes_t rest = {self->unused.data, self->unused.size};
    for (bytes_t each; protobuf_next(&rest, UNUSED_NAME, &each);)
        if (bytes_equal(each, role))
            return true;
    return false;
}

static bool user_has_role(const drax_field_t *user, bytes_t role) {
    const drax_field_t *roles = drax_field_find(user, "roles");
    bool found = bytes_are(role, ROOT_ROLE) && drax_field_bool(drax_field_find(user, "admin"));
    for (size_t i = 0; !found && i < drax_field_count(roles); i++)
        found = bytes_equal(field_bytes(drax_field_at(roles, i)), role);
    return found;
}

static int existing_check(access_import_t *self, const char *name, bytes_t roles) {
    drax_result_t *result;
    int error = drax_user_get(self->drax, name, NULL, &result);
    if (error != 0)
        return refusal_omit(self, error, "the user", name);
    const drax_field_t *user = drax_result_map(result);
    bool same = true;
    for (bytes_t role; same && protobuf_next(&roles, USER_ROLES, &role);)
        same = user_has_role(user, role) || role_unused(self, role);
    if (!same)
        omit(self, "the user", name, "Drax has a user of that name with other roles");
    self->users += same;
    drax_result_destroy(&result);
    return 0;
}

static int roles_add(const access_import_t *self, drax_options_t *options, bytes_t roles) {
    char text[TEXT_BYTES];
    int error = 0;
    for (bytes_t role; error == 0 && protobuf_next(&roles, USER_ROLES, &role);)
        if (!role_unused(self, role) && text_copy(text, role))
            error = drax_options_role_add(options, text);
    return error;
}

int access_user_import(access_import_t *self, bytes_t name, bytes_t user) {
    char text[TEXT_BYTES];
    if (!text_copy(text, name)) {
        omit(self, "the user", text, "its name is too long, or contains a NUL byte");
        return 0;
    }
    if (bytes_are(name, WEB_USER) && protobuf_bytes(user, USER_ROLES).size) {
        omit(self, "the roles of the user", text, WEB_USER_DANGER);
        user.size = 0;
    }
    drax_options_t *options = drax_options_new();
    int error = options ? roles_add(self, options, user) : DRAX_ERR_NO_MEMORY;
    if (error == 0)
        error = drax_user_add(self->drax, text, options, NULL);
    drax_options_destroy(&options);
    if (error == DRAX_ERR_KEY_EXISTS)
        return existing_check(self, text, user);
    self->users += error == 0;
    self->passwordless += error == 0;
    return refusal_omit(self, error, "the user", text);
}

/* ---- the end ---- */

static bool drax_authenticates(drax_t *drax) {
    drax_result_t *result = NULL;
    bool on = drax_status(drax, NULL, &result) == 0 &&
              bytes_are(field_bytes(drax_field_find(drax_result_map(result), "keys")), "on");
    drax_result_destroy(&result);
    return on;
}

void access_import_report(const access_import_t *self, bool protected) {
    if (self->users || self->roles || self->omissions)
        fprintf(stderr, "imported %zu users and %zu roles%s\n", self->users, self->roles,
                self->omissions ? "; the warnings above name what was left out" : "");
    if (protected && !drax_authenticates(self->drax))
        cli_fail(EXIT_OK, "warning: etcd has authentication enabled, but Drax has not, so every "
                          "client can read and change all keys. Start the nodes with --key FILE, "
                          "and run drax-cli key on");
}

void access_import_free(access_import_t *self) {
    free(self->unused.data);
}
