/* standing.c: see standing.h. */
#include "broker/base/standing.h"

static const char *const NAMES[STANDING_END] = {
    [STANDING_STARTING] = "starting",
    [STANDING_SEEKING] = "seeking",
    [STANDING_CATCHING_UP] = "catching_up",
    [STANDING_PROMOTABLE] = "promotable",
    [STANDING_SPARE] = "spare",
    [STANDING_VOTER] = "voter",
    [STANDING_PAUSED] = "paused",
    [STANDING_LEAVING] = "leaving",
    [STANDING_REMOVED] = "removed",
    [STANDING_EXCLUDED] = "excluded",
    [STANDING_CLIENT] = "client",
};

/* Members fill up together, and a delete needs a quorum too. So a full cluster asks for no room. */
static bool is_fit_to_vote(const standing_facts_t *facts) {
    const bool has_room = !facts->no_space || facts->cluster_full;
    return facts->has_data && facts->keeps_up && !facts->damaged && has_room;
}

standing_t standing_of(const standing_facts_t *facts) {
    if (facts->excluded)
        return STANDING_EXCLUDED;
    if (facts->starting)
        return STANDING_STARTING;
    if (facts->seeking)
        return STANDING_SEEKING;
    if (facts->unlisted) /* a new member is not listed while it copies the start of the log */
        return facts->has_data ? STANDING_REMOVED : STANDING_CATCHING_UP;
    if (facts->stopping)
        return STANDING_LEAVING;
    if (facts->lacks_acknowledged)
        return STANDING_CATCHING_UP;
    /* A full or damaged disk can keep a voter from applying, and waiting would not help. */
    if (facts->votes && (facts->keeps_up || facts->no_space || facts->damaged))
        return facts->too_few ? STANDING_PAUSED : STANDING_VOTER;
    if (!is_fit_to_vote(facts))
        return STANDING_CATCHING_UP;
    return facts->vote_wanted || facts->too_few ? STANDING_PROMOTABLE : STANDING_SPARE;
}

const char *standing_name(standing_t self) {
    return NAMES[self];
}

standing_t standing_parse(slice_t name) {
    standing_t each = 0;
    while (each < STANDING_END && slice_compare(name, slice_of_text(NAMES[each])) != 0)
        each++;
    return each;
}
