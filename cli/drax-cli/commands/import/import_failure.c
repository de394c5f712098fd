/* import_failure.c: keeps the first failure of an import from etcd (see import_etcd.h). */
#include <assert.h>
#include <stdarg.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/import/import_etcd.h"

bool migration_fail(migration_t *self, int code, const char *format, ...) {
    assert(code != EXIT_OK);
    if (self->code != EXIT_OK)
        return false;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(self->failure, sizeof self->failure, format, arguments);
    va_end(arguments);
    self->code = code;
    return false;
}

bool migration_out_of_memory(migration_t *self) {
    return migration_fail(self, EXIT_SYSTEM, "out of memory");
}

bool migration_check(migration_t *self, int error, const char *action) {
    char detail[256];
    if (error == 0)
        return true;
    drax_error_detail(self->drax, detail, sizeof detail);
    return migration_fail(self, cli_error_exit(error), "cannot %s: %s: %s", action,
                          drax_error_name(error), detail[0] ? detail : drax_error_text(error));
}
