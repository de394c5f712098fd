/* member.c: findings about one member. A field that an older release does not report reads as 0,
 * which causes no finding. */
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "broker/base/minmax.h"
#include "cli/drax-cli/doctor/doctor.h"

#define SYNC_SLOW_US 20000
#define WITNESS_LAG_MS 1000
/* A disk is nearly full below a tenth free, unless FREE_ENOUGH_BYTES are free. */
#define FREE_LEAST_PARTS 10
#define FREE_ENOUGH_BYTES 2000000000
#define MEMORY_HIGH_PERCENT 85
#define CLOCK_OFF_MS 1000
#define QUOTA_HIGH_PERCENT 80
#define REPAIR_RECENT_S 86400
#define DAY_S 86400
#define EXPIRY_NEAR_DAYS 30

/* The same member in the earlier report, or NULL. */
static const json_t *member_before(const doctor_t *self, const json_t *member) {
    return members_find(json_at(self->before, "members"), json_number_at(member, "id"));
}

/* ---- connectivity ---- */

static bool unreached(const json_t *from, const json_t *to) {
    return status_unreached(json_at(from, "status"), to);
}

/* A node reports only on its own members, and it may have removed this one already. */
static bool reached_by_any(const doctor_t *self, const json_t *member) {
    long long id = json_number_at(member, "id");
    const json_t *other;
    for (size_t i = 0; (other = doctor_member(self->report, i)); i++)
        if (json_at(other, "status.vitals") && !unreached(other, member) &&
            members_find(json_at(other, "status.members"), id))
            return true;
    return json_number_at(self->report, "status.node") == id;
}

static void silence_judge(doctor_t *self, const json_t *member) {
    long long id = json_number_at(member, "id");
    if (json_at(member, "shielded"))
        return; /* its peers reach it, and drax-cli is not expected to */
    if (json_text_is(member, "error", "PERMISSION_DENIED")) {
        doctor_find(self, "key", member,
                    "authentication with the node failed. Give it the same cluster secret file as "
                    "the other nodes, and restart it");
    } else if (json_text_is(member, "error", drax_error_name(DRAX_ERR_IN_USE))) {
        json_t *finding = doctor_find(self, "home", member,
                                      "a different node responds at this address, so member %lld "
                                      "has lost its data directory. Mount its disk",
                                      id);
        doctor_advise_change(self, finding, "If the disk is lost, let the new node join with %s",
                             doctor_join_flags(self));
    } else if (reached_by_any(self, member) && !doctor_answers(member_before(self, member))) {
        /* If it has only just died, its peers may not have noticed yet. */
        doctor_find(self, "port", member,
                    "the node is running but does not respond on this port. Open the port and "
                    "check --advertise. If both are correct, the node may be hung: check its log");
    } else {
        json_t *finding =
            doctor_find(self, "down", member,
                        "the node does not respond. Start it, and open its client and raft ports");
        if (self->fleet)
            doctor_advise_change(self, finding,
                                 "If it is permanently lost, start another instance. The leader "
                                 "removes the lost member automatically");
        else
            doctor_advise_change(
                self, finding,
                "If it is permanently lost, start a new node at its address with %s, "
                "or run drax-cli member remove %lld",
                doctor_join_flags(self), id);
    }
}

static void ports_judge(doctor_t *self, const json_t *member) {
    const json_t *other;
    for (size_t i = 0; (other = doctor_member(self->report, i)); i++) {
        bool keys = json_text_is(member, "status.keys", "on") && unreached(member, other);
        if (unreached(other, member))
            doctor_find(self, "port", member,
                        "%s cannot connect to its raft port %s. Open that port, and check %s",
                        json_text_at(other, "addr"), json_text_at(member, "raft_addr"),
                        keys ? "that both nodes have the same cluster secret file"
                             : "--raft-advertise");
    }
}

/* ---- what the member reports about itself ---- */

void doctor_availability_judge(doctor_t *self, const json_t *status) {
    availability_t availability = status_availability(status);
    if (availability_is_aside(availability))
        doctor_find(self, "aside", status, "%s. Its log has the details",
                    availability_text(availability));
}

static void reports_judge(doctor_t *self, const json_t *member) {
    if (json_number_at(member, "id") != json_number_at(self->report, "status.node"))
        doctor_availability_judge(self, json_at(member, "status"));
    if (json_at(member, "status.problem"))
        doctor_find(self, "problem", member, "%s", json_text_at(member, "status.problem"));
    if (json_text_is(member, "status.loss", "known"))
        doctor_find(self, "loss", member,
                    "its disk lost data that had been synced. The leader sends that data again. If "
                    "no leader can, the node's log shows how to run draxd accept-loss");
    if (json_at(member, "status.warning"))
        doctor_find(self, "plain", member, "%s", json_text_at(member, "status.warning"));
}

static void repair_judge(doctor_t *self, const json_t *member) {
    long long repaired_s = json_number_at(member, "status.vitals.repaired_s");
    long long ago_s = json_number_at(member, "status.vitals.time_ms") / 1000 - repaired_s;
    if (repaired_s && ago_s < REPAIR_RECENT_S)
        doctor_find(self, "repaired", member,
                    "the node found damaged data on its disk and repaired it %lld minutes ago. Its "
                    "log has the details. Test the disk, and replace it if this happens again",
                    ago_s / 60);
}

/* Returns true if the quota has been reached. */
static bool quota_judge(doctor_t *self, const json_t *member) {
    long long quota = json_number_at(member, "status.vitals.quota_bytes");
    long long used = json_number_at(member, "status.vitals.quota_used_bytes");
    if (!quota || used <= quota / 100 * QUOTA_HIGH_PERCENT)
        return false;
    doctor_find(self, "quota", member,
                "its state has %s its quota: %lld MiB of %lld are used. Delete keys, or raise "
                "--quota on all nodes",
                used >= quota ? "reached" : "nearly reached", used >> 20, quota >> 20);
    return used >= quota;
}

static void space_judge(doctor_t *self, const json_t *member) {
    const json_t *vitals = json_at(member, "status.vitals");
    long long left = json_number_at(vitals, "disk_free_bytes");
    long long size = json_number_at(vitals, "disk_bytes");
    bool over_quota = quota_judge(self, member);
    if (json_number_at(member, "status.no_space") && !over_quota)
        doctor_find(self, "space", member,
                    "its disk is full. Delete keys, or free space outside the data directory. The "
                    "node then resumes automatically");
    else if (left < size / FREE_LEAST_PARTS && left < FREE_ENOUGH_BYTES)
        doctor_find(self, "space", member,
                    "its disk is nearly full: %lld MB of %lld are free. Free space outside the "
                    "data directory",
                    left / 1000000, size / 1000000);
}

static void history_judge(doctor_t *self, const json_t *member) {
    const json_t *vitals = json_at(member, "status.vitals");
    if (!json_number_at(vitals, "history_short"))
        return;
    long long quota = json_number_at(vitals, "quota_bytes");
    long long quota_left = quota - json_number_at(vitals, "quota_used_bytes");
    bool by_quota = quota && quota_left < json_number_at(vitals, "disk_free_bytes");
    doctor_find(self, "history", member,
                "its %s has room for only %lld s of history, which is less than --history-age, so "
                "watches and reads at a revision may fail as compacted. %s, or lower --history-age",
                by_quota ? "quota" : "disk", json_number_at(vitals, "history_age_ms") / 1000,
                by_quota ? "Raise --quota on all nodes" : "Free space outside the data directory");
}

static void machine_judge(doctor_t *self, const json_t *member) {
    const json_t *vitals = json_at(member, "status.vitals");
    if (json_number_at(vitals, "sync_us") > SYNC_SLOW_US)
        doctor_find(self, "disk", member,
                    "its disk is slow: a sync takes %lld ms. Move the data directory to an SSD "
                    "that has no other load",
                    json_number_at(vitals, "sync_us") / 1000);
    if (json_number_at(vitals, "witness_lag_ms") >= WITNESS_LAG_MS)
        doctor_find(
            self, "witness", member,
            "the node has not been able to write its witness file for %lld s, so it may not "
            "notice a restore of its data directory. Check the disk of --witness-dir",
            json_number_at(vitals, "witness_lag_ms") / 1000);
    if (json_number_at(vitals, "memory_percent") > MEMORY_HIGH_PERCENT)
        doctor_find(self, "memory", member,
                    "one of its processes uses %lld%% of its memory limit, and is restarted if it "
                    "exceeds the limit. Raise the node's memory limit, or store fewer keys",
                    json_number_at(vitals, "memory_percent"));
}

static bool is_unready(health_t health) {
    return health.kind == HEALTH_LEADERLESS || health.kind == HEALTH_NOT_SERVING;
}

/* Whether a member that does not serve names a problem of its own, such as a dead actor. That is
 * the likely cause, so advice about its disk or its network waits until the problem is gone. */
static bool problem_explains(const json_t *member) {
    return json_at(member, "status.problem") && is_unready(verdict_of_member(member));
}

/* Reports the kinds of bad health that no other finding covers. They must be in both reports,
 * because an election or a single restart takes only a moment. */
static void health_judge(doctor_t *self, const json_t *member) {
    const json_t *status = json_at(member, "status"), *earlier = member_before(self, member);
    const health_t health = verdict_of_member(member);
    bool reported = !self->has_leader || availability_is_aside(status_availability(status)) ||
                    problem_explains(member);
    if (is_unready(health) && !reported && verdict_of_member(earlier).kind == health.kind)
        doctor_find(self, "unready", member, "%s. Its log has the details", health.text);
    if (status_etcd_down(status) && status_etcd_down(json_at(earlier, "status")))
        doctor_find(self, "etcd", member,
                    "the etcd port is closed, so etcd clients cannot use this node. The "
                    "node's log says why. Check that no other program has the --etcd port");
}

/* `field` is in the member's `vitals.etcd`. */
static void expiry_judge(doctor_t *self, const json_t *member, const char *field, const char *what,
                         const char *advice) {
    long long expiry_s = json_number_at(json_at(member, "status.vitals.etcd"), field);
    long long left_s = expiry_s - json_number_at(member, "status.vitals.time_ms") / 1000;
    if (!expiry_s || left_s / DAY_S >= EXPIRY_NEAR_DAYS)
        return;
    char when[32] = "";
    struct tm utc;
    if (gmtime_r(&(time_t){(time_t) expiry_s}, &utc))
        (void) strftime(when, sizeof when, "%Y-%m-%d %H:%M UTC", &utc);
    doctor_find(self, "certificate", member,
                "%s %s on %s. Renew it, for example with drax-cli cert new DIR --renew, and %s",
                what, left_s > 0 ? "expires" : "expired", when, advice);
}

static void certificates_judge(doctor_t *self, const json_t *member) {
    if (json_is_true(json_at(member, "status.vitals.etcd.reload_failed")))
        doctor_find(self, "certificate", member,
                    "the node could not reload its TLS certificates and still uses the previous "
                    "ones, so it may not start again. Its log says why. Correct the files, and "
                    "reload the node");
    expiry_judge(self, member, "cert_expiry_s", "the certificate in --etcd-cert",
                 "reload the node with the new file");
    expiry_judge(self, member, "ca_expiry_s", "a certificate in --etcd-ca",
                 "give the new file to all nodes and clients");
    expiry_judge(self, member, "client_expiry_s", "the certificate of a connected etcd client",
                 "restart that client with the new file");
}

/* ---- comparison with the other members ---- */

static long long commit_highest(const json_t *report) {
    long long highest = 0;
    const json_t *member;
    for (size_t i = 0; (member = doctor_member(report, i)); i++)
        highest = MAX_OF(highest, json_number_at(member, "status.commit"));
    return highest;
}

static void lag_judge(doctor_t *self, const json_t *member) {
    long long applied = json_number_at(member, "status.applied");
    if (applied < commit_highest(self->before) && !problem_explains(member))
        doctor_find(self, "lag", member,
                    "the node is %lld entries behind. Unless it has just restarted or reconnected, "
                    "check its disk and its network link to the leader",
                    commit_highest(self->report) - applied);
}

/* How far the member's clock is at least ahead of this machine's. Negative if it is behind. */
static long long clock_ahead_ms(const json_t *member) {
    long long time_ms = json_number_at(member, "status.vitals.time_ms");
    long long early_ms = time_ms - json_number_at(member, "asked_ms");
    long long late_ms = time_ms - json_number_at(member, "answered_ms");
    return !time_ms ? 0 : early_ms < 0 ? early_ms : MAX_OF(late_ms, 0);
}

/* A clock counts as wrong if it differs from most of the others, including this machine's. */
static void clock_judge(doctor_t *self, const json_t *member) {
    long long own_ms = clock_ahead_ms(member), off_ms = own_ms;
    size_t clocks = 1, differing = llabs(own_ms) > CLOCK_OFF_MS;
    const json_t *other;
    for (size_t i = 0; (other = doctor_member(self->report, i)); i++) {
        if (other == member || !json_at(other, "status.vitals"))
            continue;
        clocks++;
        if (llabs(own_ms - clock_ahead_ms(other)) <= CLOCK_OFF_MS)
            continue;
        differing++;
        off_ms = own_ms - clock_ahead_ms(other);
    }
    if (json_at(member, "status.vitals") && 2 * differing > clocks)
        doctor_find(self, "clock", member,
                    "its clock is %.0f s %s, which makes the times in its log and in the key "
                    "history wrong. Synchronize the clock with NTP",
                    (double) llabs(off_ms) / 1000, off_ms > 0 ? "ahead" : "behind");
}

static void release_judge(doctor_t *self, const json_t *member) {
    const char *newest = drax_version();
    const json_t *other;
    for (size_t i = 0; (other = doctor_member(self->report, i)); i++)
        if (strverscmp(json_text_at(other, "status.version"), newest) > 0)
            newest = json_text_at(other, "status.version");
    if (!json_text_is(member, "status.version", newest))
        doctor_find(self, "release", member,
                    "the node runs the older release %s. Install %s there, and restart the node",
                    json_text_at(member, "status.version"), newest);
}

static void digest_judge(doctor_t *self, const json_t *member) {
    size_t same = 0, different = 0;
    const json_t *other;
    for (size_t i = 0; (other = doctor_member(self->report, i)); i++) {
        if (json_number_at(other, "status.applied") != json_number_at(member, "status.applied") ||
            !json_text_is(other, "status.version", json_text_at(member, "status.version")))
            continue;
        bool equal = json_text_is(other, "status.digest", json_text_at(member, "status.digest"));
        same += equal;
        different += !equal;
    }
    if (different >= same)
        doctor_find(
            self, "digest", member,
            "its state differs from another member's at entry %lld. If a majority agrees on a "
            "state, that state replaces it automatically. Test the machine's memory and disk",
            json_number_at(member, "status.applied"));
}

void doctor_member_judge(doctor_t *self, const json_t *member) {
    if (!doctor_answers(member)) {
        silence_judge(self, member);
        return;
    }
    reports_judge(self, member);
    digest_judge(self, member);
    ports_judge(self, member);
    repair_judge(self, member);
    space_judge(self, member);
    history_judge(self, member);
    machine_judge(self, member);
    health_judge(self, member);
    certificates_judge(self, member);
    lag_judge(self, member);
    clock_judge(self, member);
    release_judge(self, member);
}
