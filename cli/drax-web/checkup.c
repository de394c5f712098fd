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
        return doctor.findings;
    json_decref(doctor.findings);
    return NULL;
}

json_t *checkup_update(checkup_t *self, const json_t *report, const backups_t *backups,
                       uint64_t now_ms, long long now_s) {
    if (now_ms >= self->next_ms + CHECKUP_KEPT_MS)
        checkup_reset(self);
    if (!json_number_at(report, "status.cluster"))
        return NULL;
    if (!self->next || now_ms >= self->next_ms + DOCTOR_PAUSE_MS) {
        json_decref(self->before);
        *self = (checkup_t){self->next, json_deep_copy(report), now_ms};
    }
    return self->before ? result_make(self->before, report, backups, now_s) : NULL;
}

void checkup_reset(checkup_t *self) {
    json_decref(self->before);
    json_decref(self->next);
    *self = (checkup_t){0};
}
