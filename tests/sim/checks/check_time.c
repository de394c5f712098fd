/* check_time.c: checks that no key, lease or lock expires early, by the clock of its owner.
 *
 * A TTL begins with the entry that wrote, granted or renewed it. So the whole TTL must pass between
 * the moments when a leader created that entry and when a leader created the expiry, whatever the
 * cluster time says. The check allows for clock drift during that interval, but not for earlier
 * drift.
 *
 * It also checks that an outage does not use up the TTLs: between two entries, the cluster time may
 * advance only while a leader runs, and by RAFT_TIME_GAP_MS for each period in which none does.
 */
#include "broker/message/block.h"
#include "tests/sim/checks/checks_internal.h"

/* Timestamps are whole milliseconds, and a turn takes some time. */
#define STAMP_ERROR_US 100000u

uint64_t check_time_led(checks_t *self) {
    const uint64_t most_us = UINT64_C(1000) * RAFT_TIME_GAP_MS;
    uint64_t passed_us = world_clock_us(self->world) - self->led_at_us;
    self->led_at_us += passed_us;
    self->led_us += passed_us < most_us ? passed_us : most_us;
    return self->led_us;
}

static void outage_check(checks_t *self, const known_entry_t *known) {
    const known_entry_t *before = check_chosen(self, known->entry.index - 1);
    uint64_t led_us = known->led_us - before->led_us;
    uint64_t most_ms = (led_us + world_wrong_us(self->world, led_us) + STAMP_ERROR_US) / 1000u;
    if (known->entry.time_ms > before->entry.time_ms + most_ms)
        world_fail(self->world, "outages do not count", "entry %llu adds %llu ms instead of %llu",
                   U(known->entry.index), U(known->entry.time_ms - before->entry.time_ms),
                   U(led_us / 1000u));
}

/* The last entry up to `last` whose timestamp is `time_ms` or earlier. A TTL with that timestamp
 * cannot have begun after this entry. */
static const known_entry_t *entry_at(const checks_t *self, uint64_t time_ms, uint64_t last) {
    uint64_t low = 1, high = last;
    while (low < high) {
        uint64_t middle = low + (high - low + 1) / 2;
        if (check_chosen(self, middle)->entry.time_ms <= time_ms)
            low = middle;
        else
            high = middle - 1;
    }
    return check_chosen(self, low);
}

static void expiry_check(checks_t *self, const known_entry_t *known, expire_t *command) {
    const entry_t *entry = &known->entry;
    expire_item_t item;
    model_due_t due;
    while (expire_next(command, &item) == 1) {
        if (!model_due(replay_model(self->replay), &item, entry->time_ms, &due))
            continue;
        uint64_t lasted_us = known->made_us - entry_at(self, due.since_ms, entry->index)->made_us;
        lasted_us += world_wrong_us(self->world, lasted_us);
        if (lasted_us < due.ttl_ms * 1000u)
            world_fail(self->world, "promised time", "%s ended at %llu after %llu of %llu ms",
                       item.lease ? "a lease" : "a key", U(entry->index), U(lasted_us / 1000u),
                       U(due.ttl_ms));
    }
}

void check_time(checks_t *self, const known_entry_t *known) {
    block_t block;
    slice_t command;
    expire_t expire;
    if (known->entry.index > 1)
        outage_check(self, known);
    if (known->entry.kind != ENTRY_BLOCK ||
        block_open(&block, payload_slice(known->entry.payload)) != 0 || block.node)
        return;
    while (block_next(&block, &command) == 1)
        if (expire_open(&expire, command) == 0)
            expiry_check(self, known, &expire);
}
