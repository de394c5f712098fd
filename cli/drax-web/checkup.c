/* checkup.c: see checkup.h. */
#include "cli/drax-web/checkup.h"

#include "cli/drax-cli/doctor/doctor.h"

/* NULL: out of memory. */
static json_t *result_make(const json_t *before, const json_t *report, const backups_t *backups,
                           long long now_s) {
    doctor_t doctor = {.before = before,
                       .report = report,
                       .now_s = now_s,
                       .anonymous = true,
                       .findings = json_array()};
    doctor_judge(&doctor);
    doctor_backups_judge(&doctor, backups);
    if (!doctor.incomplete)
        return json_pack("{s:I,s:o}", "time_s", (json_int_t) now_s, "findings", doctor.findings);
    json_decref(doctor.findings);
    return NULL;
}

json_t *checkup_update(checkup_t *self, const json_t *report, const backups_t *backups,
                       uint64_t now_ms, long long now_s) {
    if (now_ms >= self->due_ms + CHECKUP_INTERVAL_MS)
        checkup_reset(self); /* no browser was open, so what it holds is out of date */
    if (now_ms < self->due_ms || !json_number_at(report, "status.cluster"))
        return self->result;
    if (self->before) {
        json_t *result = result_make(self->before, report, backups, now_s);
        checkup_reset(self);
        self->result = result;
        self->due_ms = now_ms + CHECKUP_INTERVAL_MS;
    } else {
        self->before = json_deep_copy(report);
        self->due_ms = now_ms + DOCTOR_PAUSE_MS;
    }
    return self->result;
}

void checkup_reset(checkup_t *self) {
    json_decref(self->before);
    json_decref(self->result);
    *self = (checkup_t){0};
}
