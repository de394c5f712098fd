/* admission.h: which reads go to storage when, so that no connection holds up the others.
 *
 * Owns: the order of the reads that wait in the gateway. A connection has as many reads with
 * storage as its answers fit into ADMISSION_BYTES, by their average size so far; it begins with
 * ADMISSION_START and gains one with each answer. One that does not take its answers has none until
 * it does. Connections take turns.
 *
 * What a read comes to also waits for all that storage does before it. So all of them together have
 * no more there than POOL_READ_BYTES, which users share, and which has ADMISSION_ALL_BYTES at most.
 * Nobody knows an answer's size ahead, and most are small:
 * so that is assumed, and storage hands reads back when it is not so. Then the gateway is wary:
 * what is not known counts as ADMISSION_GUESS_BYTES, until ADMISSION_WARY small answers in a row.
 * A connection's past can mislead then too, so storage still hands back the rest of a batch whose
 * answers exceed ADMISSION_MARGIN times what was expected.
 */
#ifndef DRAX_ACTORS_ADMISSION_H
#define DRAX_ACTORS_ADMISSION_H

#include "actors/gateway/pending.h"

#define ADMISSION_BYTES (2u << 20)
#define ADMISSION_TXN_GUESS_BYTES (4u << 20)
#define ADMISSION_ALL_BYTES (16u << 20)
#define ADMISSION_GUESS_BYTES 250000u
#define ADMISSION_SMALL_BYTES 4096u
#define ADMISSION_WARY 1024u
#define ADMISSION_MARGIN 2u
#define ADMISSION_START 64u
#define ADMISSION_LEAST 2u
#define ADMISSION_MOST 4096u

typedef struct admission {
    account_t *first, *last; /* connections with reads that wait, linked by waiting_next */
    uint32_t wary;           /* for so many more small answers */
} admission_t;

/* Lets the read `token` of `pending` wait. DRAX_ENOMEM. */
int admission_add(admission_t *self, pending_t *pending, uint64_t token);

/* The next read that may go now, which then counts as gone; NULL: none. */
pending_t *admission_next(admission_t *self, pendings_t *pendings);

/* A read of `account` that had gone was answered with `size` bytes. */
void admission_answered(admission_t *self, account_t *account, size_t size);

/* Storage handed back a read that had gone; it is to be added again. */
void admission_returned(admission_t *self, account_t *account);

#endif
