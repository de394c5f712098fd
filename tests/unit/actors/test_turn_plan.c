/* test_turn_plan.c: tries every interleaving of the threads that call plan.h as scheduler.c does.
 *
 * Two threads of the host and two callers meet a few events of any kind: an edge of a descriptor, a
 * call, a message between actors, a deadline, the limit of turns, a disk that becomes slow. No
 * actor may run on two threads. Whenever all threads rest, or hang in storage's sync, no other
 * actor may have news that it has not seen, or a deadline that the timer does not cover.
 */
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "actors/life/host/plan.h"

#include "tests/support/test.h"

enum { OWN_THREADS = 2, THREADS = 4, EVENTS = 5, LAST_MS = 3, SEEN_SLOTS = 1 << 23 };
/* The bits of `edges` after those of the actors. */
enum { BELL = 1 << HOSTED_COUNT, TIMER = BELL << 1 };

typedef enum : uint8_t { RESTS, WOKEN, IN_TURN, IN_SYNC } place_t;

typedef struct thread {
    place_t place;
    uint8_t accepted, actor, edges;
    bool rings;    /* before anything else, because the bell is rung without the lock */
    bool has_sent; /* in this turn, since it last covered */
} thread_t;

typedef struct world {
    plan_t plan;
    thread_t threads[THREADS];
    uint8_t edges, events, now_ms, timer_ms;
    bool news[HOSTED_COUNT], mail[HOSTED_COUNT];
    uint8_t deadlines_ms[HOSTED_COUNT]; /* 0: none */
} world_t;

static uint64_t *seen;
static size_t states, hangs;

static void explore(const world_t *world);

static void cover_follow(world_t *self, thread_t *thread, cover_t cover) {
    thread->rings = cover.rings;
    if (!cover.timer_ms)
        return;
    self->timer_ms = (uint8_t) cover.timer_ms;
    self->edges &= (uint8_t) ~TIMER; /* as timerfd_settime does */
}

static void mail_note(world_t *self) {
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (!self->plan.taken[i] && self->mail[i])
            plan_wake(&self->plan, i);
}

static void choose_after(world_t self, size_t index, unsigned count) {
    thread_t *thread = &self.threads[index];
    mail_note(&self);
    const choice_t choice = plan_choose(&self.plan, thread->accepted, count, self.now_ms);
    const uint8_t accepted = thread->accepted;
    memset(thread, 0, sizeof *thread);
    cover_follow(&self, thread, choice.cover);
    if (choice.actor != HOSTED_COUNT) {
        for (size_t i = 0; i < THREADS; i++)
            assert_false(self.threads[i].place >= IN_TURN && self.threads[i].actor == choice.actor);
        assert_true(choice.actor != HOSTED_STORAGE || accepted >= RISK_SYNC);
        thread->place = IN_TURN;
        thread->accepted = accepted;
        thread->actor = (uint8_t) choice.actor;
        self.news[choice.actor] = self.mail[choice.actor] = false;
        self.deadlines_ms[choice.actor] = 0;
    }
    explore(&self);
}

static void choose(world_t self, size_t index) {
    choose_after(self, index, 0);
    if (self.events-- > 0)
        choose_after(self, index, PLAN_TURNS);
}

static void turn_end(world_t self, size_t index, uint8_t deadline_ms, risk_t storage_risk) {
    const size_t actor = self.threads[index].actor;
    self.deadlines_ms[actor] = deadline_ms;
    plan_done(&self.plan, actor,
              (next_turn_t){deadline_ms ? deadline_ms : PLAN_NEVER,
                            actor == HOSTED_STORAGE ? storage_risk : RISK_NONE});
    choose(self, index);
}

static void turn_go_on(const world_t *world, size_t index) {
    const thread_t *thread = &world->threads[index];
    turn_end(*world, index, 0, RISK_SYNC);
    if (thread->actor == HOSTED_STORAGE && thread->place == IN_TURN) {
        world_t next = *world;
        next.threads[index].place = IN_SYNC;
        next.threads[index].has_sent = false;
        if (thread->has_sent) { /* scheduler_cover, which storage calls before it writes */
            mail_note(&next);
            cover_follow(&next, &next.threads[index], plan_cover(&next.plan, next.now_ms));
        }
        explore(&next);
    }
    if (!world->events)
        return;
    world_t spent = *world;
    spent.events--;
    for (unsigned at_ms = world->now_ms; at_ms <= LAST_MS; at_ms++)
        turn_end(spent, index, (uint8_t) at_ms, RISK_SYNC);
    if (thread->actor == HOSTED_STORAGE)
        turn_end(spent, index, 0, RISK_ANY);
    for (size_t to = 0; thread->place == IN_TURN && to < HOSTED_COUNT; to++) {
        world_t next = spent;
        next.mail[to] = next.threads[index].has_sent = true;
        if (to != thread->actor)
            explore(&next);
    }
}

/* Returns whether the thread must go on, because it neither rests nor may hang. */
static bool thread_go_on(const world_t *world, size_t index) {
    world_t next = *world;
    thread_t *thread = &next.threads[index];
    if (thread->rings) {
        thread->rings = false;
        next.edges |= BELL;
        explore(&next);
    } else if (thread->place >= IN_TURN) {
        turn_go_on(world, index);
        return thread->place == IN_TURN;
    } else if (thread->place == WOKEN) {
        for (size_t i = 0; i < HOSTED_COUNT; i++)
            if (thread->edges & 1 << i)
                plan_wake(&next.plan, i);
        choose(next, index);
    } else if (index < OWN_THREADS && next.edges) {
        *thread = (thread_t){.place = WOKEN, .accepted = RISK_ANY, .edges = next.edges};
        next.edges = 0;
        explore(&next);
    } else {
        return false;
    }
    return true;
}

static void event_try(world_t spent) {
    for (size_t i = 0; i < HOSTED_COUNT; i++) {
        world_t next = spent;
        next.news[i] = true;
        next.edges |= (uint8_t) (1 << i);
        explore(&next);
    }
    size_t idle = OWN_THREADS;
    while (idle < THREADS && (spent.threads[idle].place != RESTS || spent.threads[idle].rings))
        idle++;
    for (uint8_t accepted = RISK_NO_TURN; idle < THREADS && accepted <= RISK_SYNC; accepted++) {
        world_t next = spent;
        next.news[HOSTED_GATEWAY] = true;
        next.threads[idle].accepted = accepted;
        plan_wake(&next.plan, HOSTED_GATEWAY);
        choose(next, idle);
    }
}

static void rest_check(const world_t *self) {
    hangs += self->plan.taken[HOSTED_STORAGE];
    for (size_t i = 0; i < HOSTED_COUNT; i++) {
        if (self->plan.taken[i])
            continue;
        assert_false(self->news[i] || self->mail[i]);
        if (self->deadlines_ms[i])
            assert_true(self->timer_ms && self->timer_ms <= self->deadlines_ms[i]);
    }
}

static bool is_new(const world_t *self) {
    uint8_t plan[3 * HOSTED_COUNT + 2] = {(uint8_t) self->plan.first,
                                          (uint8_t) self->plan.timer_ms};
    for (size_t i = 0; i < HOSTED_COUNT; i++) {
        plan[2 + 3 * i] = (uint8_t) self->plan.turns[i].due_ms;
        plan[3 + 3 * i] = (uint8_t) self->plan.turns[i].risk;
        plan[4 + 3 * i] = self->plan.taken[i];
    }
    uint8_t bytes[sizeof plan + offsetof(world_t, deadlines_ms) + HOSTED_COUNT -
                  offsetof(world_t, threads)];
    memcpy(bytes, plan, sizeof plan);
    memcpy(bytes + sizeof plan, (const uint8_t *) self + offsetof(world_t, threads),
           sizeof bytes - sizeof plan);
    const uint64_t hash = XXH3_64bits(bytes, sizeof bytes) | 1;
    size_t at = hash / 2 % SEEN_SLOTS;
    while (seen[at] && seen[at] != hash)
        at = (at + 1) % SEEN_SLOTS;
    if (seen[at])
        return false;
    seen[at] = hash;
    assert_true(++states < SEEN_SLOTS - SEEN_SLOTS / 4);
    return true;
}

static void explore(const world_t *world) {
    if (!is_new(world))
        return;
    bool moves = false;
    for (size_t i = 0; i < THREADS; i++)
        moves |= thread_go_on(world, i);
    if (!moves)
        rest_check(world);
    world_t next = *world;
    if (next.events-- > 0)
        event_try(next);
    next = *world;
    if (next.now_ms++ == LAST_MS)
        return;
    if (next.timer_ms == next.now_ms) {
        next.timer_ms = 0;
        next.edges |= TIMER;
    }
    explore(&next);
}

static void no_wake_up_is_lost_and_no_actor_runs_twice(void **) {
    world_t start = {.plan = plan_new(), .events = EVENTS, .now_ms = 1};
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        start.plan.turns[i] =
            (next_turn_t){PLAN_NEVER, i == HOSTED_STORAGE ? RISK_SYNC : RISK_NONE};
    seen = calloc(SEEN_SLOTS, sizeof *seen);
    assert_non_null(seen);
    explore(&start);
    free(seen);
    print_message("%zu states, of which %zu rest beside a sync that hangs\n", states, hangs);
    assert_true(hangs > 0);
}

static void actors_that_are_always_due_take_turns(void **) {
    plan_t plan = plan_new();
    for (size_t i = 0; i < PLAN_TURNS; i++) {
        const size_t actor = plan_choose(&plan, RISK_ANY, 0, 1).actor;
        assert_int_equal(actor, i % HOSTED_COUNT);
        plan_done(&plan, actor, (next_turn_t){0, RISK_NONE});
    }
}

int main() {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_wake_up_is_lost_and_no_actor_runs_twice),
        cmocka_unit_test(actors_that_are_always_due_take_turns),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
