/* checkup.h: doctor's findings for the web UI. They come from two of the reports that the web UI
 * collects anyway, so a checkup sends no request and never waits. Not thread-safe. */
#ifndef DRAX_WEB_CHECKUP_H
#define DRAX_WEB_CHECKUP_H

#include <jansson.h>

#include "cli/status/backups.h"

/* The pause between the end of one checkup and the start of the next. */
#define CHECKUP_INTERVAL_MS 30000u

/* It starts zeroed. */
typedef struct checkup {
    json_t *before; /* the first report of the checkup in progress, or NULL */
    json_t *result; /* of the last checkup, or NULL */
    uint64_t due_ms;
} checkup_t;

/* Takes a new report of collector.h into account. `now_ms` is monotonic, and `now_s` is Unix time.
 * Returns {"time_s", "findings": [anonymous findings of doctor.h]}, borrowed until the next call,
 * or NULL if there is no recent result. */
json_t *checkup_update(checkup_t *self, const json_t *report, const backups_t *backups,
                       uint64_t now_ms, long long now_s);
/* Frees what it holds, and zeroes it. */
void checkup_reset(checkup_t *self);

#endif
