/* The findings in the web UI: when they are computed, and what they leave out. */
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
    const json_t *result = checkup_update(checkup, report, &no_backups, now_ms, NOW_S);
    return result ? (int) json_array_size(json_at(result, "findings")) : -1;
}

/* `texts` ends with NULL. Takes ownership of `report`. */
static void texts_check(json_t *report, const backups_t *backups, const char *const *texts) {
    checkup_t checkup = {0};
    assert_null(checkup_update(&checkup, report, backups, 0, NOW_S));
    const json_t *findings =
        json_at(checkup_update(&checkup, report, backups, DOCTOR_PAUSE_MS, NOW_S), "findings");
    size_t count = 0;
    for (; texts[count]; count++)
        assert_string_equal(json_text_at(json_array_get(findings, count), "text"), texts[count]);
    assert_int_equal(json_array_size(findings), count);
    checkup_reset(&checkup);
    json_decref(report);
}

static void findings_are_kept_for_30_s_and_dropped_when_old(void **state) {
    (void) state;
    checkup_t checkup = {0};
    json_t *report = report_new();
    assert_int_equal(count_at(&checkup, report, 0), -1);
    assert_int_equal(count_at(&checkup, report, 1499), -1);
    assert_int_equal(count_at(&checkup, report, 1500), 0);
    status_set(report, "vitals", json_pack("{s:{s:b}}", "etcd", "running", false));
    for (uint64_t now_ms = 1500; now_ms < 33000; now_ms += 100)
        assert_int_equal(count_at(&checkup, report, now_ms), 0);
    assert_int_equal(count_at(&checkup, report, 33000), 1);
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

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(findings_are_kept_for_30_s_and_dropped_when_old),
        cmocka_unit_test(a_node_without_a_cluster_has_no_result),
        cmocka_unit_test(a_members_findings_name_no_user_path_or_command),
        cmocka_unit_test(backups_name_no_host_file_or_key),
        cmocka_unit_test(quorum_loss_comes_without_the_rescue_commands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
