/* guard.c: see guard.h. */
#include "actors/life/guard.h"

#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/layout.h"
#include "store/home/owner.h"

#define DENIED_FORMAT "cannot use %s: permission denied"

/* A read that fails in this way does not end storage, so the path is logged here, once. */
static void denied_note(void *hint, const char *path) {
    guard_t *self = hint;
    const layout_path_t inside = layout_path(self->anchor->home, path + strspn(path, "./"));
    const char *absolute = path[0] == '/' ? path : inside.text;
    pthread_mutex_lock(&self->lock);
    const bool known = strcmp(self->denied, absolute) == 0;
    snprintf(self->denied, sizeof self->denied, "%s", absolute);
    pthread_mutex_unlock(&self->lock);
    if (!known)
        log_warning(self->log, DENIED_FORMAT, absolute);
}

static int anchor_check(void *hint) {
    const guard_t *self = hint;
    return home_anchor_check(self->anchor);
}

static void created_give(void *hint, const char *path) {
    const guard_t *self = hint;
    owner_give(self->anchor->home, path);
}

void guard_open(guard_t *self, home_anchor_t *anchor, const log_t *log) {
    *self = (guard_t){.fs = fs_posix_guarded(&self->hooks),
                      .hooks = {.check = anchor_check,
                                .denied = denied_note,
                                .created = created_give,
                                .hint = self},
                      .anchor = anchor,
                      .log = log,
                      .lock = PTHREAD_MUTEX_INITIALIZER};
}

int guard_explain(guard_t *self, int rc, char *detail, size_t detail_size) {
    const int unreached = rc == DRAX_EGONE ? rc : home_anchor_check(self->anchor);
    if (unreached) {
        snprintf(detail, detail_size, "%s: %s", self->anchor->home, error_text(unreached));
        return unreached;
    }
    pthread_mutex_lock(&self->lock);
    if (rc == DRAX_EACCES && self->denied[0])
        snprintf(detail, detail_size, DENIED_FORMAT, self->denied);
    pthread_mutex_unlock(&self->lock);
    return rc;
}
