/* test_plan.c: the invariants of plan.h hold for every combination of facts. */
#include "store/home/plan.h"
#include "tests/support/test.h"

#define FLAGS 7U
#define OWN_KINDS (HOME_FOREIGN + 1U)
#define COMBINATIONS ((unsigned) (HOME_KIND_END * OWN_KINDS * SECRET_FILE_END) << FLAGS)

static unsigned digit_take(unsigned *number, unsigned base) {
    unsigned digit = *number % base;
    *number /= base;
    return digit;
}

static start_facts_t facts_of(unsigned number) {
    start_facts_t facts = {0};
    bool *const flags[FLAGS] = {&facts.home.keyed,      &facts.has_peers, &facts.as_etcd,
                                &facts.own_secret,      &facts.existing,  &facts.tls,
                                &facts.peer_ports_wider};
    for (size_t i = 0; i < FLAGS; i++)
        *flags[i] = digit_take(&number, 2);
    facts.home.kind = (home_kind_t) digit_take(&number, HOME_KIND_END);
    facts.home.own = (home_kind_t) digit_take(&number, OWN_KINDS);
    facts.secret = (secret_file_t) digit_take(&number, SECRET_FILE_END);
    return facts;
}

/* `rule` returns whether it has applied. */
static void always(bool (*rule)(const start_facts_t *, start_plan_t)) {
    unsigned applied = 0;
    for (unsigned number = 0; number < COMBINATIONS; number++) {
        const start_facts_t facts = facts_of(number);
        applied += rule(&facts, start_plan(&facts));
    }
    assert_true(applied > 0);
}

static bool secret_rule(const start_facts_t *facts, start_plan_t plan) {
    const home_kind_t kind = facts->home.own;
    if (!facts->home.keyed || kind == HOME_EMPTY || kind == HOME_REMAINS)
        return false;
    assert_int_not_equal(plan.secret, SECRET_UNUSED);
    assert_int_not_equal(plan.keyed, KEYED_CLEAR);
    assert_true(plan.secret != SECRET_CREATE || kind == HOME_RESTORED);
    return true;
}

static void a_secured_cluster_keeps_its_secret(void **state) {
    (void) state;
    always(secret_rule);
}

static bool ports_rule(const start_facts_t *facts, start_plan_t plan) {
    bool open = plan.ports == PORTS_OPEN || plan.ports == PORTS_OPEN_TO_ALL ||
                plan.ports == PORTS_OPEN_IF_FREE;
    bool guarded = facts->tls || facts->peer_ports_wider || !facts->has_peers;
    if (!facts->as_etcd || !open || !guarded)
        return false;
    assert_int_not_equal(facts->secret, SECRET_FILE_NOT_GIVEN);
    assert_true(plan.keyed == KEYED_SET || (plan.keyed == KEYED_KEEP && facts->home.keyed));
    return true;
}

static void peer_ports_admit_nobody_whom_etcd_keeps_out(void **state) {
    (void) state;
    always(ports_rule);
}

static bool directory_rule(const start_facts_t *facts, start_plan_t plan) {
    char detail[LIMIT_LOG_LINE_BYTES] = "";
    int rc = home_survey_check(&facts->home, detail, sizeof detail);
    assert_int_equal(plan.directory == DIRECTORY_USE, rc == 0);
    assert_int_equal(plan.directory == DIRECTORY_USE, detail[0] == '\0');
    assert_true(plan.directory != DIRECTORY_TAKE_OVER || facts->as_etcd);
    return rc != 0;
}

static void a_refused_directory_has_a_reason(void **state) {
    (void) state;
    always(directory_rule);
}

static void only_a_join_replaces_the_data_that_a_note_lacks(void **state) {
    (void) state;
    for (unsigned bits = 0; bits < 8; bits++) {
        const start_facts_t facts = {.home = {.may_nest = true, .kind = HOME_ONLY_NOTE},
                                     .as_etcd = bits & 1,
                                     .has_peers = bits & 2,
                                     .existing = bits & 4};
        assert_int_equal(start_plan(&facts).directory,
                         bits == 7 ? DIRECTORY_NEST : DIRECTORY_REFUSE);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_secured_cluster_keeps_its_secret),
        cmocka_unit_test(peer_ports_admit_nobody_whom_etcd_keeps_out),
        cmocka_unit_test(a_refused_directory_has_a_reason),
        cmocka_unit_test(only_a_join_replaces_the_data_that_a_note_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
