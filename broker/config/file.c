/* file.c: reads the configuration file, whose syntax is in broker/text/zpl.h. Each setting has the
 * name of its flag, without the leading dashes. */
#include "broker/config/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/log.h"
#include "broker/text/zpl.h"

typedef struct {
    loading_t *loading;
    const char *path; /* escaped, for use in error messages */
    zpl_t at;
    bool seen[SETTING_COUNT];
} reader_t;

static int line_read(reader_t *self, const char *name, const char *value);
static int file_fail(reader_t *self, const char *problem, const char *name);

int file_read(loading_t *self, const char *path) {
    if (text_is_secret(path))
        return loading_fail(self, DRAX_ECONFIG, "the configuration file: " TEXT_SECRET_ADVICE);
    char shown[LIMIT_PATH_BYTES];
    log_escape(shown, sizeof shown, path, strlen(path));
    char *text = NULL;
    mode_t mode;
    const char *problem = zpl_load(path, &text, &mode);
    char hint[TEXT_HINT_BYTES];
    int rc = problem ? loading_fail(self, DRAX_ECONFIG, "%s: cannot be read: %s%s", shown, problem,
                                    text_hint(hint, path))
                     : 0;
    reader_t reader = {.loading = self, .path = shown, .at = {.rest = text}};
    while (!rc && zpl_next(&reader.at))
        rc = line_read(&reader, reader.at.name, reader.at.value);
    if (reader.at.problem)
        rc = file_fail(&reader, reader.at.problem, NULL);
    free(text);
    return rc;
}

static int line_read(reader_t *self, const char *name, const char *value) {
    int setting = setting_find(name);
    char advice[ETCD_ADVICE_BYTES], shown[96];
    if (setting < 0 && etcd_advice(name, advice))
        return loading_fail(
            self->loading, DRAX_ECONFIG,
            "%s:%u: the line has an unknown name: '%s', which is a setting of etcd: %s", self->path,
            self->at.line, log_escape(shown, sizeof shown, name, strlen(name)), advice);
    const char *meant = setting < 0 && !self->at.hint[0] ? setting_nearest(name) : NULL;
    if (meant)
        return loading_fail(self->loading, DRAX_ECONFIG,
                            "%s:%u: the line has an unknown name: '%s'; did you mean %s?",
                            self->path, self->at.line,
                            log_escape(shown, sizeof shown, name, strlen(name)), meant);
    if (setting < 0)
        return file_fail(self, "has an unknown name", name);
    if (self->seen[setting] && setting != SETTING_PEER)
        return file_fail(self, "repeats an earlier setting", name);
    self->seen[setting] = true;
    char where[LIMIT_PATH_BYTES + 64];
    snprintf(where, sizeof where, "%s:%u: %s", self->path, self->at.line, name);
    return setting_store(self->loading, (setting_t) setting, ORIGIN_FILE, where, value);
}

static int file_fail(reader_t *self, const char *problem, const char *name) {
    char shown[96] = "";
    if (name)
        log_escape(shown, sizeof shown, name, strlen(name));
    return loading_fail(self->loading, DRAX_ECONFIG, "%s:%u: the line %s%s%s%s%s", self->path,
                        self->at.line, problem, name ? ": '" : "", shown, name ? "'" : "",
                        self->at.hint);
}
