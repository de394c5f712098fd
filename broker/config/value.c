/* value.c: finds a setting by its name, and stores a value as it was typed or pasted.
 *
 * Knows nothing of where a value comes from but its origin.
 */
#include "broker/config/internal.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/log.h"
#include "broker/text/nearest.h"
#include "broker/text/text.h"

int setting_store(loading_t *self, setting_t setting, origin_t origin, const char *where,
                  const char *value) {
    settings_t ignored = {0};
    settings_t *target = self->settings;
    if (self->origins[setting] > origin)
        target = &ignored; /* still checked: a bad file is bad even where it is overridden */
    int code = origin == ORIGIN_FLAG ? DRAX_EUSAGE : DRAX_ECONFIG;
    if (text_is_secret(value))
        return loading_fail(self, code, "%s: " TEXT_SECRET_ADVICE, where);
    const setting_row_t *row = setting_row(setting);
    form_t form = row->type->form;
    char clean[LIMIT_PEERS_BYTES], shown[128], hint[TEXT_HINT_BYTES];
    log_escape(shown, sizeof shown, value, strlen(value));
    char expected[SETTING_EXPECTED_BYTES] = "printable text";
    const char *advice = NULL;
    bool pasted = form != FORM_PATH && text_hint(hint, value)[0];
    const char *taken = pasted ? text_plain_copy(clean, sizeof clean, value) : value;
    if (form == FORM_PATH && target == self->settings && path_mistyped(value, hint))
        return loading_fail(self, code,
                            "%s: the path '%s' contains %s. Remove that character, or if it is "
                            "intended, create the path first",
                            where, shown, hint);
    bool listeners = row->type == setting_row(SETTING_ETCD)->type;
    if (listeners && (value[0] == '/' || strstr(value, ",/"))) {
        taken = value; /* cleaning would change the path of a socket */
    } else if (form == FORM_ADDRESSES && !setting_is_word(row, taken)) {
        advice = text_endpoints_clean(clean, sizeof clean, value, setting == SETTING_PEER);
        taken = advice ? "" : clean;
    }
    bool etcd = setting == SETTING_ETCD || setting == SETTING_ETCD_ADVERTISE;
    if (etcd && target == self->settings && strcasestr(value, "https://"))
        self->etcd_https = true; /* cleaning has dropped the scheme */
    if ((taken[0] && !setting_printable(taken)) || !row->type->parse(row, target, taken, expected))
        return loading_fail(self, code, "%s: expected %s, not '%s'%s%s%s", where, expected, shown,
                            text_hint(hint, value), advice ? "; " : "", advice ? advice : "");
    if (target == self->settings)
        self->origins[setting] = origin;
    return 0;
}

int loading_fail(loading_t *self, int code, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(self->detail, self->detail_size, format, arguments);
    va_end(arguments);
    return code;
}

int loading_code(const loading_t *self, setting_t setting) {
    return self->origins[setting] == ORIGIN_FLAG ? DRAX_EUSAGE : DRAX_ECONFIG;
}

const char *setting_name(setting_t setting) {
    return setting_row(setting)->name;
}

const char *setting_environment(setting_t setting) {
    return setting_row(setting)->variable;
}

static bool name_is(const char *typed, const char *name) {
    for (; *name; typed++, name++)
        if ((*typed == '_' ? '-' : tolower((unsigned char) *typed)) != *name)
            return false;
    return *typed == '\0';
}

int setting_find_embedded(const char *name) {
    for (setting_t setting = 0; setting < SETTING_END; setting++)
        if (name_is(name, setting_name(setting)))
            return (int) setting;
    return -1;
}

int setting_find(const char *name) {
    int setting = setting_find_embedded(name);
    return setting < SETTING_COUNT ? setting : -1;
}

const char *setting_nearest(const char *name) {
    nearest_t nearest = {.word = name};
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        nearest_add(&nearest, setting_name(setting));
    return nearest.found;
}

bool setting_printable(const char *value) {
    if (value[0] == '\0')
        return false;
    for (; *value; value++)
        if ((unsigned char) *value < 0x20 || *value == 0x7f)
            return false;
    return true;
}
