/* sync_note.h: records how far the journal was synced, in a file outside the journal.
 *
 * A journal whose last batch is damaged or missing looks like one whose last sync never finished.
 * So after each sync, and before the sync is acknowledged, the journal's end is written to a small
 * file. If the process is killed, the last note survives. A power loss may leave an older note, or
 * none. A note that lies beyond the journal's end proves that data was lost, and says where the log
 * ended.
 *
 * The file is not mapped, because on btrfs an overwrite needs space, and a store into a mapping
 * could report a full volume only with SIGBUS.
 *
 * Owns: the file. Must not know: what follows from a loss.
 *
 * Invariants
 *  1. A note describes only data that was synced.
 *  2. A note is valid only if its checksum, which includes the journal's salt, is correct.
 *  3. A write that fails leaves the previous note intact.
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

/* Opens or creates the note at `path`, for the journal with `salt`. Fails with DRAX_ENOMEM, or with
 * an error of the file system. */
int sync_note_open(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt);
/* Gives the last mark that was put. Returns false if there is none. */
bool sync_note_last(const sync_note_t *self, sync_mark_t *out);
/* Writes `mark` without a sync. This and the next two return errors of the file system. */
[[nodiscard]] int sync_note_put(sync_note_t *self, const sync_mark_t *mark);
/* Writes `mark` durably. */
[[nodiscard]] int sync_note_save(sync_note_t *self, const sync_mark_t *mark);
/* The same, with the record of a clean shutdown. Any later mark, even one that an older release
 * writes, undoes that record. */
[[nodiscard]] int sync_note_save_clean(sync_note_t *self, const sync_mark_t *mark);
/* Whether the file had that record when it was opened. */
bool sync_note_is_clean(const sync_note_t *self);
void sync_note_close(sync_note_t **self);

#endif
