/* The findings in the web UI: when they are computed, what they leave out, and that they agree with
 * the verdict. */
#include <string.h>

#include "cli/drax-cli/doctor/doctor.h"
#include "cli/drax-web/checkup.h"
#include "tests/support/test.h"

#define NOW_S 1000000

static const backups_t no_backups;

/* The report of a healthy cluster of one member. Both places in it share one status. */
static json_t *report_new(void) {
    json_t *status = json_pack("{s:i,s:i,s:i,s:s,s:s}", "cluster", 7, "node", 1, "leader", 1,
                               "version", drax_version(), "home", "/secret");
    return json_pack("{s:O,s:[{s:i,s:s,s:s,s:o}]}", "status", status, "members", "id", 1, "role",
                     "voter", "addr", "m1:2380", "status", status);
}

static void status_set(json_t *report, const char *name, json_t *value) {
    assert_int_equal(json_object_set_new(json_object_get(report, "status"), name, value), 0);
}

/* The number of findings, or -1 if there is no result. */
static int count_at(checkup_t *checkup, const json_t *report, uint64_t now_ms) {
    json_t *findings = checkup_update(checkup, report, &no_backups, now_ms, NOW_S);
    const int count = findings ? (int) json_array_size(findings) : -1;
    json_decref(findings);
    return count;
}

/* `texts` ends with NULL. Takes ownership of `report`. */
static void texts_check(json_t *report, const backups_t *backups, const char *const *texts) {
    checkup_t checkup = {0};
    assert_null(checkup_update(&checkup, report, backups, 0, NOW_S));
    json_t *findings = checkup_update(&checkup, report, backups, DOCTOR_PAUSE_MS, NOW_S);
    size_t count = 0;
    for (; texts[count]; count++)
        assert_string_equal(json_text_at(json_array_get(findings, count), "text"), texts[count]);
    assert_int_equal(json_array_size(findings), count);
    json_decref(findings);
    checkup_reset(&checkup);
    json_decref(report);
}

static void findings_are_those_of_the_latest_report(void **state) {
    (void) state;
    checkup_t checkup = {0};
    json_t *report = report_new();
    assert_int_equal(count_at(&checkup, report, 0), -1);
    assert_int_equal(count_at(&checkup, report, 1499), -1);
    assert_int_equal(count_at(&checkup, report, 1500), 0);
    status_set(report, "no_space", json_true());
    assert_int_equal(count_at(&checkup, report, 1600), 1);
    status_set(report, "no_space", json_false());
    assert_int_equal(count_at(&checkup, report, 1700), 0);
    /* This one counts only if it is in two reports, DOCTOR_PAUSE_MS apart. */
    status_set(report, "vitals", json_pack("{s:{s:b}}", "etcd", "running", false));
    for (uint64_t now_ms = 1800; now_ms < 40000; now_ms += 100)
        assert_int_equal(count_at(&checkup, report, now_ms), now_ms >= 4500);
    assert_int_equal(count_at(&checkup, report, 100000), -1);
    assert_int_equal(count_at(&checkup, report, 200000), -1);
    assert_int_equal(count_at(&checkup, report, 201500), 1);
    checkup_reset(&checkup);
    json_decref(report);
}

static void a_node_without_a_cluster_has_no_result(void **state) {
    (void) state;
    checkup_t checkup = {0};
    json_t *report = json_pack("{s:{s:i},s:[]}", "status", "cluster", 0, "members");
    assert_int_equal(count_at(&checkup, report, 0), -1);
    assert_int_equal(count_at(&checkup, report, DOCTOR_PAUSE_MS), -1);
    json_decref(report);
}

static void a_members_findings_name_no_user_path_or_command(void **state) {
    (void) state;
    json_t *report = report_new();
    status_set(report, "problem", json_string("it is a copy. Run draxd set-aside --home /secret"));
    status_set(report, "warning", json_string("10.0.0.1:2380 is open. Run drax-cli key on"));
    status_set(report, "pools",
               json_pack("[{s:s,s:s,s:i,s:i,s:b}]", "pool", "watches", "user", "alice", "held", 4,
                         "size", 8, "full", true));
    texts_check(report, &no_backups,
                (const char *[]){"it is a copy", "10.0.0.1:2380 is open",
                                 "one user holds 4 of its 8 watches and is refused more", NULL});
}

static void backups_name_no_host_file_or_key(void **state) {
    (void) state;
    backups_t backups = {
        .record = {.index = 1, .time_s = NOW_S - 40 * 3600, .host = "vault", .file = "/secret"},
        .attempt = {.index = 2, .time_s = NOW_S - 120, .exit_code = 74, .file = "/secret"}};
    const char *failed = "the backup that was started 2 minutes ago failed with exit code 74";
    const char *invalid = "no backup of this cluster is known, because its record is malformed";
    texts_check(report_new(), &backups,
                (const char *[]){failed, "the last backup is 40 hours old", NULL});
    backups.record.flaw = "is malformed";
    texts_check(report_new(), &backups, (const char *[]){failed, invalid, NULL});
}

static void quorum_loss_comes_without_the_rescue_commands(void **state) {
    (void) state;
    json_t *report = report_new();
    status_set(report, "leader", json_null());
    for (int id = 2; id <= 3; id++)
        json_array_append_new(json_object_get(report, "members"),
                              json_pack("{s:i,s:s}", "id", id, "role", "voter"));
    const char *lost =
        "the cluster has lost quorum and cannot accept writes: it needs 2 of 3 voters";
    const char *down = "the node does not respond";
    texts_check(report, &no_backups, (const char *[]){lost, down, down, NULL});
}

static void half_of_the_voters_are_no_quorum(void **state) {
    (void) state;
    json_t *report = report_new();
    status_set(report, "leader", json_null());
    json_array_append_new(json_object_get(report, "members"),
                          json_pack("{s:i,s:s}", "id", 2, "role", "voter"));
    assert_int_equal(verdict_of_cluster(report).quorum, 2);
    assert_int_equal(verdict_of_cluster(report).kind, VERDICT_NO_QUORUM);
    json_decref(report);
}

/* A report of three healthy voters. The last `count` of them get `fields` in their status. */
static json_t *report_of_three(int count, const char *fields) {
    json_t *members = json_array(), *changes = json_loads(fields, 0, NULL);
    for (int id = 1; id <= 3; id++) {
        json_t *status = json_pack("{s:i,s:i,s:i,s:s}", "cluster", 7, "node", id, "leader", 1,
                                   "version", drax_version());
        if (id > 3 - count)
            assert_int_equal(json_object_update(status, changes), 0);
        json_array_append_new(members, json_pack("{s:i,s:s,s:i,s:o}", "id", id, "role", "voter",
                                                 "answered_ms", 9000, "status", status));
    }
    json_decref(changes);
    return json_pack("{s:O,s:o}", "status", json_at(json_array_get(members, 0), "status"),
                     "members", members);
}

static void the_verdict_and_the_findings_agree(void **state) {
    (void) state;
    static const struct {
        const char *fields, *word;
        int count;
        verdict_kind_t kind;
        int spare, findings;
    } rows[] = {
        {"{}", "healthy", 0, VERDICT_HEALTHY, 1, 0},
        {"{\"leader\": null}", "leaderless", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"leader\": null}", "leaderless", 3, VERDICT_NO_LEADER, -2, 1},
        {"{\"availability\": \"left_behind\"}", "left_behind", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"availability\": \"starting\"}", "starting", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"availability\": \"stalled\"}", "stalled", 3, VERDICT_DEGRADED, -2, 3},
        {"{\"leader\": null, \"vitals\": {\"etcd\": {\"running\": false}}}", "leaderless", 3,
         VERDICT_NO_LEADER, -2, 4},
        {"{\"standing\": \"paused\"}", "paused", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"standing\": \"leaving\"}", "leaving", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"no_space\": true}", "healthy", 1, VERDICT_HEALTHY, 0, 1},
        {"{\"no_space\": true}", "healthy", 2, VERDICT_NO_SPACE, -1, 2},
        {"{\"vitals\": {\"etcd\": {\"running\": false}}}", "etcd_down", 1, VERDICT_DEGRADED, 0, 1},
        {"{\"vitals\": {\"time_ms\": 9000, \"etcd\": {\"cert_expiry_s\": 9}}}",
         "certificate_expired", 3, VERDICT_DEGRADED, -2, 3},
        {"{\"vitals\": {\"time_ms\": 9000, \"etcd\": {\"cert_expiry_s\": 10}}}", "healthy", 3,
         VERDICT_HEALTHY, 1, 3},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        json_t *report = report_of_three(rows[i].count, rows[i].fields);
        checkup_t checkup = {0};
        assert_string_equal(verdict_of_member(doctor_member(report, 2)).word, rows[i].word);
        assert_int_equal(verdict_of_cluster(report).kind, rows[i].kind);
        assert_int_equal(verdict_of_cluster(report).spare, rows[i].spare);
        assert_int_equal(count_at(&checkup, report, 0), -1);
        assert_int_equal(count_at(&checkup, report, DOCTOR_PAUSE_MS), rows[i].findings);
        checkup_reset(&checkup);
        json_decref(report);
    }
}

/* Member 1 reports no time. So member 2 differs from half of the other clocks: from that of
 * member 3, but not from this machine's. */
static void a_clock_is_wrong_only_against_a_majority(void **state) {
    (void) state;
    json_t *report = report_of_three(2, "{\"vitals\": {\"time_ms\": 9000}}");
    json_object_set_new(json_object_get(doctor_member(report, 2), "status"), "vitals",
                        json_pack("{s:i}", "time_ms", 3600000));
    checkup_t checkup = {0};
    assert_int_equal(count_at(&checkup, report, 0), -1);
    assert_int_equal(count_at(&checkup, report, DOCTOR_PAUSE_MS), 1);
    checkup_reset(&checkup);
    json_decref(report);
}

/* A report of a fleet that wants three voters. Each letter is a member: v is a voter, l is a
 * learner, and a capital does not respond. The first one leads. */
static json_t *fleet_new(const char *letters) {
    json_t *members = json_array();
    for (int id = 1; letters[id - 1]; id++) {
        char letter = letters[id - 1];
        json_t *member =
            json_pack("{s:i,s:s}", "id", id, "role", strchr("vV", letter) ? "voter" : "learner");
        if (strchr("vl", letter))
            json_object_set_new(member, "status",
                                json_pack("{s:i,s:i,s:i,s:s,s:s}", "node", id, "leader", 1,
                                          "voters", 3, "role", id == 1 ? "leader" : "follower",
                                          "version", drax_version()));
        json_array_append_new(members, member);
    }
    return json_pack("{s:O,s:o}", "status", json_at(json_array_get(members, 0), "status"),
                     "members", members);
}

/* Checks doctor's whole texts, each followed by a newline. Takes ownership of both reports. */
static void advice_check(json_t *before, json_t *report, const char *expected) {
    doctor_t doctor = {.before = before, .report = report, .findings = json_array()};
    char texts[1024] = "";
    doctor_judge(&doctor);
    for (size_t i = 0, size = 0; i < json_array_size(doctor.findings); i++) {
        size += (size_t) snprintf(texts + size, sizeof texts - size, "%s\n",
                                  json_text_at(json_array_get(doctor.findings, i), "text"));
        assert_true(size < sizeof texts);
    }
    assert_string_equal(texts, expected);
    json_decref(doctor.findings);
    json_decref(before);
    json_decref(report);
}

#define DOWN                                                                                       \
    "the node does not respond. Start it, and open its client and raft ports. If it is "           \
    "permanently lost, start another instance. The leader removes the lost member automatically\n"
#define TOO_FEW                                                                                    \
    "only 2 of the 3 wanted voters respond. Start more instances, or bring back the ones that "    \
    "are down. A learner becomes a voter when it has caught up\n"

static void a_fleet_that_lacks_voters_is_advised_no_removal(void **state) {
    (void) state;
    advice_check(fleet_new("vvvll"), fleet_new("vvvll"), "");
    advice_check(fleet_new("vvV"), fleet_new("vvV"), DOWN TOO_FEW);
    advice_check(fleet_new("vvl"), fleet_new("vvl"), TOO_FEW);
    advice_check(fleet_new("vvvL"), fleet_new("vvvL"), DOWN);
}

static void the_steps_of_a_replacement_are_no_finding(void **state) {
    (void) state;
    advice_check(fleet_new("vvvl"), fleet_new("vvl"), "");
    advice_check(fleet_new("vvl"), fleet_new("vvv"), "");
    advice_check(fleet_new("vvvv"), fleet_new("vvvv"), "");
}

static void the_greatest_setting_counts(void **state) {
    (void) state;
    json_t *report = fleet_new("vvvl");
    json_object_set_new(json_object_get(doctor_member(report, 3), "status"), "voters",
                        json_integer(5));
    assert_int_equal(verdict_of_cluster(report).wanted, 5);
    json_decref(report);
}

/* A former voter still has its old measurement. */
static void a_spare_is_not_proposed_as_the_leader(void **state) {
    (void) state;
    json_t *report = fleet_new("vvvl");
    status_set(report, "vitals", json_pack("{s:i}", "quorum_rtt_ms", 100));
    json_object_set_new(json_object_get(doctor_member(report, 3), "status"), "vitals",
                        json_pack("{s:i}", "quorum_rtt_ms", 1));
    advice_check(json_incref(report), report, "");
}

/* The node that was asked still lists a member that the others have removed. */
static void a_removed_member_is_not_taken_for_running(void **state) {
    (void) state;
    json_t *report = fleet_new("vvvL");
    json_t *other = json_object_get(doctor_member(report, 1), "status");
    json_object_set_new(other, "vitals", json_pack("{s:[]}", "unreached"));
    json_object_set_new(other, "members",
                        json_pack("[{s:i},{s:i},{s:i}]", "id", 1, "id", 2, "id", 3));
    advice_check(json_incref(report), report, DOWN);
}

/* Its peers still count as connected to it. */
static void a_member_that_has_just_died_is_not_taken_for_running(void **state) {
    (void) state;
    json_t *report = fleet_new("vvvL");
    status_set(report, "vitals", json_pack("{s:[]}", "unreached"));
    status_set(report, "members", json_pack("[{s:i}]", "id", 4));
    advice_check(fleet_new("vvvl"), report, DOWN);
}

/* Whether a rescue is advised, with these words. */
static bool rescue_says(json_t *report, const char *words) {
    doctor_t doctor = {.before = report, .report = report, .findings = json_array()};
    doctor_judge(&doctor);
    bool advised = false;
    for (size_t i = 0; i < json_array_size(doctor.findings); i++) {
        const json_t *finding = json_array_get(doctor.findings, i);
        if (json_text_is(finding, "finding", "rescue"))
            advised = strstr(json_text_at(finding, "text"), words) != nullptr;
    }
    json_decref(doctor.findings);
    return advised;
}

static void no_rescue_is_advised_beside_a_member_that_lacks_its_storage(void **state) {
    (void) state;
    json_t *report = fleet_new("vvVVV");
    json_t *other = json_object_get(doctor_member(report, 1), "status");
    status_set(report, "leader", json_null());
    json_object_set_new(other, "leader", json_null());
    assert_true(rescue_says(report, ""));
    json_object_set_new(other, "node", json_integer(0));
    assert_false(rescue_says(report, ""));
    json_decref(report);
}

static void a_fleet_is_saved_before_anything_is_stopped(void **state) {
    (void) state;
    json_t *report = fleet_new("vVV");
    status_set(report, "leader", json_null());
    assert_true(rescue_says(report, "Do not stop or delete it yet"));
    status_set(report, "voters", json_integer(0));
    assert_true(rescue_says(report, "Stop all nodes"));
    json_decref(report);
}

static void each_state_of_a_learner_has_its_words(void **state) {
    (void) state;
    static const char *const rows[][2] = {{"{\"spare\": true}", "spare"},
                                          {"{\"waits_for\": \"log\"}", "catching up"},
                                          {"{\"waits_for\": \"snapshot\"}", "catching up"},
                                          {"{\"waits_for\": \"contact\"}", "out of contact"},
                                          {"{\"role\": \"learner\"}", "unknown"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        json_t *member = json_loads(rows[i][0], 0, NULL);
        const char *words = verdict_of_learner(member);
        assert_string_equal(words ? words : "unknown", rows[i][1]);
        json_decref(member);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(findings_are_those_of_the_latest_report),
        cmocka_unit_test(a_node_without_a_cluster_has_no_result),
        cmocka_unit_test(a_members_findings_name_no_user_path_or_command),
        cmocka_unit_test(backups_name_no_host_file_or_key),
        cmocka_unit_test(quorum_loss_comes_without_the_rescue_commands),
        cmocka_unit_test(half_of_the_voters_are_no_quorum),
        cmocka_unit_test(the_verdict_and_the_findings_agree),
        cmocka_unit_test(a_clock_is_wrong_only_against_a_majority),
        cmocka_unit_test(a_fleet_that_lacks_voters_is_advised_no_removal),
        cmocka_unit_test(the_steps_of_a_replacement_are_no_finding),
        cmocka_unit_test(the_greatest_setting_counts),
        cmocka_unit_test(a_spare_is_not_proposed_as_the_leader),
        cmocka_unit_test(a_removed_member_is_not_taken_for_running),
        cmocka_unit_test(a_member_that_has_just_died_is_not_taken_for_running),
        cmocka_unit_test(a_fleet_is_saved_before_anything_is_stopped),
        cmocka_unit_test(no_rescue_is_advised_beside_a_member_that_lacks_its_storage),
        cmocka_unit_test(each_state_of_a_learner_has_its_words),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
