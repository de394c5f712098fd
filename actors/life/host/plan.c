/* plan.c: see plan.h. */
#include "actors/life/host/plan.h"

#include <assert.h>

#include "broker/base/minmax.h"

plan_t plan_new() {
    plan_t self = {};
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        self.turns[i].risk = RISK_ANY;
    return self;
}

/* The thread that has an actor looks at it again in plan_choose. */
static uint64_t due_ms(const plan_t *self, size_t actor) {
    const next_turn_t *turn = &self->turns[actor];
    return self->taken[actor] || turn->risk == RISK_ENDED ? PLAN_NEVER : turn->due_ms;
}

void plan_wake(plan_t *self, size_t actor) {
    self->turns[actor].due_ms = 0;
}

cover_t plan_cover(plan_t *self, uint64_t now_ms) {
    uint64_t next_ms = PLAN_NEVER;
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        next_ms = MIN_OF(next_ms, due_ms(self, i));
    if (next_ms <= now_ms)
        return (cover_t){.rings = true};
    /* A timer that is too early stays, because one needless wake-up costs less than a system call
     * in every turn. */
    if (next_ms == PLAN_NEVER || (self->timer_ms > now_ms && self->timer_ms <= next_ms))
        return (cover_t){};
    self->timer_ms = next_ms;
    return (cover_t){.timer_ms = next_ms};
}

choice_t plan_choose(plan_t *self, risk_t accepted, unsigned count, uint64_t now_ms) {
    for (size_t i = 0; i < HOSTED_COUNT && count < PLAN_TURNS; i++) {
        const size_t actor = (self->first + i) % HOSTED_COUNT;
        next_turn_t *turn = &self->turns[actor];
        if (due_ms(self, actor) > now_ms || turn->risk > accepted)
            continue;
        self->taken[actor] = true;
        self->first = (actor + 1) % HOSTED_COUNT;
        turn->due_ms = PLAN_NEVER; /* so that plan_done sees a wake-up during the turn */
        return (choice_t){actor, turn->risk > RISK_NONE ? plan_cover(self, now_ms) : (cover_t){}};
    }
    return (choice_t){HOSTED_COUNT, plan_cover(self, now_ms)};
}

void plan_done(plan_t *self, size_t actor, next_turn_t next) {
    assert(self->taken[actor] && next.risk > RISK_NO_TURN);
    self->taken[actor] = false;
    self->turns[actor] = (next_turn_t){MIN_OF(self->turns[actor].due_ms, next.due_ms), next.risk};
}

bool plan_is_over(const plan_t *self) {
    for (size_t i = 0; i < HOSTED_COUNT; i++)
        if (self->turns[i].risk != RISK_ENDED)
            return false;
    return true;
}
