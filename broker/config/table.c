/* table.c: the rows of table.h as data, and how each type of setting is parsed and printed.
 *
 * Invariants
 *  1. Parsing what was printed gives the same value, because that is how children get it.
 *  2. The printed text of a value never changes, because members of different releases compare it.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/address.h"
#include "broker/config/internal.h"
#include "broker/config/memory_limit.h"

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static_assert(LIMIT_TXN_COMPARES >= LIMIT_TXN_OPERATIONS, "--max-txn-ops also allows compares");

/* Writes what was expected instead of a value, and is false. */
#define EXPECTED(out, ...) (snprintf(out, SETTING_EXPECTED_BYTES, __VA_ARGS__), false)

/* ---- texts ---- */

static bool text_set(const setting_row_t *row, settings_t *settings, const char *text) {
    size_t size = strlen(text);
    if (size < 1 || size >= row->size)
        return false;
    memcpy(setting_field(row, settings), text, size + 1);
    return true;
}

static bool path_parse(const setting_row_t *row, settings_t *settings, const char *text,
                       char *expected) {
    if (!text_set(row, settings, text))
        return EXPECTED(expected, "%s%s%s", row->type->noun, row->word ? ", or " : "",
                        row->word ? row->word : "");
    if (setting_is_word(row, text))
        memset(setting_field(row, settings), 0, row->size);
    return true;
}

static bool listener_parse(const setting_row_t *row, settings_t *settings, const char *text,
                           char *expected) {
    if (!address_valid(text) && !setting_is_word(row, text))
        return EXPECTED(expected, "HOST:PORT");
    return text_set(row, settings, text); /* a valid address fits */
}

static bool address_parse(const setting_row_t *row, settings_t *settings, const char *text,
                          char *expected) {
    if (address_valid(text) && address_wildcard(text))
        return EXPECTED(expected, "HOST:PORT that others can connect to");
    return listener_parse(row, settings, text, expected);
}

static bool listeners_parse(const setting_row_t *row, settings_t *settings, const char *text,
                            char *expected) {
    char address[LIMIT_ADDR_BYTES];
    size_t count = 0;
    bool valid = text[0] != '\0';
    for (const char *rest = text; address_next(&rest, address); count++)
        valid = valid && (address_valid(address) || address_is_path(address));
    if (!valid)
        return EXPECTED(expected, "HOST:PORT[,HOST:PORT...]");
    if (count > SETTINGS_ETCD_MAX || !text_set(row, settings, text))
        return EXPECTED(expected, "no more than %d addresses", SETTINGS_ETCD_MAX);
    return true;
}

/* Adds to the peers that are there. */
static bool peers_parse(const setting_row_t *row, settings_t *settings, const char *text,
                        char *expected) {
    (void) row;
    do {
        if (settings->peer_count == SETTINGS_PEERS_MAX)
            return EXPECTED(expected, "no more than %d peers", SETTINGS_PEERS_MAX);
        char *peer = settings->peers[settings->peer_count++];
        size_t size = strcspn(text, ",");
        snprintf(peer, LIMIT_ADDR_BYTES, "%.*s", (int) size, text);
        if (size >= LIMIT_ADDR_BYTES || !address_valid(peer) || address_wildcard(peer))
            return EXPECTED(expected, "HOST:PORT[,HOST:PORT...]");
        text += size;
    } while (*text++ == ',');
    return true;
}

static bool names_parse(const setting_row_t *row, settings_t *settings, const char *text,
                        char *expected) {
    char hint[TEXT_HINT_BYTES];
    if (strpbrk(text, ":/*") || text_hint(hint, text)[0] || !text_set(row, settings, text))
        return EXPECTED(expected, "NAME[,NAME...], without a port");
    return true;
}

static bool label_parse(const setting_row_t *row, settings_t *settings, const char *text,
                        char *expected) {
    return text_set(row, settings, text) || EXPECTED(expected, "1 to %zu bytes", row->size - 1);
}

/* Clients parse it as a semantic version, which has no sign and no leading zero. */
static bool version_parse(const setting_row_t *row, settings_t *settings, const char *text,
                          char *expected) {
    char *version = setting_field(row, settings);
    unsigned minor = 0, patch = 0;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): 3 digits fit */
    (void) sscanf(text, "3.%3u.%3u", &minor, &patch);
    snprintf(version, row->size, "3.%u.%u", minor % 1000, patch % 1000);
    if (strcmp(text, version) != 0)
        return EXPECTED(expected, "a version of etcd 3, for example %s", row->default_text);
    return true;
}

/* ---- words ---- */

static const char *choice_name(const setting_row_t *row, bool value) {
    if (row->choices[0])
        return row->choices[value];
    return value ? "on" : "off";
}

static bool choice_parse(const setting_row_t *row, settings_t *settings, const char *text,
                         char *expected) {
    bool *value = setting_field(row, settings);
    *value = strcasecmp(text, choice_name(row, true)) == 0;
    if (*value || strcasecmp(text, choice_name(row, false)) == 0)
        return true;
    return row->choices[0] ? EXPECTED(expected, "%s or %s", row->choices[0], row->choices[1])
                           : EXPECTED(expected, "on or off");
}

static bool level_parse(const setting_row_t *row, settings_t *settings, const char *text,
                        char *expected) {
    int level = log_level_parse(text);
    if (level < 0)
        return EXPECTED(expected, "error, warning, info or debug");
    setting_number_set(row, settings, (uint64_t) level);
    return true;
}

/* ---- numbers ---- */

/* A number is written with the first unit of a list that divides it. */
typedef struct unit {
    const char *name;
    uint64_t worth;
    uint64_t least; /* the unit is not used below this */
} unit_t;

static const unit_t no_units[] = {{"", 1, 0}};
static const unit_t sizes_printed[] = {{"MiB", MIB, 0}, {"", 1, 0}};
static const unit_t sizes_shown[] = {{"GiB", GIB, 0}, {"MiB", MIB, 0}, {"", 1, 0}};
static const unit_t times_printed[] = {{"s", SECOND, 0}, {"ms", 1, 0}};
static const unit_t times_shown[] = {
    {" days", DAY, 2 * DAY}, {"h", HOUR, 0}, {"m", MINUTE, 0}, {"s", SECOND, 0}, {"ms", 1, 0}};

void setting_number_set(const setting_row_t *row, settings_t *settings, uint64_t number) {
    void *field = setting_field(row, settings);
    if (row->size == sizeof(bool))
        *(bool *) field = number;
    else if (row->size == sizeof(uint32_t))
        *(uint32_t *) field = (uint32_t) (row->type->in_seconds ? number / SECOND : number);
    else
        *(uint64_t *) field = number;
}

uint64_t setting_number(const setting_row_t *row, const settings_t *settings) {
    const void *field = (const char *) settings + row->offset;
    if (row->size == sizeof(bool))
        return *(const bool *) field;
    if (row->size == sizeof(uint32_t))
        return *(const uint32_t *) field * (row->type->in_seconds ? SECOND : 1);
    return *(const uint64_t *) field;
}

static const char *number_text(const setting_row_t *row, uint64_t number, const unit_t *unit,
                               char out[SETTING_NUMBER_BYTES]) {
    if (row->type->form == FORM_CHOICE)
        return choice_name(row, number);
    if (row->type->form == FORM_LEVEL)
        return log_level_name((log_level_t) number);
    if (row->word && number == UINT32_MAX)
        return row->word;
    while (number % unit->worth != 0 || number < unit->least)
        unit++;
    snprintf(out, SETTING_NUMBER_BYTES, "%" PRIu64 "%s", number / unit->worth,
             number ? unit->name : "");
    return out;
}

const char *setting_number_shown(const setting_row_t *row, uint64_t number,
                                 char out[SETTING_NUMBER_BYTES]) {
    return number_text(row, number, row->type->shown, out);
}

/* Appends both parts, unless `text` is NULL. */
static void phrase_add(char out[SETTING_EXPECTED_BYTES], const char *before, const char *text) {
    size_t used = strlen(out);
    if (text)
        snprintf(out + used, SETTING_EXPECTED_BYTES - used, "%s%s", before, text);
}

void setting_range(const setting_row_t *row, char out[SETTING_EXPECTED_BYTES]) {
    char number[SETTING_NUMBER_BYTES];
    snprintf(out, SETTING_EXPECTED_BYTES, "%s", row->type->noun);
    if (row->least)
        phrase_add(out, row->most ? " from " : " of at least ",
                   setting_number_shown(row, row->least, number));
    if (row->most)
        phrase_add(out, row->least ? " to " : " of up to ",
                   setting_number_shown(row, row->most, number));
    phrase_add(out, ", for example ", row->example);
    phrase_add(out, ", or 0 for ", row->zero);
    phrase_add(out, ", or ", row->word);
}

static bool digits_parse(const char *text, uint64_t *out) {
    *out = strtoull(text, NULL, 10);
    return text[0] && !text[strspn(text, "0123456789")];
}

static bool number_allowed(const setting_row_t *row, uint64_t number) {
    uint64_t fits = row->size == sizeof(uint32_t) ? UINT32_MAX : UINT64_MAX;
    if (number == 0 && row->zero)
        return true;
    return number >= row->least && number <= (row->most ? row->most : fits);
}

static bool number_parse(const setting_row_t *row, settings_t *settings, const char *text,
                         char *expected) {
    uint64_t number = UINT32_MAX;
    bool is_word = row->word && strcasecmp(text, row->word) == 0;
    if (!is_word && (!row->type->read(text, &number) || !number_allowed(row, number))) {
        setting_range(row, expected);
        return false;
    }
    setting_number_set(row, settings, number);
    return true;
}

/* One voter cannot be replaced safely, and an even number survives no more failures than the odd
 * number below it. 0 is the default. */
static bool voters_parse(const setting_row_t *row, settings_t *settings, const char *text,
                         char *expected) {
    uint64_t number;
    if (!digits_parse(text, &number) || (number != 0 && number != 3 && number != 5 && number != 7))
        return EXPECTED(expected, "3, 5 or 7, so that a majority remains if a voter fails");
    setting_number_set(row, settings, number);
    return true;
}

static bool memory_parse(const setting_row_t *row, settings_t *settings, const char *text,
                         char *expected) {
    uint64_t *bytes = setting_field(row, settings);
    uint64_t least = memory_least(settings->max_request_bytes);
    if (!text_size_parse(text, bytes) || *bytes < least)
        return EXPECTED(expected, "a size of at least %" PRIu64 "MiB with max-request %" PRIu64,
                        (least + MIB - 1) / MIB, settings->max_request_bytes);
    return true;
}

/* ---- the types and the rows ---- */

/* clang-format off */
static const setting_type_t
    file_type      = {FORM_PATH, "FILE", .parse = path_parse, .noun = "the path of a file"},
    directory_type = {FORM_PATH, "DIR", .parse = path_parse, .noun = "the path of a directory"},
    address_type   = {FORM_ADDRESSES, "HOST:PORT", .parse = address_parse},
    listener_type  = {FORM_ADDRESSES, "HOST:PORT", .parse = listener_parse},
    listeners_type = {FORM_ADDRESSES, "HOST:PORT[,...]", .parse = listeners_parse},
    peers_type     = {FORM_ADDRESSES, "HOST:PORT[,...]", .parse = peers_parse},
    names_type     = {FORM_TEXT, "NAME[,...]", .parse = names_parse},
    label_type     = {FORM_TEXT, "TEXT", .parse = label_parse},
    version_type   = {FORM_TEXT, "VERSION", .parse = version_parse},
    choice_type    = {FORM_CHOICE, "on|off", .parse = choice_parse},
    level_type     = {FORM_LEVEL, "LEVEL", .parse = level_parse},
    number_type    = {FORM_NUMBER, "N", .parse = number_parse, .noun = "a number",
                      .read = digits_parse, .printed = no_units, .shown = no_units},
    voters_type    = {FORM_NUMBER, "N", .parse = voters_parse, .noun = "3, 5 or 7",
                      .printed = no_units, .shown = no_units},
    duration_type  = {FORM_NUMBER, "TIME", .parse = number_parse, .noun = "a duration",
                      .read = text_duration_parse, .printed = times_printed, .shown = times_shown},
    seconds_type   = {FORM_NUMBER, "TIME", .parse = number_parse, .noun = "a duration",
                      .read = text_duration_parse, .printed = times_printed, .shown = times_shown,
                      .in_seconds = true},
    size_type      = {FORM_NUMBER, "BYTES", .parse = number_parse, .noun = "a size",
                      .read = text_size_parse, .printed = sizes_printed, .shown = sizes_shown},
    bytes_type     = {FORM_NUMBER, "BYTES", .parse = number_parse, .noun = "bytes",
                      .read = text_size_parse, .printed = sizes_printed, .shown = no_units},
    memory_type    = {FORM_NUMBER, "BYTES", .parse = memory_parse, .printed = sizes_printed};

#define OTHER(id) &rows[SETTING_##id]
#define ROW(id, text, kind, field, ...)                                                            \
    {.setting = SETTING_##id, .name = (text), .variable = "DRAX_" #id, .type = &kind##_type,       \
     .offset = offsetof(settings_t, field), .size = sizeof(setting_##kind##_t),                    \
     .help = __VA_ARGS__},
/* clang-format on */

static const setting_row_t rows[SETTING_END] = {SETTINGS_ALL(ROW)};

const setting_row_t *setting_row(setting_t setting) {
    assert(setting < SETTING_END);
    return &rows[setting];
}

void settings_peers(const settings_t *self, char out[LIMIT_PEERS_BYTES]) {
    const size_t size = (size_t) LIMIT_PEERS_BYTES;
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < self->peer_count; i++)
        used += (size_t) snprintf(out + used, size - used, "%s%s", i ? "," : "", self->peers[i]);
}

const char *setting_text(const settings_t *self, setting_t setting, char room[SETTING_TEXT_BYTES]) {
    const setting_row_t *row = setting_row(setting);
    const char *text = (const char *) self + row->offset;
    if (row->type->form >= FORM_NUMBER)
        return number_text(row, setting_number(row, self), row->type->printed, room);
    if (row->type == &peers_type) {
        settings_peers(self, room);
        return room;
    }
    return !text[0] && row->word ? row->word : text;
}
