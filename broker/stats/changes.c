/* changes.c: the texts among the metrics, and the ring of recent changes; see stats.h. */
#include "broker/base/minmax.h"
#include "broker/pack/map.h"
#include "broker/stats/stats.h"

void stats_text_set(stats_letter_t *self, size_t size, const char *text) {
    for (size_t i = 0; i + 1 < size; i++) {
        atomic_store_explicit(&self[i], text[i], memory_order_release);
        if (!text[i])
            return;
    }
}

const char *stats_text_get(const stats_letter_t *self, size_t size, char *out) {
    for (size_t i = 0; i < size; i++)
        out[i] = atomic_load_explicit(&self[i], memory_order_acquire);
    return out;
}

void stats_change_add(stats_t *self, const char *what, const member_t *member, uint64_t term,
                      const char *reason) {
    const uint64_t count = metric_get(&self->raft.change_count);
    stats_change_t *change = &self->raft.changes[count % (STATS_CHANGES + 1)];
    metric_set(&change->time_us, stats_now_us(self));
    metric_set(&change->id, member->id);
    metric_set(&change->term, term);
    stats_text_set(change->what, sizeof change->what, what);
    stats_text_set(change->addr, sizeof change->addr, member->addr);
    stats_text_set(change->reason, sizeof change->reason, reason);
    atomic_store_explicit(&self->raft.change_count, count + 1, memory_order_release);
}

static void change_pack(const stats_t *self, const stats_change_t *change, buffer_t *out) {
    char text[sizeof *change];
    const uint64_t time_us = metric_get(&change->time_us);
    map_t map = map_begin(out);
    map_str(&map, "change", stats_text_get(change->what, sizeof change->what, text));
    map_uint(&map, "id", metric_get(&change->id));
    map_str(&map, "addr", stats_text_get(change->addr, sizeof change->addr, text));
    map_uint(&map, "age_ms", (stats_now_us(self) - time_us) / 1000);
    if (metric_get(&change->term))
        map_uint(&map, "term", metric_get(&change->term));
    if (stats_text_get(change->reason, sizeof change->reason, text)[0])
        map_str(&map, "reason", text);
}

static uint64_t change_count(const stats_t *self) {
    return self ? atomic_load_explicit(&self->raft.change_count, memory_order_acquire) : 0;
}

/* It begins again if a change was added meanwhile, because the next one overwrites the oldest. */
void stats_changes_pack(const stats_t *self, buffer_t *out) {
    const size_t start = out->size;
    uint64_t end;
    do {
        end = change_count(self);
        out->size = start;
        const uint64_t count = MIN_OF(end, STATS_CHANGES);
        map_t map = map_begin(out);
        pack_array(map_entry(&map, "changes"), count);
        for (uint64_t at = end - count; at < end; at++)
            change_pack(self, &self->raft.changes[at % (STATS_CHANGES + 1)], out);
    } while (end != change_count(self));
}
