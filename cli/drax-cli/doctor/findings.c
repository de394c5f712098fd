/* findings.c: adds findings, and accesses the members in a report. */
#include <string.h>

#include "cli/drax-cli/doctor/doctor.h"

/* Takes ownership of `text`. NULL: out of memory. */
static json_t *first_sentence(json_t *text) {
    const char *start = json_string_value(text), *end = strstr(start, ". ");
    json_t *sentence = json_stringn(start, end ? (size_t) (end - start) : strlen(start));
    json_decref(text);
    return sentence;
}

json_t *doctor_find(doctor_t *self, const char *kind, const json_t *member, const char *format,
                    ...) {
    va_list arguments;
    va_start(arguments, format);
    json_t *text = json_vsprintf(format, arguments);
    va_end(arguments);
    if (text && self->anonymous)
        text = first_sentence(text);
    json_t *finding = json_pack("{s:s,s:s*,s:o}", "finding", kind, "node",
                                member ? json_text_at(member, "addr") : NULL, "text", text);
    if (json_array_append_new(self->findings, finding) == 0)
        return finding;
    self->incomplete = true;
    return NULL;
}

void doctor_advise_change(doctor_t *self, json_t *finding, const char *format, ...) {
    if (self->anonymous || !self->has_leader || !finding)
        return;
    va_list arguments;
    va_start(arguments, format);
    json_t *advice = json_vsprintf(format, arguments);
    va_end(arguments);
    json_t *text =
        advice ? json_sprintf("%s. %s", json_text_at(finding, "text"), json_string_value(advice))
               : NULL;
    self->incomplete |= json_object_set_new(finding, "text", text) != 0;
    json_decref(advice);
}

const char *doctor_join_flags(const doctor_t *self) {
    return self->as_etcd ? "the whole --initial-cluster and --initial-cluster-state existing"
                         : "--peer";
}

const json_t *doctor_member(const json_t *report, size_t at) {
    return json_array_get(json_at(report, "members"), at);
}

bool doctor_answers(const json_t *member) {
    return json_at(member, "status") != NULL;
}
