/* test_plan.c: the invariants of plan.h hold for every combination of facts. */
#include "store/home/plan.h"
#include "tests/support/test.h"

#define FLAGS 10U
#define OWN_KINDS (HOME_FOREIGN + 1U)
#define COMBINATIONS ((unsigned) (HOME_KIND_END * OWN_KINDS * SECRET_FILE_END) << FLAGS)

static unsigned digit_take(unsigned *number, unsigned base) {
    unsigned digit = *number % base;
    *number /= base;
    return digit;
}

static start_facts_t facts_of(unsigned number) {
    start_facts_t facts = {0};
    bool *const flags[FLAGS] = {&facts.home.keyed,       &facts.has_peers, &facts.as_etcd,
                                &facts.own_secret,       &facts.existing,  &facts.tls,
                                &facts.peer_ports_wider, &facts.open,      &facts.etcd_ca,
                                &facts.exposed};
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
    if (plan.keyed == KEYED_SET || (plan.keyed == KEYED_KEEP && facts->home.keyed))
        assert_int_equal(plan.access, ACCESS_SECURED);
    else
        assert_int_equal(plan.access, ACCESS_SECURING);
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

/* ---- access ---- */

/* A row has a set of values for each fact. */
enum { NO = 1, YES = 2, ANY = NO | YES };
enum { DRAXD = 1, DROP_IN = 2, OWN_SECRET = 4, BOTH = DRAXD | DROP_IN };
enum { NEW = 1, RESTORED = 2, PLAIN = 4, KEYED = 8, UNKEYED = NEW | RESTORED | PLAIN };

typedef struct access_case {
    unsigned mode, key, store, open, exposed, etcd_ca;
} access_case_t;

constexpr int NEEDS_KEY = -1; /* the step `secret` refuses the start, so `access` has no effect */

/* The rules of docs/reference/SECURITY.md. Each combination must be in exactly one row. */
static const struct {
    access_case_t when;
    int access;
} access_rows[] = {
    /* clang-format off */
    /* mode        key  store                   open exposed etcd_ca */
    {{BOTH,        YES, NEW | RESTORED | KEYED, ANY, ANY,    ANY}, ACCESS_SECURED},
    {{BOTH,        YES, PLAIN,                  NO,  ANY,    ANY}, ACCESS_SECURING},
    {{BOTH,        YES, PLAIN,                  YES, ANY,    ANY}, ACCESS_ANYBODY},
    {{BOTH,        NO,  KEYED,                  ANY, ANY,    ANY}, NEEDS_KEY},
    {{DRAXD,       NO,  UNKEYED,                NO,  NO,     NO},  ACCESS_ANYBODY},
    {{DRAXD,       NO,  UNKEYED,                NO,  NO,     YES}, ACCESS_REFUSE_CA},
    {{DRAXD,       NO,  UNKEYED,                NO,  YES,    ANY}, ACCESS_REFUSE_EXPOSED},
    {{DRAXD,       NO,  UNKEYED,                YES, ANY,    ANY}, ACCESS_ANYBODY},
    {{DROP_IN,     NO,  UNKEYED,                ANY, ANY,    ANY}, ACCESS_ANYBODY},
    {{OWN_SECRET,  YES, NEW | RESTORED | KEYED, ANY, ANY,    ANY}, ACCESS_SECURED},
    {{OWN_SECRET,  YES, PLAIN,                  ANY, ANY,    ANY}, ACCESS_ANYBODY},
    /* clang-format on */
};

static access_case_t access_case_of(unsigned number) {
    access_case_t self;
    self.mode = 1U << digit_take(&number, 3);
    self.store = 1U << digit_take(&number, 4);
    self.key = 1U << digit_take(&number, 2);
    self.open = 1U << digit_take(&number, 2);
    self.exposed = 1U << digit_take(&number, 2);
    self.etcd_ca = 1U << digit_take(&number, 2);
    return self;
}

static int access_expected(access_case_t one) {
    int found = 0, access = 0;
    for (size_t i = 0; i < sizeof access_rows / sizeof *access_rows; i++) {
        const access_case_t row = access_rows[i].when;
        if (row.mode & one.mode && row.key & one.key && row.store & one.store &&
            row.open & one.open && row.exposed & one.exposed && row.etcd_ca & one.etcd_ca) {
            found++;
            access = access_rows[i].access;
        }
    }
    assert_int_equal(found, 1);
    return access;
}

static start_plan_t access_plan(access_case_t one) {
    const home_kind_t kind = one.store == NEW        ? HOME_EMPTY
                             : one.store == RESTORED ? HOME_RESTORED
                                                     : HOME_MEMBER;
    return start_plan(
        &(start_facts_t){.home = {.kind = kind, .own = kind, .keyed = one.store == KEYED},
                         .secret = one.key == YES ? SECRET_FILE_PRESENT : SECRET_FILE_NOT_GIVEN,
                         .as_etcd = one.mode != DRAXD,
                         .own_secret = one.mode == OWN_SECRET,
                         .open = one.open == YES,
                         .exposed = one.exposed == YES,
                         .etcd_ca = one.etcd_ca == YES});
}

static void access_follows_the_table(void **state) {
    (void) state;
    for (unsigned number = 0; number < 3 * 4 * 2 * 2 * 2 * 2; number++) {
        const access_case_t one = access_case_of(number);
        if (one.mode == OWN_SECRET && one.key == NO)
            continue; /* the member's own secret is its `key` */
        const start_plan_t plan = access_plan(one);
        const int access = plan.secret == SECRET_REFUSE_NOT_GIVEN ? NEEDS_KEY : (int) plan.access;
        if (access != access_expected(one))
            fail_msg("mode %u, key %u, store %u, open %u, exposed %u, etcd_ca %u: access is %d",
                     one.mode, one.key, one.store, one.open, one.exposed, one.etcd_ca, access);
        if (one.mode == OWN_SECRET) /* so that "anybody" reaches nothing */
            assert_int_equal(plan.ports, PORTS_CLOSED);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_secured_cluster_keeps_its_secret),
        cmocka_unit_test(peer_ports_admit_nobody_whom_etcd_keeps_out),
        cmocka_unit_test(a_refused_directory_has_a_reason),
        cmocka_unit_test(only_a_join_replaces_the_data_that_a_note_lacks),
        cmocka_unit_test(access_follows_the_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
