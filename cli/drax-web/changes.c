/* changes.c: merges the members' records of recent changes (`cluster_changes`), because each has
 * seen only a part of them, and only the leader of that time knows a reason.
 *
 *   CHANGE = {"change", "id", "addr", "time_ms", "seen_ms", "term"?, "reason"?}
 *
 * `time_ms` is Unix time, and `seen_ms` is on this machine's monotonic clock. The members report
 * ages, so their clocks need not agree.
 */
#include <limits.h>
#include <stdlib.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-web/web.h"

#define CHANGES_MAX 50U
/* Two members see one change within this time, and their clocks' rates differ by less than this. */
#define SAME_MS 3000
#define DRIFT_PARTS 10000
/* After this time, the next member is left to the next report. */
#define WORK_MS 100U

static bool is_alike(const json_t *a, const json_t *b) {
    return json_text_is(a, "change", json_text_at(b, "change")) &&
           json_number_at(a, "id") == json_number_at(b, "id") &&
           json_number_at(a, "term") == json_number_at(b, "term");
}

/* Adds the reason of `change` to the nearest record of the same change in `unmatched`, and removes
 * that record, because one member reports no change twice. False: there is none. */
static bool change_match(json_t *unmatched, json_t *change, long long age_ms) {
    long long least_ms = json_at(change, "term") ? LLONG_MAX : SAME_MS + age_ms / DRIFT_PARTS;
    size_t nearest = SIZE_MAX;
    const json_t *known;
    for (size_t i = 0; (known = json_array_get(unmatched, i)); i++) {
        const long long apart_ms =
            llabs(json_number_at(known, "seen_ms") - json_number_at(change, "seen_ms"));
        if (is_alike(known, change) && apart_ms < least_ms) {
            least_ms = apart_ms;
            nearest = i;
        }
    }
    (void) json_object_update_missing(json_array_get(unmatched, nearest), change);
    return json_array_remove(unmatched, nearest) == 0;
}

static void change_merge(json_t *changes, json_t *unmatched, json_t *change, long long now_ms) {
    const long long age_ms = json_number_at(change, "age_ms");
    (void) json_object_del(change, "age_ms");
    if (json_object_set_new(change, "seen_ms", json_integer(now_ms - age_ms)) ||
        json_object_set_new(change, "time_ms",
                            json_integer((long long) clock_wall_ms() - age_ms)) ||
        change_match(unmatched, change, age_ms))
        return;
    size_t at = json_array_size(changes);
    while (at && json_number_at(json_array_get(changes, at - 1), "seen_ms") > now_ms - age_ms)
        at--;
    (void) json_array_insert(changes, at, change);
    if (json_array_size(changes) > CHANGES_MAX)
        (void) json_array_remove(changes, 0);
}

static void member_ask(json_t *changes, drax_t *member) {
    drax_request_t *request = drax_request_new("cluster_changes", DRAX_READ);
    drax_result_t *result = nullptr;
    json_t *unmatched = json_copy(changes);
    if (unmatched && request && drax_request_call(member, request, nullptr, &result) == 0) {
        const long long now_ms = (long long) clock_now_ms();
        json_t *answer = json_from_field(drax_result_map(result)), *change;
        for (size_t i = 0; (change = json_array_get(json_at(answer, "changes"), i)); i++)
            change_merge(changes, unmatched, change, now_ms);
        json_decref(answer);
    }
    json_decref(unmatched);
    drax_result_destroy(&result);
    drax_request_destroy(&request);
}

void changes_add(web_t *self) {
    const json_t *members = json_at(self->report, "members");
    const size_t count = MIN_OF(json_array_size(members), COLLECTOR_MEMBERS);
    const uint64_t until_ms = clock_now_ms() + WORK_MS;
    if (!self->changes)
        self->changes = json_array();
    for (size_t asked = 0; asked < count && clock_now_ms() < until_ms; asked++) {
        const size_t at = self->changes_turn++ % count;
        if (json_at(json_array_get(members, at), "status"))
            member_ask(self->changes, collector_client(self->collector, at));
    }
    (void) json_object_set(self->report, "changes", self->changes);
}
