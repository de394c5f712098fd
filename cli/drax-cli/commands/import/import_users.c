/* import_users.c: copies the users and roles of a running etcd (see import_etcd.h). */
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

#define EXPOSED                                                                                    \
    "etcd has authentication enabled, but Drax has not, so every client can read and change all "  \
    "keys"

typedef bool copy_fn(migration_t *self, const Import__Name *request);

static bool role_copy(migration_t *self, const Import__Name *request) {
    Etcd__RoleGetResponse *role = source_read(self, ETCD_METHOD_ROLE_GET, &request->base,
                                              &etcd__role_get_response__descriptor);
    if (!role)
        return false;
    int error = access_role_import(&self->access, grpc_bytes(request->name), role);
    grpc_response_free(role);
    return migration_check(self, error, "add a role");
}

static bool user_copy(migration_t *self, const Import__Name *request) {
    Import__Names *roles =
        source_read(self, ETCD_METHOD_USER_GET, &request->base, &import__names__descriptor);
    if (!roles)
        return false;
    int error = access_user_import(&self->access, grpc_bytes(request->name), roles);
    grpc_response_free(roles);
    return migration_check(self, error, "add a user");
}

/* Copies everything that the method `list` names, unless `users_omitted` gets a reason not to. */
static bool all_copy(migration_t *self, etcd_method_t list, copy_fn *copy) {
    int status;
    Import__Names *names = source_call(self, list, NULL, &import__names__descriptor, &status);
    if (status == GRPC_PERMISSION_DENIED)
        self->users_omitted = "only a user with etcd's role root may read them";
    if (status == GRPC_UNIMPLEMENTED)
        self->users_omitted = "the server does not list them";
    if (!names)
        return self->users_omitted ? self->code == EXIT_OK : source_status_check(self, status);
    if (names->n_names && self->settings->prefix[0])
        self->users_omitted = "with --prefix, their rights could cover other keys of Drax";
    bool ok = true;
    for (size_t i = 0; ok && !self->users_omitted && i < names->n_names; i++) {
        Import__Name request = IMPORT__NAME__INIT;
        request.name = names->names[i];
        ok = copy(self, &request);
    }
    grpc_response_free(names);
    return ok;
}

bool users_protection_check(migration_t *self) {
    int status;
    Etcd__AuthStatusResponse *response = source_call(
        self, ETCD_METHOD_AUTH_STATUS, NULL, &etcd__auth_status_response__descriptor, &status);
    if (response)
        self->protected = response->enabled;
    else /* etcd 3.4 has no such call */
        self->protected = status == GRPC_PERMISSION_DENIED || source_checks_passwords(self);
    grpc_response_free(response);
    if (!self->protected)
        return self->code == EXIT_OK;
    if (!migration_check(self, access_open_read(&self->access, &self->exposed), "read the status"))
        return false;
    return !self->exposed || self->settings->open ||
           migration_fail(self, EXIT_CONFIG,
                          EXPOSED ". Start the nodes with --key FILE, and run drax-cli key on, or "
                                  "add --open if you mean that");
}

bool users_copy(migration_t *self) {
    return all_copy(self, ETCD_METHOD_ROLE_LIST, role_copy) &&
           (self->users_omitted || all_copy(self, ETCD_METHOD_USER_LIST, user_copy));
}

void users_report(const migration_t *self) {
    access_import_report(&self->access);
    if (self->exposed)
        cli_fail(EXIT_OK, "warning: " EXPOSED);
    if (self->users_omitted)
        cli_fail(EXIT_OK, "warning: left out etcd's users and roles: %s", self->users_omitted);
    if (self->access.passwordless)
        cli_fail(EXIT_OK,
                 "warning: left out the passwords of %zu users, because etcd does not reveal them. "
                 "Their certificates work. Set each password with drax-cli user passwd NAME",
                 self->access.passwordless);
}
