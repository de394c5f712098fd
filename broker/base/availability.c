/* availability.c: see availability.h. */
#include "broker/base/availability.h"

#define ASIDE "this node does not serve, because "

static const struct {
    const char *name, *text;
} WORDS[AVAILABILITY_END] = {
    [AVAILABILITY_STARTING] = {"starting", "this node has not caught up since it started"},
    [AVAILABILITY_SERVING] = {"serving", "this node serves clients"},
    [AVAILABILITY_STALLED] = {"stalled", "this node accepts clients, but its reads time out"},
    [AVAILABILITY_NOT_MEMBER] = {"not_member", ASIDE "it was removed or is not a member"},
    [AVAILABILITY_STORAGE_DOWN] = {"storage_down", ASIDE "its storage does not respond"},
    [AVAILABILITY_LEFT_BEHIND] = {"left_behind", ASIDE "it has fallen behind the leader"},
};

const char *availability_name(availability_t self) {
    return WORDS[self].name;
}

const char *availability_text(availability_t self) {
    return WORDS[self].text;
}

availability_t availability_parse(slice_t name) {
    for (availability_t each = 0; each < AVAILABILITY_END; each++)
        if (slice_compare(name, slice_of_text(WORDS[each].name)) == 0)
            return each;
    return AVAILABILITY_SERVING;
}
