/* metrics.c: serves /metrics. It adds the series that are not in shared memory, because they must
 * be read from the disk or from the store. */
#include <fts.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "broker/stats/exposition.h"
#include "cli/drax-web/web.h"

/* The size of the state on disk. The data directory is the working directory. */
static uint64_t state_bytes(void) {
    uint64_t bytes = 0;
    FTS *walk =
        fts_open((char *[]){"state", NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);
    if (!walk)
        return 0;
    for (const FTSENT *entry; (entry = fts_read(walk));)
        if (entry->fts_info == FTS_F)
            bytes += (uint64_t) entry->fts_statp->st_size;
    (void) fts_close(walk);
    return bytes;
}

/* The time has no sample if no backup was ever recorded, so that no alert fires. */
static void backups_write(exposition_t *self, web_t *web) {
    const backups_t backups = backups_recent(web);
    const backup_note_t *record = &backups.record;
    metric_single(self, METRIC_GAUGE, "drax_backup_failed", backups_failed(&backups, time(NULL)),
                  "1 if the last attempt to make the daily backup failed, otherwise 0.");
    metric_family(
        self, METRIC_GAUGE, "drax_backup_last_success_timestamp_seconds",
        "When the last daily backup was made, in seconds since 1970; 0 if its record is invalid.");
    if (record->index)
        metric_sample(self, "", record->flaw ? 0 : (uint64_t) record->time_s);
}

void metrics_serve(exchange_t *exchange) {
    const char *accept = exchange_header(exchange, "Accept");
    exposition_t writer = {.out = exchange->body,
                           .open_metrics = strstr(accept, "application/openmetrics-text")};
    exchange->type = writer.open_metrics
                         ? "application/openmetrics-text; version=1.0.0; charset=utf-8"
                         : EXPOSITION_TEXT_TYPE;
    exposition_write(&writer, exchange->web->stats);
    metric_single(&writer, METRIC_GAUGE, "drax_mvcc_db_total_size_in_bytes", state_bytes(),
                  "Size of the state on disk.");
    backups_write(&writer, exchange->web);
    if (writer.open_metrics)
        fputs("# EOF\n", writer.out);
}
