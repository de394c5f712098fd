/* test_etcd_hasher.c: the queue of passwords that other threads hash or check. */
#include <poll.h>
#include <stdio.h>

#include "actors/etcd/services/auth/hasher.h"
#include "tests/support/test.h"

#define FLOOD (2 * (size_t) HASHER_QUEUE_MAX)
#define WAIT_MS 60000

typedef struct job {
    hashing_t *hashing;
    bool reported;
    hashing_outcome_t outcome;
    char hash[BCRYPT_HASH_BYTES];
} job_t;

static void hashed(void *hint, hashing_outcome_t outcome, const char *hash) {
    job_t *job = hint;
    assert_true(!job->hashing && !job->reported);
    job->reported = true;
    job->outcome = outcome;
    snprintf(job->hash, sizeof job->hash, "%s", hash);
}

static void job_add(hasher_t *hasher, job_t *job, hashing_spec_t spec) {
    *job = (job_t){0};
    spec.hashed = hashed;
    spec.hint = job;
    assert_true(hasher_add(hasher, &spec, &job->hashing));
}

static hashing_outcome_t job_wait(hasher_t *hasher, const job_t *job) {
    while (!job->reported) {
        struct pollfd ended = {.fd = hasher_fd(hasher), .events = POLLIN};
        assert_int_equal(poll(&ended, 1, WAIT_MS), 1);
        hasher_report(hasher);
    }
    return job->outcome;
}

static void a_hash_matches_only_its_password(void **state) {
    hasher_t *hasher = hasher_new();
    job_t made, right, wrong, none;
    (void) state;
    job_add(hasher, &made, (hashing_spec_t){.password = "secret"});
    assert_int_equal(job_wait(hasher, &made), HASHING_DONE);
    job_add(hasher, &right, (hashing_spec_t){.password = "secret", .hash = made.hash});
    job_add(hasher, &wrong, (hashing_spec_t){.password = "secre", .hash = made.hash});
    job_add(hasher, &none, (hashing_spec_t){.password = "", .hash = ""});
    assert_int_equal(job_wait(hasher, &right), HASHING_DONE);
    assert_int_equal(job_wait(hasher, &wrong), HASHING_FAILED);
    assert_int_equal(job_wait(hasher, &none), HASHING_FAILED);
    assert_int_equal(poll(&(struct pollfd){.fd = hasher_fd(hasher), .events = POLLIN}, 1, 0), 0);
    hasher_destroy(&hasher);
}

/* The flood comes from one address: on one connection, and then on many. */
static void a_flood_fills_the_queue_but_others_overtake_it(void **state) {
    static job_t flood[FLOOD];
    (void) state;
    for (uint64_t spread = 0; spread < 2; spread++) {
        hasher_t *hasher = hasher_new();
        job_t other;
        size_t refused = 0, waiting = 0;
        for (size_t i = 0; i < FLOOD; i++)
            job_add(
                hasher, &flood[i],
                (hashing_spec_t){.password = "guess", .hash = "", .connection = 1 + spread * i});
        job_add(hasher, &other, (hashing_spec_t){.password = "secret", .address = spread});
        assert_int_equal(job_wait(hasher, &other), HASHING_DONE);
        for (size_t i = 0; i < FLOOD; i++) {
            refused += flood[i].reported && flood[i].outcome == HASHING_REFUSED;
            waiting += !flood[i].reported;
            hasher_cancel(hasher, &flood[i].hashing);
        }
        assert_true(refused > HASHER_QUEUE_MAX / 2 && waiting > HASHER_QUEUE_MAX / 2);
        hasher_destroy(&hasher);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hash_matches_only_its_password),
        cmocka_unit_test(a_flood_fills_the_queue_but_others_overtake_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
