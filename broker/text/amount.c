/* amount.c: parses numbers with units.
 *
 *   amount = number | 1*( number unit )     each unit smaller than the one before
 *   number = digits [ "." digits ] | "." digits
 */
#include <string.h>

#include "broker/limits.h"
#include "broker/text/text.h"

#define DIGITS "0123456789"
#define BLANKS " \t\r\n"
#define FRACTION_SCALE_MAX 1000000000u
#define NS_PER_MS 1000000u

typedef struct unit {
    const char *names; /* each name is followed by a space; NULL ends a table */
    uint64_t worth;
    uint64_t parts; /* the unit's value is `worth` / `parts` */
} unit_t;

/* The first unit of each table applies to a number without a unit. */
static const unit_t times[] = {
    {"s sec secs second seconds ", 1000, 1},
    {"ns ", 1, NS_PER_MS},
    {"us \u00b5s \u03bcs ", 1, 1000},
    {"ms msec millisecond milliseconds ", 1, 1},
    {"m min mins minute minutes ", 60000, 1},
    {"h hr hrs hour hours ", 3600000, 1},
    {"d day days ", 86400000, 1},
    {"w week weeks ", 604800000, 1},
    {0},
};

static const unit_t sizes[] = {
    {"b byte bytes ", 1, 1},    {"kb ", 1000, 1},
    {"k ki kib ", 1u << 10, 1}, {"mb ", 1000000, 1},
    {"m mi mib ", 1u << 20, 1}, {"gb ", 1000000000, 1},
    {"g gi gib ", 1u << 30, 1}, {0},
};

typedef struct number {
    uint64_t whole, fraction, scale;
} number_t;

static bool number_take(const char **text, number_t *out) {
    const char *at = *text;
    *out = (number_t){.scale = 1};
    for (; *at >= '0' && *at <= '9' && out->whole <= LIMIT_INTEGER; at++)
        out->whole = out->whole * 10 + (uint64_t) (*at - '0');
    size_t decimals = *at == '.' ? strspn(at + 1, DIGITS) : 0;
    for (size_t i = 1; i <= decimals && out->scale < FRACTION_SCALE_MAX; i++) {
        out->fraction = out->fraction * 10 + (uint64_t) (at[i] - '0');
        out->scale *= 10;
    }
    at += decimals ? decimals + 1 : 0;
    bool any = at != *text;
    *text = at + strspn(at, BLANKS);
    return any;
}

static const unit_t *unit_take(const char **text, const unit_t *units) {
    const char *word = *text;
    size_t size = strcspn(word, DIGITS BLANKS ".");
    *text += size + strspn(word + size, BLANKS);
    for (; units->names; units++)
        for (const char *name = units->names; *name; name = strchr(name, ' ') + 1)
            if (strncasecmp(name, word, size) == 0 && name[size] == ' ')
                return units;
    return NULL;
}

static bool amount_parse(const char *text, const unit_t *units, uint64_t *out) {
    const unit_t *before = NULL;
    uint64_t sum = 0;
    text += strspn(text, BLANKS);
    do {
        number_t number;
        if (!number_take(&text, &number))
            return false;
        const unit_t *unit = !before && !*text ? units : unit_take(&text, units);
        if (!unit || (before && unit->worth * before->parts >= before->worth * unit->parts) ||
            number.whole >= (LIMIT_INTEGER - sum) / unit->worth)
            return false;
        sum += (number.whole * unit->worth + number.fraction * unit->worth / number.scale) /
               unit->parts;
        before = unit;
    } while (*text);
    *out = sum;
    return true;
}

bool text_duration_parse(const char *text, uint64_t *out_ms) {
    return amount_parse(text, times, out_ms);
}

bool text_size_parse(const char *text, uint64_t *out_bytes) {
    return amount_parse(text, sizes, out_bytes);
}
