/* sync_note.h: how far the journal was synced, noted outside of it.
 *
 * A journal whose last batch is damaged or gone looks like one whose last sync never returned. So
 * after each sync, and before anybody hears of it, its end is noted in a small file mapped into
 * memory, as commit_note.h does it: a killed process leaves its last note, a power loss an older
 * one or none. A note beyond the journal's end proves a loss, and says what the log ended with.
 *
 * Owns: the file. Must not know: what follows from a loss.
 *
 * Invariants
 *  1. What a note speaks of had been synced.
 *  2. A note counts only with its checksum, which holds the journal's salt.
 */
#ifndef DRAX_STORE_SYNC_NOTE_H
#define DRAX_STORE_SYNC_NOTE_H

#include "broker/message/message.h"
#include "store/fs/fs.h"

typedef struct sync_note sync_note_t;

typedef struct sync_mark {
    uint64_t machine;  /* sync_machine */
    uint64_t position; /* journal_synced */
    uint64_t last_index, last_term;
    uint64_t term, vote;
    uint64_t lost_index, lost_term; /* where the log once ended, and does not reach yet; 0: none */
} sync_mark_t;

/* A mark's `machine`: home_machine(), with a code in place of the boot (the upper half) if the node
 * is in doubt. Release 0.2.0 takes any code for another boot, and writes 0 for its own doubt. */
uint64_t sync_machine(uint64_t machine, raft_doubt_t doubt);
raft_doubt_t sync_machine_doubt(uint64_t noted);

/* Opens the note at `path`, or makes it, for the journal with `salt`. What fs_t's map says;
 * DRAX_ENOMEM. */
int sync_note_open(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt);
/* The last mark put; false: there is none. */
bool sync_note_last(const sync_note_t *self, sync_mark_t *out);
void sync_note_put(sync_note_t *self, const sync_mark_t *mark);
/* Makes the last mark durable. Errors of the file system. */
int sync_note_flush(sync_note_t *self);
/* Durably records a clean shutdown. Any later mark, even one that an older release writes, breaks
 * the seal. Errors of the file system. */
int sync_note_seal(sync_note_t *self);
bool sync_note_sealed(const sync_note_t *self);
void sync_note_close(sync_note_t **self);

#endif
