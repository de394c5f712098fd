/* backup.c: findings about the daily backups. There are none if no backup was ever attempted. */
#include <stdio.h>

#include "cli/drax-cli/doctor/doctor.h"

#define CHECK_LOG "Check journalctl -u drax-backup for the cause"
#define BACKUP_NOW "To make a backup now, run drax-cli backup DIR"
#define COPY_NOW "To try again now, run systemctl start drax-backup on that machine"
#define PLACE_BYTES 384u

/* Says where a backup is, unless the findings are anonymous. The text may be in `out`. */
static const char *place_text(const doctor_t *self, const backup_note_t *note,
                              char out[PLACE_BYTES]) {
    snprintf(out, PLACE_BYTES, " (%s on %s)", note->file, note->host);
    return self->anonymous ? "" : out;
}

static void attempt_judge(doctor_t *self, const backups_t *backups) {
    const backup_note_t *attempt = &backups->attempt;
    char outcome[64] = "has not finished", place[PLACE_BYTES];
    if (!backups_failed(backups, self->now_s))
        return;
    if (attempt->copy)
        snprintf(outcome, sizeof outcome, "failed, because its copy command failed");
    else if (attempt->exit_code)
        snprintf(outcome, sizeof outcome, "failed with exit code %lld", attempt->exit_code);
    long long ago_s = self->now_s > attempt->time_s ? self->now_s - attempt->time_s : 0;
    json_t *finding = doctor_find(self, "backup", NULL,
                                  "the backup that was started %lld minutes ago%s %s. " CHECK_LOG,
                                  ago_s / 60, place_text(self, attempt, place), outcome);
    doctor_advise_change(self, finding, "%s", attempt->copy ? COPY_NOW : BACKUP_NOW);
}

static void record_judge(doctor_t *self, const backups_t *backups) {
    const backup_note_t *record = &backups->record;
    char place[PLACE_BYTES];
    json_t *finding = NULL;
    if (record->flaw)
        finding =
            doctor_find(self, "backup", NULL, "no backup of this cluster is known, because %s %s",
                        self->anonymous ? "its record" : "the key " BACKUP_RECORD, record->flaw);
    else if (backups_overdue(backups, self->now_s))
        finding =
            doctor_find(self, "backup", NULL, "the last backup is %lld hours old%s. " CHECK_LOG,
                        (self->now_s - record->time_s) / 3600, place_text(self, record, place));
    doctor_advise_change(self, finding, BACKUP_NOW);
}

void doctor_backups_judge(doctor_t *self, const backups_t *backups) {
    attempt_judge(self, backups);
    record_judge(self, backups);
}
