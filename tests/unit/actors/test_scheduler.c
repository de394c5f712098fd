/* test_scheduler.c: real threads pass calls through three toy actors that have no deadlines, so a
 * lost wake-up stops the test. The thread sanitizer sees an actor that runs on two threads. */
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "actors/life/host/scheduler.h"
#include "tests/support/test.h"

enum { CALLERS = 4, CALLS = 5000, PATIENCE_S = 30 };

/* Each stage holds a bit for every caller whose call waits there. */
typedef struct {
    scheduler_t *scheduler;
    atomic_uint requests, at_raft, at_storage, results, statuses;
    int peer_fd; /* a way to raft that passes the kernel */
    atomic_uint from_peer;
    unsigned turns[HOSTED_COUNT]; /* not atomic, for the sanitizer */
    sem_t answered[CALLERS], disk, hanging;
    atomic_bool hangs, ends;
} toys_t;

typedef struct {
    toys_t *toys;
    unsigned index, done;
} caller_t;

static bool awaited(sem_t *semaphore) {
    struct timespec until;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += PATIENCE_S;
    return sem_timedwait(semaphore, &until) == 0;
}

static next_turn_t toy_turn(void *hint, size_t actor, bool looks) {
    toys_t *self = hint;
    self->turns[actor]++;
    if (actor == HOSTED_GATEWAY) {
        self->at_raft |= atomic_exchange(&self->requests, 0);
        const unsigned results =
            atomic_exchange(&self->results, 0) | atomic_exchange(&self->statuses, 0);
        for (unsigned i = 0; i < CALLERS; i++)
            if (results & 1U << i)
                sem_post(&self->answered[i]);
    } else if (actor == HOSTED_RAFT) {
        self->at_storage |= atomic_exchange(&self->at_raft, 0);
        if (looks)
            self->results |= atomic_exchange(&self->from_peer, 0);
    } else {
        const unsigned writes = atomic_exchange(&self->at_storage, 0);
        if (writes && atomic_exchange(&self->hangs, false)) {
            sem_post(&self->hanging);
            (void) awaited(&self->disk);
        }
        self->results |= writes;
    }
    const risk_t risk = actor == HOSTED_STORAGE ? RISK_SYNC : RISK_NONE;
    return (next_turn_t){PLAN_NEVER, self->ends ? RISK_ENDED : risk};
}

static bool toy_has_mail(void *hint, size_t actor) {
    const toys_t *self = hint;
    return actor == HOSTED_GATEWAY ? self->results
           : actor == HOSTED_RAFT  ? self->at_raft
                                   : self->at_storage;
}

static int setup(void **state) {
    static toys_t toys;
    toys = (toys_t){.peer_fd = eventfd(0, EFD_CLOEXEC)};
    for (size_t i = 0; i < CALLERS; i++)
        sem_init(&toys.answered[i], 0, 0);
    sem_init(&toys.disk, 0, 0);
    sem_init(&toys.hanging, 0, 0);
    *state = &toys;
    return scheduler_new(&toys.scheduler, &(scheduler_options_t){toy_turn, toy_has_mail, &toys}) ||
           scheduler_watch(toys.scheduler, HOSTED_RAFT, toys.peer_fd) ||
           !scheduler_start(toys.scheduler);
}

static int teardown(void **state) {
    toys_t *self = *state;
    self->ends = true;
    scheduler_wake_all(self->scheduler);
    scheduler_join(self->scheduler);
    scheduler_destroy(&self->scheduler);
    return close(self->peer_fd);
}

static void call_send(toys_t *self, unsigned index, risk_t accepted) {
    self->requests |= 1U << index;
    scheduler_call(self->scheduler, &accepted);
}

static void peer_send(toys_t *self, unsigned index) {
    self->from_peer |= 1U << index;
    (void) eventfd_write(self->peer_fd, 1);
}

static void *caller_main(void *hint) {
    caller_t *self = hint;
    for (; self->done < CALLS; self->done++) {
        const risk_t kind = (self->done / 7 + self->index) % 4;
        if (kind <= RISK_SYNC)
            call_send(self->toys, self->index, kind);
        else
            peer_send(self->toys, self->index);
        if (!awaited(&self->toys->answered[self->index]))
            break;
    }
    return nullptr;
}

/* With few callers, no other call can make up for a lost wake-up. */
static void every_call_is_answered(void **state) {
    for (unsigned count = 1; count <= CALLERS; count *= 2) {
        caller_t callers[CALLERS];
        pthread_t threads[CALLERS];
        for (unsigned i = 0; i < count; i++) {
            callers[i] = (caller_t){.toys = *state, .index = i};
            assert_int_equal(pthread_create(&threads[i], nullptr, caller_main, &callers[i]), 0);
        }
        for (unsigned i = 0; i < count; i++)
            assert_int_equal(pthread_join(threads[i], nullptr), 0);
        for (unsigned i = 0; i < count; i++)
            assert_int_equal(callers[i].done, CALLS);
    }
}

static void the_others_go_on_while_storage_hangs(void **state) {
    toys_t *self = *state;
    for (unsigned round = 0; round < 200; round++) {
        self->hangs = true;
        call_send(self, 0, RISK_NO_TURN);
        assert_true(awaited(&self->hanging));
        peer_send(self, 1);
        assert_true(awaited(&self->answered[1]));
        self->statuses |= 1U << 2;
        scheduler_call(self->scheduler, &(risk_t){round % 3});
        assert_true(awaited(&self->answered[2]));
        assert_int_not_equal(sem_trywait(&self->answered[0]), 0);
        sem_post(&self->disk);
        assert_true(awaited(&self->answered[0]));
    }
}

int main() {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(every_call_is_answered, setup, teardown),
        cmocka_unit_test_setup_teardown(the_others_go_on_while_storage_hangs, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
