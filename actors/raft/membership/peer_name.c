/* peer_name.c: see peer_name.h. */
#include "actors/raft/membership/peer_name.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/raft/internal.h"
#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "broker/error.h"

static_assert(PEER_NAME_LED_MS < SETTINGS_REST_MS, "members must see a name before a bootstrap");

/* A lookup costs more with each address, and more nodes make it. So their pause grows too. */
constexpr uint64_t ADDRESS_PAUSE_MS = 40;
constexpr uint64_t CROWD_PAUSE_MAX_MS = 10000;

/* ---- the result of a lookup ---- */

void name_addresses_add(name_addresses_t *self, const char *address) {
    if (!ARRAY_RESERVE(self->addresses, self->capacity, self->count + 1)) {
        self->truncated = true;
        return;
    }
    snprintf(self->addresses[self->count++], LIMIT_ADDR_BYTES, "%.*s", (int) LIMIT_ADDR_BYTES - 1,
             address);
}

void name_addresses_read(name_addresses_t *self, const lookup_t *lookup) {
    const size_t count = lookup_count(lookup, &self->truncated);
    for (size_t i = 0; i < count; i++) {
        char endpoint[ENDPOINT_BYTES];
        (void) lookup_take(lookup, i, endpoint);
        name_addresses_add(self, endpoint + strlen("tcp://"));
    }
}

void name_addresses_clear(name_addresses_t *self) {
    free(self->addresses);
    *self = (name_addresses_t){};
}

static bool name_addresses_equal(const name_addresses_t *self, const name_addresses_t *other) {
    bool same = self->count == other->count && self->truncated == other->truncated;
    for (size_t i = 0; same && i < self->count; i++)
        same = strcmp(self->addresses[i], other->addresses[i]) == 0;
    return same;
}

/* ---- the peers ---- */

typedef struct choice {
    setting_peers_t peers;
    size_t count, most;
    bool overflowed;
} choice_t;

static void choice_add(choice_t *self, const char *address) {
    for (size_t i = 0; i < self->count; i++)
        if (strcmp(self->peers[i], address) == 0)
            return;
    if (self->count == self->most)
        self->overflowed = true;
    else if (address[0])
        memcpy(self->peers[self->count++], address, strlen(address) + 1);
}

/* The founder may be bootstrapping with this node's consent. If it left the peers because one name
 * server lags behind another, this node could help to bootstrap a second cluster. The latest
 * callers come first, because the earlier ones may be gone. */
static void unlisted_add(const peer_name_t *self, choice_t *choice) {
    if (self->founder[0])
        choice_add(choice, self->founder);
    for (size_t i = self->callers ? self->callers->count : 0; i-- > 0;)
        choice_add(choice, self->callers->members[i].addr);
}

/* Writes the fixed peers. Returns whether a sample must stand for the other addresses. */
static bool fixed_choose(const peer_name_t *self, choice_t *out) {
    *out = (choice_t){.most = self->members_max};
    if (self->guides && self->contact[0]) {
        choice_add(out, self->contact);
        return false;
    }
    for (size_t i = 0; !self->guides && i < self->found.count && !out->overflowed; i++)
        choice_add(out, self->found.addresses[i]);
    unlisted_add(self, out);
    if (!self->guides && !out->overflowed)
        return false;
    *out = (choice_t){.most = SETTINGS_PEERS_MAX - PEER_NAME_SAMPLE};
    if (!self->guides && self->found.count)
        choice_add(out, self->found.addresses[0]);
    for (size_t i = 0; self->guides && i < self->guides->count; i++)
        if (self->guides->members[i].role == MEMBER_VOTER) /* they stop last */
            choice_add(out, self->guides->members[i].addr);
    unlisted_add(self, out);
    return true;
}

static void change_note(peer_name_t *self, uint64_t now_ms) {
    self->changed_ms = now_ms;
    self->roll_from = self->cursor;
}

bool peer_name_select(peer_name_t *self, settings_t *settings, uint64_t now_ms) {
    choice_t choice;
    self->sampled = fixed_choose(self, &choice);
    const size_t fixed = settings_peers_sort(choice.peers, choice.count);
    const size_t sample = self->sampled ? MIN_OF(self->found.count, PEER_NAME_SAMPLE) : 0;
    bool same = fixed == self->fixed && sample == self->sample;
    for (size_t i = 0; same && i < fixed; i++)
        same = strcmp(choice.peers[i], settings->peers[i]) == 0;
    if (same)
        return false;
    change_note(self, now_ms);
    memcpy(settings->peers, choice.peers, sizeof settings->peers);
    self->fixed = fixed;
    self->sample = sample;
    settings->peer_count = fixed + sample;
    for (size_t peer = fixed; peer < fixed + sample; peer++)
        peer_name_rotate(self, settings, peer);
    return true;
}

bool peer_name_in_sample(const peer_name_t *self, size_t peer) {
    return peer >= self->fixed && peer < self->fixed + self->sample;
}

void peer_name_rotate(peer_name_t *self, settings_t *settings, size_t peer) {
    assert(peer_name_in_sample(self, peer) && self->found.count);
    memcpy(settings->peers[peer], self->found.addresses[self->cursor % self->found.count],
           LIMIT_ADDR_BYTES);
    self->positions[peer - self->fixed] = self->cursor++;
}

bool peer_name_roll_needs(const peer_name_t *self, size_t peer) {
    return peer_name_in_sample(self, peer) &&
           self->positions[peer - self->fixed] < self->roll_from + self->found.count;
}

bool peer_name_roll_is_over(const peer_name_t *self) {
    for (size_t peer = self->fixed; peer < self->fixed + self->sample; peer++)
        if (peer_name_roll_needs(self, peer))
            return false;
    return true;
}

/* ---- the name ---- */

int peer_name_init(peer_name_t *self, settings_t *settings, size_t members_max) {
    assert(members_max <= SETTINGS_PEERS_MAX);
    *self = (peer_name_t){.members_max = members_max, .fixed = settings->peer_count};
    if (settings_follows_name(settings)) {
        memcpy(self->followed, settings->peers[0], sizeof self->followed);
        settings->peer_count = self->fixed = 0;
    } else {
        self->members_max = SETTINGS_PEERS_MAX; /* any list fits */
    }
    for (size_t i = 0; settings->voters && i < settings->peer_count; i++)
        name_addresses_add(&self->found, settings->peers[i]);
    return self->found.truncated ? DRAX_ENOMEM : 0;
}

void peer_name_clear(peer_name_t *self) {
    name_addresses_clear(&self->found);
}

void peer_name_forget(peer_name_t *self) {
    if (self->followed[0])
        name_addresses_clear(&self->found);
    self->updated_ms = 0;
}

bool peer_name_lacks(const peer_name_t *self, const char *address) {
    for (size_t i = 0; i < self->found.count; i++)
        if (strcmp(self->found.addresses[i], address) == 0)
            return false;
    return self->followed[0] != '\0';
}

/* Among many new nodes, only the founder decides when the cluster forms. */
uint64_t peer_name_crowd_pause_ms(const peer_name_t *self, const raft_actor_t *raft) {
    if (!self->guides && !(raft->phase == RAFT_JOINING && raft->awaits != raft->node))
        return 0;
    return MIN_OF(self->found.count * ADDRESS_PAUSE_MS, CROWD_PAUSE_MAX_MS);
}

uint64_t peer_name_due_ms(const peer_name_t *self, const raft_actor_t *raft) {
    if (!self->followed[0])
        return UINT64_MAX;
    const uint64_t pause_ms = raft_actor_seeks(raft) ? PEER_NAME_LEADERLESS_MS : PEER_NAME_LED_MS;
    return self->updated_ms
               ? self->updated_ms + MAX_OF(pause_ms, peer_name_crowd_pause_ms(self, raft))
               : 0;
}

bool peer_name_update(peer_name_t *self, settings_t *settings, name_addresses_t *found,
                      uint64_t random, uint64_t now_ms) {
    self->updated_ms = now_ms;
    if (found->count)
        found->count = settings_peers_sort(found->addresses, found->count);
    if (!self->followed[0]) {
        self->shared = self->shared || (found->count > 1 && found->elsewhere && !settings->as_etcd);
    } else if (found->count && !name_addresses_equal(found, &self->found)) {
        const name_addresses_t earlier = self->found;
        self->found = *found;
        *found = earlier;
        self->cursor += self->sample ? 0 : random % self->found.count;
        change_note(self, now_ms);
    }
    name_addresses_clear(found);
    return self->followed[0] && peer_name_select(self, settings, now_ms);
}
