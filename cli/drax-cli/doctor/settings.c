/* settings.c: findings about settings that differ between the members. A member that does not
 * report a setting, for example because it runs an older release, is left out of the comparison. */
#include <string.h>

#include "cli/drax-cli/doctor/doctor.h"

static const json_t *settings_of(const json_t *member) {
    return json_at(member, "status.vitals.settings");
}

static size_t holders_count(const json_t *report, const char *name, const char *value) {
    size_t count = 0;
    const json_t *member;
    for (size_t i = 0; (member = doctor_member(report, i)); i++)
        count += json_text_is(settings_of(member), name, value);
    return count;
}

/* A member with another value that is at least as common as `value`, or NULL. */
static const json_t *differing_member_find(const json_t *report, const char *name,
                                           const char *value) {
    const json_t *member, *differing = NULL;
    size_t least = holders_count(report, name, value);
    for (size_t i = 0; (member = doctor_member(report, i)); i++) {
        const char *other = json_text_at(settings_of(member), name);
        size_t count = holders_count(report, name, other);
        if (other[0] && strcmp(other, value) != 0 && count >= least) {
            differing = member;
            least = count + 1;
        }
    }
    return differing;
}

/* Returns true if it has added a finding. */
static bool setting_judge(doctor_t *self, const json_t *member, const char *name) {
    const char *value = json_text_at(settings_of(member), name);
    const json_t *differing = value[0] ? differing_member_find(self->report, name, value) : NULL;
    if (differing)
        doctor_find(self, "settings", member,
                    "its --%s is %s, but %s at %s. Give all members the same setting, and restart "
                    "those that you change, one at a time",
                    name, value, json_text_at(settings_of(differing), name),
                    json_text_at(differing, "addr"));
    return differing != NULL;
}

void doctor_settings_judge(doctor_t *self, const json_t *member) {
    /* The defaults of other settings depend on --etcd, so they would only repeat that finding. */
    if (setting_judge(self, member, "etcd"))
        return;
    json_t *settings = (json_t *) settings_of(member); /* jansson has no constant iterator */
    for (void *at = json_object_iter(settings); at; at = json_object_iter_next(settings, at))
        (void) setting_judge(self, member, json_object_iter_key(at));
}
