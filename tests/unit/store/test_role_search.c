/* test_role_search.c: the work of the search through a user's roles, in comparisons of keys. What
 * the search finds is tested in test_state_roles.c. */
#include "store/kv/kv.h"

static size_t comparisons;

/* A copy of the module that counts. It takes precedence over the one in the library. */
#define kv_key_compare(...) (comparisons++, kv_key_compare(__VA_ARGS__))
#include "store/state/access/roles.c" /* NOLINT(bugprone-suspicious-include) */
#include "tests/support/test.h"

#define GRANTS ((size_t) LIMIT_USER_ROLES * LIMIT_ROLE_GRANTS)
/* To find a role by its name, or a grant in a role, and to look at that grant. */
#define BISECTION_COMPARISONS ((size_t) 16)

typedef struct fixture {
    roles_t roles;
    principal_t user;
    uint8_t names[LIMIT_USER_ROLES];
    uint8_t bounds[GRANTS + 1][4];
} fixture_t;

static slice_t bound(const fixture_t *self, size_t number) {
    return (slice_t){self->bounds[number], sizeof *self->bounds};
}

static void role_add(fixture_t *self, size_t number) {
    const slice_t name = {&self->names[number], 1};
    buffer_t grants = {0};
    record_key_t key;
    self->names[number] = (uint8_t) ('0' + number);
    for (size_t i = number * LIMIT_ROLE_GRANTS; i < (number + 1) * LIMIT_ROLE_GRANTS; i++) {
        range_grant_t grant = {.start = bound(self, i), .end = bound(self, i + 1), .read = true};
        range_grant_write(&grant, &grants);
    }
    record_key_role(&key, name);
    assert_int_equal(roles_add(&self->roles, record_key(&key), slice_of_buffer(&grants)), 0);
    assert_true(principal_role_add(&self->user, name));
    buffer_free(&grants);
}

/* A user with as many roles and grants as it may have. Each grant ends where the next begins. */
static int setup(void **state) {
    fixture_t *self = *state = calloc(1, sizeof *self);
    if (!self)
        return -1;
    for (uint32_t i = 0; i <= GRANTS; i++)
        be32_write(self->bounds[i], i);
    for (size_t i = 0; i < LIMIT_USER_ROLES; i++)
        role_add(self, i);
    return 0;
}

static int teardown(void **state) {
    fixture_t *self = *state;
    roles_free(&self->roles);
    free(self);
    return 0;
}

static void a_key_takes_one_bisection_for_each_role(void **state) {
    fixture_t *self = *state;
    const reach_t last = {.kind = REACH_KEY, .key = bound(self, GRANTS - 1)};
    comparisons = 0;
    assert_true(roles_allow(&self->roles, &self->user, &last, false));
    assert_in_range(comparisons, LIMIT_USER_ROLES, 2 * BISECTION_COMPARISONS * LIMIT_USER_ROLES);
}

static void a_run_within_one_role_does_not_ask_the_other_roles(void **state) {
    fixture_t *self = *state;
    const reach_t all = {REACH_RANGE, bound(self, 0), bound(self, GRANTS)};
    comparisons = 0;
    assert_true(roles_allow(&self->roles, &self->user, &all, false));
    assert_in_range(comparisons, GRANTS, BISECTION_COMPARISONS * GRANTS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_key_takes_one_bisection_for_each_role),
        cmocka_unit_test(a_run_within_one_role_does_not_ask_the_other_roles),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
