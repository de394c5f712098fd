/* import_users.c: copies the users and roles of a running etcd (see import_etcd.h). */
#include <stdlib.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

/* The numbers of the fields in etcd's messages. */
enum { REQUEST_NAME = 1, LIST_NAMES = 2, STATUS_ENABLED = 2 };

static bool one_copy(migration_t *self, bool role, bytes_t name) {
    protobuf_t request = {0};
    bytes_t response;
    protobuf_bytes_add(&request, REQUEST_NAME, name.data, name.size);
    int status = source_call(self, role ? "etcdserverpb.Auth/RoleGet" : "etcdserverpb.Auth/UserGet",
                             &request, &response);
    if (!source_status_check(self, status))
        return false;
    int error = role ? access_role_import(&self->access, name, response)
                     : access_user_import(&self->access, name, response);
    return migration_check(self, error, role ? "add a role" : "add a user");
}

/* Copies all roles, or else all users, unless `users_omitted` gets a reason not to. */
static bool all_copy(migration_t *self, bool roles) {
    protobuf_t request = {0}, names = {0};
    bytes_t response;
    int status =
        source_call(self, roles ? "etcdserverpb.Auth/RoleList" : "etcdserverpb.Auth/UserList",
                    &request, &response);
    if (status == GRPC_PERMISSION_DENIED)
        self->users_omitted = "only a user with etcd's role root may read them";
    if (status == GRPC_UNIMPLEMENTED)
        self->users_omitted = "the server does not list them";
    if (self->users_omitted || !source_status_check(self, status))
        return self->code == EXIT_OK;
    protobuf_append(&names, response.data, response.size);
    bool ok = !names.failed || migration_out_of_memory(self);
    bytes_t rest = {names.data, names.size};
    for (bytes_t name; ok && !self->users_omitted && protobuf_next(&rest, LIST_NAMES, &name);) {
        if (self->settings->prefix[0])
            self->users_omitted = "with --prefix, their rights could cover other keys of Drax";
        else
            ok = one_copy(self, roles, name);
    }
    free(names.data);
    return ok;
}

bool users_copy(migration_t *self) {
    protobuf_t request = {0};
    bytes_t response;
    int status = source_call(self, "etcdserverpb.Auth/AuthStatus", &request, &response);
    if (status == GRPC_OK)
        self->protected = protobuf_number(response, STATUS_ENABLED);
    else /* etcd 3.4 has no such call */
        self->protected = status == GRPC_PERMISSION_DENIED || source_checks_passwords(self);
    return all_copy(self, true) && (self->users_omitted || all_copy(self, false));
}

void users_report(const migration_t *self) {
    access_import_report(&self->access, self->protected);
    if (self->users_omitted)
        cli_fail(EXIT_OK, "warning: left out etcd's users and roles: %s", self->users_omitted);
    if (self->access.passwordless)
        cli_fail(EXIT_OK,
                 "warning: left out the passwords of %zu users, because etcd does not reveal them. "
                 "Their certificates work. Set each password with drax-cli user passwd NAME",
                 self->access.passwordless);
}
