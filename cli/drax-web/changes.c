/* changes.c: merges the members' records of recent changes (`cluster_changes`), because each has
 * seen only a part of them, and only the leader of that time knows a reason.
 *
 *   CHANGE = {"change", "id", "addr", "time_ms", "seen_ms", "term"?, "reason"?}
 *
 * `time_ms` is Unix time, and `seen_ms` is on this machine's monotonic clock. The members report
 * ages, so their clocks need not agree.
 */
#include <stdlib.h>

#include "broker/base/clock.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-web/web.h"

#define CHANGES_MAX 50U
/* Two members see one change within this time, and their clocks' rates differ by less than this. */
#define SAME_MS 3000
#define DRIFT_PARTS 1000

static bool is_same(const json_t *a, const json_t *b, long long age_ms) {
    const long long apart_ms = llabs(json_number_at(a, "seen_ms") - json_number_at(b, "seen_ms"));
    return json_text_is(a, "change", json_text_at(b, "change")) &&
           json_number_at(a, "id") == json_number_at(b, "id") &&
           json_number_at(a, "term") == json_number_at(b, "term") &&
           (json_at(a, "term") || apart_ms < SAME_MS + age_ms / DRIFT_PARTS);
}

static void change_merge(json_t *changes, json_t *change, long long now_ms) {
    const long long age_ms = json_number_at(change, "age_ms");
    (void) json_object_del(change, "age_ms");
    if (json_object_set_new(change, "seen_ms", json_integer(now_ms - age_ms)) ||
        json_object_set_new(change, "time_ms", json_integer((long long) clock_wall_ms() - age_ms)))
        return;
    size_t earlier = 0;
    json_t *known;
    for (size_t i = 0; (known = json_array_get(changes, i)); i++) {
        if (is_same(known, change, age_ms)) {
            (void) json_object_update_missing(known, change);
            return;
        }
        earlier += json_number_at(known, "seen_ms") <= now_ms - age_ms;
    }
    (void) json_array_insert(changes, earlier, change);
    if (json_array_size(changes) > CHANGES_MAX)
        (void) json_array_remove(changes, 0);
}

static void member_ask(json_t *changes, drax_t *member) {
    drax_request_t *request = drax_request_new("cluster_changes", DRAX_READ);
    drax_result_t *result = nullptr;
    if (request && drax_request_call(member, request, nullptr, &result) == 0) {
        const long long now_ms = (long long) clock_now_ms();
        json_t *answer = json_from_field(drax_result_map(result)), *change;
        for (size_t i = 0; (change = json_array_get(json_at(answer, "changes"), i)); i++)
            change_merge(changes, change, now_ms);
        json_decref(answer);
    }
    drax_result_destroy(&result);
    drax_request_destroy(&request);
}

void changes_collect(json_t *changes, const collector_t *collector, const json_t *report) {
    const json_t *members = json_at(report, "members");
    for (size_t i = 0; i < json_array_size(members) && i < COLLECTOR_MEMBERS; i++)
        if (json_at(json_array_get(members, i), "status.standing")) /* 0.9.0 has neither */
            member_ask(changes, collector_client(collector, i));
}
