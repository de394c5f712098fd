/* verdict.c: see verdict.h. A field that an older release does not report counts as healthy. */
#include "cli/status/verdict.h"

#include "broker/base/minmax.h"

availability_t status_availability(const json_t *status) {
    return availability_parse(slice_of_text(json_text_at(status, "availability")));
}

standing_t status_standing(const json_t *status) {
    return standing_parse(slice_of_text(json_text_at(status, "standing")));
}

bool status_etcd_down(const json_t *status) {
    return json_is_false(json_at(status, "vitals.etcd.running"));
}

/* Only the server's own certificate counts, because --etcd-ca may keep an expired authority beside
 * its successor. */
static bool certificate_expired(const json_t *status) {
    long long expiry_s = json_number_at(status, "vitals.etcd.cert_expiry_s");
    return expiry_s && expiry_s <= json_number_at(status, "vitals.time_ms") / 1000;
}

health_t verdict_of_member(const json_t *member) {
    const json_t *status = json_at(member, "status");
    availability_t availability = status_availability(status);
    if (!status)
        return (health_t){HEALTH_UNREACHABLE, "unreachable", "this node does not respond"};
    if (!json_at(status, "leader"))
        return (health_t){HEALTH_LEADERLESS, "leaderless", "this node knows no leader"};
    if (availability != AVAILABILITY_SERVING)
        return (health_t){HEALTH_NOT_SERVING, availability_name(availability),
                          availability_text(availability)};
    if (status_standing(status) == STANDING_PAUSED)
        return (health_t){HEALTH_NOT_SERVING, "paused", STANDING_PAUSED_TEXT};
    if (status_standing(status) == STANDING_LEAVING)
        return (health_t){HEALTH_NOT_SERVING, "leaving",
                          "this node is stopping, and refuses calls. It still votes until a new "
                          "instance replaces it, or its stop-wait is over"};
    if (status_etcd_down(status))
        return (health_t){HEALTH_ETCD_DOWN, "etcd_down", "this node's etcd port is closed"};
    if (certificate_expired(status))
        return (health_t){HEALTH_CERTIFICATE_EXPIRED, "certificate_expired",
                          "etcd clients reject this node, because its certificate has expired"};
    return (health_t){HEALTH_HEALTHY, "healthy", availability_text(availability)};
}

const char *verdict_of_learner(const json_t *member) {
    if (!json_at(member, "waits_for"))
        return json_at(member, "spare") ? "spare" : NULL;
    return json_text_is(member, "waits_for", "contact") ? "out of contact" : "catching up";
}

verdict_t verdict_of_cluster(const json_t *report) {
    const json_t *members = json_at(report, "members");
    verdict_t verdict = {.members = (int) json_array_size(members),
                         .wanted = (int) json_number_at(report, "status.voters")};
    bool has_leader = json_at(report, "status.leader");
    int with_room = 0; /* of the voters */
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        health_kind_t health = verdict_of_member(member).kind;
        has_leader = has_leader || json_at(member, "status.leader");
        verdict.unhealthy += health != HEALTH_HEALTHY;
        verdict.wanted = MAX_OF(verdict.wanted, (int) json_number_at(member, "status.voters"));
        if (!json_text_is(member, "role", "voter"))
            continue;
        verdict.voters++;
        verdict.running += health != HEALTH_UNREACHABLE || json_at(member, "shielded");
        with_room += health == HEALTH_HEALTHY && !json_number_at(member, "status.no_space");
    }
    verdict.quorum = verdict.voters / 2 + 1;
    verdict.spare = with_room - verdict.quorum;
    if (!has_leader)
        verdict.kind = verdict.running < verdict.quorum ? VERDICT_NO_QUORUM : VERDICT_NO_LEADER;
    else if (verdict.unhealthy)
        verdict.kind = VERDICT_DEGRADED;
    else
        verdict.kind = verdict.spare < 0 ? VERDICT_NO_SPACE : VERDICT_HEALTHY;
    return verdict;
}
