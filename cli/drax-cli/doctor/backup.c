/* backup.c: findings about the daily backups. There are none if no backup was ever attempted. */
#include <stdio.h>

#include "cli/drax-cli/doctor/doctor.h"

#define OVERDUE_H 36
#define ADVICE "Check journalctl -u drax-backup for the cause, or run drax-cli backup DIR"

static void attempt_judge(doctor_t *self, const backups_t *backups) {
    const backup_note_t *attempt = &backups->attempt;
    char outcome[64] = "has not finished";
    if (!backups_failed(backups, self->now_s))
        return;
    if (attempt->exit_code)
        snprintf(outcome, sizeof outcome, "failed with exit code %lld", attempt->exit_code);
    long long ago_s = self->now_s > attempt->time_s ? self->now_s - attempt->time_s : 0;
    doctor_find(self, "backup", NULL,
                "the backup that was started %lld minutes ago (%s on %s) %s. " ADVICE, ago_s / 60,
                attempt->file, attempt->host, outcome);
}

static void record_judge(doctor_t *self, const backup_note_t *record) {
    if (record->flaw)
        doctor_find(self, "backup", NULL,
                    "no backup of this cluster is known, because the key " BACKUP_RECORD
                    " %s. Run drax-cli backup DIR",
                    record->flaw);
    else if (record->index && (self->now_s - record->time_s) / 3600 >= OVERDUE_H)
        doctor_find(self, "backup", NULL, "the last backup is %lld hours old (%s on %s). " ADVICE,
                    (self->now_s - record->time_s) / 3600, record->file, record->host);
}

void doctor_backups_judge(doctor_t *self, const backups_t *backups) {
    attempt_judge(self, backups);
    record_judge(self, &backups->record);
}
