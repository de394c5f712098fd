/* checkup.h: doctor's findings for the web UI. They come from two of the reports that the web UI
 * collects anyway, so a checkup sends no request and never waits. Not thread-safe. */
#ifndef DRAX_WEB_CHECKUP_H
#define DRAX_WEB_CHECKUP_H

#include <jansson.h>

#include "cli/status/backups.h"

/* After a longer time without a report, no browser was open, and the earlier ones are of no use. */
#define CHECKUP_KEPT_MS 10000u

/* It starts zeroed. */
typedef struct checkup {
    json_t *before; /* a report that is at least DOCTOR_PAUSE_MS old, or NULL */
    json_t *next;   /* the one that will replace it, or NULL */
    uint64_t next_ms;
} checkup_t;

/* Judges a new report of collector.h, so that the findings always agree with that report's verdict.
 * `now_ms` is monotonic, and `now_s` is Unix time. Returns a new array of anonymous findings
 * (doctor.h), or NULL if there is no earlier report to compare with yet. */
json_t *checkup_update(checkup_t *self, const json_t *report, const backups_t *backups,
                       uint64_t now_ms, long long now_s);
/* Frees what it holds, and zeroes it. */
void checkup_reset(checkup_t *self);

#endif
