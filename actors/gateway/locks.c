/* locks.c: requests that wait for a lock.
 *
 * A lock request goes into a block as any write. When the state tells that it waits, under a
 * number, it is kept here, without the deadline that other requests have, until storage tells what
 * became of that number. Two commands of the gateway's own go into blocks for those that wait:
 * cancel, when the time is up or lock_cancel came, and resume, which asks what became of them: now
 * and then, and when storage comes anew, as what it told may have been lost with an earlier life of
 * it.
 *
 * A resume also confirms a waiter to the state, which passes over those that have not been confirmed
 * for long. So it leaves out the requests whose connections are closed or silent.
 *
 * The answer to one that waits is what the state says of its number, or TIMEOUT: when there is no
 * leader for long, when its cancel, or a block with such a command, came to nothing for as long as
 * any write has, when the node stops, and when the state does not know the number any more.
 *
 * One whose connection has been gone for its ttl_ms is cancelled, unless its client has asked
 * again. That may have been at another node, so there is a roll call first. Gateways have no line
 * to each other, but a resume of a number that the state does not know changes nothing and is told
 * to them all. So waiter ^ ROLL_CALL asks who has that waiter, and waiter ^ ROLL_HERE answers.
 */
#include <stdlib.h>
#include <string.h>

#include "actors/gateway/locks.h"
#include "broker/base/array.h"
#include "broker/pack/unpack.h"

/* Any two patterns below 2^53 that take a number far from those of all waiters. */
#define ROLL_CALL UINT64_C(0x0b5c3a91d00000)
#define ROLL_HERE UINT64_C(0x16e2c947300000)

/* A connection is silent when it has missed so many heartbeats. */
#define SILENT_HEARTBEATS 4u

/* ---- commands ---- */

static void number_push(gateway_locks_t *self, wait_op_t op, uint64_t waiter) {
    numbers_t *numbers = &self->commands[op];
    if (numbers->count == LIMIT_GATEWAY_PENDING)
        return; /* those that still wait are asked about again */
    if (!ARRAY_RESERVE(numbers->items, numbers->capacity, numbers->count + 1))
        return;
    numbers->items[numbers->count++] = waiter;
}

/* Writes the next command with numbers of `op` to `out`. False: there are none left. */
static bool command_take(gateway_locks_t *self, wait_op_t op, buffer_t *out) {
    numbers_t *numbers = &self->commands[op];
    size_t count =
        numbers->count < GATEWAY_WAITS_COMMAND ? numbers->count : GATEWAY_WAITS_COMMAND;
    if (!count)
        return false;
    numbers->count -= count;
    buffer_reset(out);
    wait_begin(out, op, count);
    for (size_t i = 0; i < count; i++)
        wait_add(out, numbers->items[numbers->count + i]);
    return true;
}

bool gateway_locks_command(gateway_locks_t *self, buffer_t *out) {
    return !self->leaderless_ms &&
           (command_take(self, WAIT_CANCEL, out) || command_take(self, WAIT_RESUME, out));
}

/* ---- how they come ---- */

void gateway_lock_begin(gateway_locks_t *self, pending_t *pending, const request_t *request,
                        uint64_t now_ms) {
    lock_item_t spec = {
        .account = pending->account,
        .msgid = request->msgid,
        .token = pendings_token(self->pendings, pending),
        .arrived_ms = now_ms,
        .ttl_ms = request->ttl_ms,
        .heartbeat_ms = request->heartbeat_ms,
        .connection_id = pending->connection_id,
        .once = request->client.size != 0,
        .deadline_ms = request->has_wait ? gateway_wait_end(request, now_ms) : WAITS_NO_DEADLINE};
    /* Without an item: should it have to wait, it cannot. */
    pending->lock = waits_open(self->waits, &spec);
}

void gateway_lock_token_set(pending_t *pending, uint64_t token) {
    pending->lock->token = token;
}

void gateway_lock_end(gateway_locks_t *self, pending_t *pending) {
    waits_close(self->waits, &pending->lock);
}

/* Its time is over since its deadline, or now; whether it is known to wait already or not. */
static void item_cancel(gateway_locks_t *self, lock_item_t *item, uint64_t now_ms) {
    if (item->cancelled)
        return;
    item->cancelled = true;
    uint64_t since_ms = item->deadline_ms < now_ms ? item->deadline_ms : now_ms;
    waits_deadline_set(self->waits, item, since_ms + LIMIT_REQUEST_TIMEOUT_MS);
    if (item->waiter) /* else as soon as it waits */
        number_push(self, WAIT_CANCEL, item->waiter);
}

void gateway_lock_waits(gateway_locks_t *self, uint64_t token, uint64_t waiter) {
    pending_t *pending = pendings_find(self->pendings, token);
    lock_item_t *item = pending ? pending->lock : NULL;
    if (!item) {
        number_push(self, WAIT_CANCEL, waiter);
        gateway_fail(self->answers, token, RPC_TIMEOUT, "out of memory");
        return;
    }
    /* The result may be late, and the lock may have been granted at any time since the request. */
    uint64_t check_ms = item->arrived_ms + GATEWAY_WAITS_CHECK_MS;
    if (!waits_first(self->waits) || check_ms < self->check_ms)
        self->check_ms = check_ms;
    pendings_stage_set(self->pendings, pending, STAGE_LOCK_QUEUED);
    waits_waiter_set(self->waits, item, waiter);
    if (item->cancelled)
        number_push(self, WAIT_CANCEL, waiter);
}

void gateway_lock_orphans(gateway_locks_t *self, batch_t *results) {
    uint64_t waiter;
    slice_t once;
    while (batch_next(results, &waiter, &once) == 1) {
        item_t item;
        if (!waiter || unpack_item(&once, &item) != 0 || item.type != ITEM_BOOL || item.number)
            continue;
        if (!waits_of_waiter(self->waits, waiter))
            number_push(self, WAIT_CANCEL, waiter);
    }
}

/* ---- those that are gone ---- */

static bool item_overdue(const lock_item_t *item, uint64_t now_ms) {
    return item->gone_ms && now_ms - item->gone_ms >= item->ttl_ms;
}

static void roll_call_heard(gateway_locks_t *self, uint64_t waiter) {
    bool here = false;
    lock_item_t *item = waits_of_waiter(self->waits, waiter);
    for (; item; item = waits_of_waiter_next(item)) {
        here = here || !item->gone_ms;
        if (!item->missed_ms && item_overdue(item, self->node->now_ms))
            item->missed_ms = self->node->now_ms;
    }
    if (here)
        number_push(self, WAIT_RESUME, ROLL_HERE ^ waiter);
}

/* The place in the queue stays, and is the business of whoever answered. */
static void roll_here_heard(gateway_locks_t *self, uint64_t waiter) {
    lock_item_t *next;
    for (lock_item_t *item = waits_of_waiter(self->waits, waiter); item; item = next) {
        next = waits_of_waiter_next(item);
        if (item->gone_ms)
            gateway_fail(self->answers, item->token, RPC_TIMEOUT,
                         "the lock request is now waiting on another connection");
    }
}

static void item_look(gateway_locks_t *self, lock_item_t *item, uint64_t now_ms) {
    if (item->connection_id && !item->gone_ms &&
        !self->node->options.line_stands(item->connection_id))
        item->gone_ms = now_ms;
    if (!item->gone_ms || item->cancelled)
        return;
    bool missed = item->missed_ms && now_ms >= item->missed_ms + GATEWAY_WAITS_LOOK_MS / 2;
    if (item->once ? missed : item_overdue(item, now_ms))
        item_cancel(self, item, now_ms);
    else if (item->once)
        number_push(self, WAIT_RESUME, ROLL_CALL ^ item->waiter);
}

static void waiters_look(gateway_locks_t *self, uint64_t now_ms) {
    if (!self->node->options.line || self->leaderless_ms || now_ms < self->look_ms)
        return;
    self->look_ms = now_ms + GATEWAY_WAITS_LOOK_MS;
    for (lock_item_t *item = waits_first(self->waits); item; item = waits_next(item))
        item_look(self, item, now_ms);
}

/* ---- how they end ---- */

/* What the state says of a number goes to all requests that wait under it. */
static void waiter_answer(gateway_locks_t *self, uint64_t waiter, slice_t outcome) {
    lock_item_t *next;
    for (lock_item_t *item = waits_of_waiter(self->waits, waiter); item; item = next) {
        next = waits_of_waiter_next(item);
        if (outcome.size)
            gateway_answer(self->answers, item->token, outcome);
        else /* it was granted, or cancelled, and that was told while storage did not live */
            gateway_fail(self->answers, item->token, RPC_TIMEOUT,
                         "the lock request is no longer waiting");
    }
}

void gateway_settled(gateway_locks_t *self, const message_outcomes_t *settled) {
    batch_t batch;
    uint64_t waiter;
    slice_t outcome;
    if (!waits_first(self->waits) || batch_open(&batch, payload_slice(settled->payload)) != 0)
        return;
    while (batch_next(&batch, &waiter, &outcome) == 1) {
        waiter_answer(self, waiter, outcome);
        roll_call_heard(self, waiter ^ ROLL_CALL);
        roll_here_heard(self, waiter ^ ROLL_HERE);
    }
}

void gateway_lock_cancel(gateway_locks_t *self, const account_t *account, uint32_t msgid,
                         uint64_t now_ms) {
    lock_item_t *item = waits_of_request(self->waits, account, msgid);
    for (; item; item = waits_of_request_next(item))
        item_cancel(self, item, now_ms);
}

/* Answers all that wait without knowing what becomes of them. Those that nobody can ask for again
 * are not to have the lock. */
static void waiters_abandon(gateway_locks_t *self, const char *why) {
    lock_item_t *item;
    while ((item = waits_first(self->waits)) != NULL) {
        if (!item->once)
            number_push(self, WAIT_CANCEL, item->waiter);
        gateway_fail(self->answers, item->token, RPC_TIMEOUT, why);
    }
}

void gateway_locks_unheard(gateway_locks_t *self) {
    waiters_abandon(self, "this node is too far behind; the lock may still be granted");
}

bool gateway_locks_waiting(const gateway_locks_t *self) {
    return waits_first(self->waits) != NULL;
}

void gateway_locks_stop(gateway_locks_t *self) {
    waiters_abandon(self, "the node is stopping; the lock may still be granted");
}

/* ---- turns ---- */

static bool item_is_absent(const gateway_locks_t *self, const lock_item_t *item) {
    const gateway_options_t *options = &self->node->options;
    if (item->gone_ms)
        return true;
    return item->heartbeat_ms && item->connection_id && options->line_silence_ms &&
           options->line_silence_ms(item->connection_id) > SILENT_HEARTBEATS * item->heartbeat_ms;
}

/* Asks what became of all whose clients are there, and so confirms them. */
static void waiters_check(gateway_locks_t *self) {
    uint64_t last = 0;
    for (lock_item_t *item = waits_first(self->waits); item; item = waits_next(item)) {
        if (!item->cancelled && item_is_absent(self, item))
            continue;
        if (item->waiter != last)
            number_push(self, item->cancelled ? WAIT_CANCEL : WAIT_RESUME, item->waiter);
        if (item->waiter != last && item->cancelled)
            number_push(self, WAIT_RESUME, item->waiter);
        last = item->waiter;
    }
}

static void leader_watch(gateway_locks_t *self, uint64_t now_ms) {
    if (self->node->raft_known && self->node->raft.leader)
        self->leaderless_ms = 0;
    else if (!self->leaderless_ms)
        self->leaderless_ms = now_ms;
    else if (now_ms >= self->leaderless_ms + GATEWAY_LEADERLESS_MS)
        waiters_abandon(self, "there is no leader; the lock may still be granted");
}

/* The cancel, or what it came to, may have been lost. It is put into the log once more: who was
 * told nothing does not hold a lock, if it can be helped. */
static void item_give_up(gateway_locks_t *self, const lock_item_t *item) {
    number_push(self, WAIT_CANCEL, item->waiter);
    gateway_fail(self->answers, item->token, RPC_TIMEOUT,
                 "no result in time; the lock may still be granted");
}

void gateway_locks_turn(gateway_locks_t *self, uint64_t now_ms) {
    lock_item_t *item;
    leader_watch(self, now_ms);
    waiters_look(self, now_ms);
    while ((item = waits_first_due(self->waits)) != NULL && item->deadline_ms <= now_ms) {
        if (item->cancelled)
            item_give_up(self, item);
        else
            item_cancel(self, item, now_ms);
    }
    if (self->leaderless_ms || !waits_first(self->waits) || now_ms < self->check_ms)
        return;
    waiters_check(self);
    self->check_ms = now_ms + GATEWAY_WAITS_CHECK_MS;
}

uint64_t gateway_locks_deadline(const gateway_locks_t *self) {
    if (!waits_first(self->waits))
        return UINT64_MAX;
    uint64_t at =
        self->leaderless_ms ? self->leaderless_ms + GATEWAY_LEADERLESS_MS : self->check_ms;
    if (self->node->options.line && !self->leaderless_ms && self->look_ms < at)
        at = self->look_ms;
    const lock_item_t *first = waits_first_due(self->waits);
    return first && first->deadline_ms < at ? first->deadline_ms : at;
}

void gateway_locks_again(gateway_locks_t *self) {
    self->check_ms = 0;
}

/* ---- life ---- */

int gateway_locks_init(gateway_locks_t *self) {
    return waits_new(&self->waits);
}

void gateway_locks_free(gateway_locks_t *self) {
    waits_destroy(&self->waits);
    free(self->commands[WAIT_CANCEL].items);
    free(self->commands[WAIT_RESUME].items);
}
