/* group.h: group commit, which is the leader's decision when new entries leave (see group.c). */
#ifndef DRAX_RAFT_GROUP_H
#define DRAX_RAFT_GROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GROUP_SIZE_MAX 8U
#define GROUP_ENTRIES (GROUP_SIZE_MAX + 1)

typedef enum {
    GROUP_EMPTY,   /* all entries have left */
    GROUP_NEW,     /* there are entries that group_turn has not seen */
    GROUP_WAITING, /* they wait for more, until `until_ms` at the latest */
    GROUP_URGENT   /* they leave with the next turn */
} group_state_t;

/* A leader begins with all fields zero, except for `wait_ms`. */
typedef struct group {
    uint32_t wait_ms; /* 0: entries never wait */
    group_state_t state;
    uint64_t until_ms;
    size_t credit;                /* evidence that writes overlap */
    uint64_t last;                /* the index of the newest entry */
    size_t writes[GROUP_ENTRIES]; /* in each of the newest entries, by index */
} group_t;

/* The most writes that a leader with this setting waits for: one for each 2 ms, from 2 to
 * GROUP_SIZE_MAX. Without group commit it is 1. */
size_t group_size(uint32_t wait_ms);
/* The leader has appended an entry with this many writes of clients. An entry without any, such as
 * a membership, does not wait, and takes the earlier entries along. */
void group_add(group_t *self, uint64_t index, size_t writes);
/* Makes the entries that wait leave with the next turn. */
void group_hurry(group_t *self);
/* Decides whether the new entries wait. Call it once for each ready, before anything is sent. */
void group_turn(group_t *self, uint64_t commit, uint64_t now_ms);
bool group_waits(const group_t *self);
/* Whether some of the last few writes have overlapped. Never true without `wait_ms`. */
bool group_writes_overlap(const group_t *self);

#endif
