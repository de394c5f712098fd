/* print.c: loaded settings as text, for the supervisor's children and for comparing members. */
#include <string.h>

#include "broker/address.h"
#include "broker/config/internal.h"

/* Whether the setting belongs to a feature that is off, such as the etcd API without --etcd. */
static bool is_unused(const settings_t *self, const setting_row_t *row) {
    char room[SETTING_TEXT_BYTES];
    const setting_row_t *feature = row;
    while (feature->needs[0])
        feature = feature->needs[0];
    return feature != row && !setting_text(self, feature->setting, room)[0];
}

/* Whether the value is a default that would mean something else if it were given. */
static bool is_implicit(const settings_t *self, setting_t setting) {
    switch (setting) {
    case SETTING_ADVERTISE: /* a loopback address would be taken for a tunnel */
        return !self->tunnel && strcmp(self->advertise, self->addr) == 0;
    case SETTING_RAFT_ADVERTISE:
        return !self->tunnel && strcmp(self->raft_advertise, self->raft_addr) == 0;
    case SETTING_ETCD_ADVERTISE: /* a socket would be refused */
        return address_is_path(self->etcd_advertise);
    case SETTING_HISTORY_SIZE: /* it would become an upper bound */
        return !self->history_size_given;
    default:
        return false;
    }
}

void settings_flags(const settings_t *self, settings_take_fn *take, void *hint) {
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++) {
        char room[SETTING_TEXT_BYTES];
        const char *text = setting_text(self, setting, room);
        if (text[0] && !is_unused(self, setting_row(setting)) && !is_implicit(self, setting))
            take(hint, setting_name(setting), text);
    }
}

void settings_common(const settings_t *self, settings_take_fn *take, void *hint) {
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++) {
        const setting_row_t *row = setting_row(setting);
        if (!row->same_on_all || is_unused(self, row))
            continue;
        char room[SETTING_TEXT_BYTES];
        const char *text = setting_text(self, setting, room);
        if (row->type->form == FORM_PATH || row->type->form == FORM_ADDRESSES)
            text = text[0] ? "on" : "off";
        take(hint, row->name, is_implicit(self, setting) ? "default" : text);
    }
}
