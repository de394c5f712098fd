/* repair.c: makes a damaged journal usable again for a member of a cluster.
 *
 * The journal is read as salvage.c describes: reading skips damage in entries that the state
 * already has, and stops at any other damage. This file cleans up afterwards:
 *
 *   segments before the first one read   are removed, because the state has their entries
 *   everything after the stop            is moved out of the journal, into files N.seg.damaged
 *   damage that was skipped              stays, but its segment is sealed, so that a compaction
 *                                        can drop it (journal_damaged_upto)
 *
 * Must not know: whether entries were lost, and what follows from that. The caller finds that out
 * from its note of the last sync (sync_note.h), as it does for a disk that lost a synced write.
 *
 * Invariant: after a crash at any step, the journal is either intact or is repaired again.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/journal/recovery.h"

#define KEPT_SUFFIX ".seg.damaged"
#define NAME_BYTES 32u
#define NAME_FOUND 1 /* ends the listing of a directory */

/* ---- files that are not part of the journal ---- */

typedef struct search {
    const char *suffix;
    uint64_t low, high; /* the range of sequence numbers to look for, inclusive */
    uint64_t found;
} search_t;

static void name_make(char out[NAME_BYTES], uint64_t sequence, const char *suffix) {
    (void) snprintf(out, NAME_BYTES, "%016" PRIx64 "%s", sequence, suffix);
}

static int name_visit(void *hint, const char *name) {
    search_t *search = hint;
    char canonical[NAME_BYTES];
    search->found = strtoull(name, NULL, 16);
    name_make(canonical, search->found, search->suffix);
    bool in_range = search->found >= search->low && search->found <= search->high;
    return in_range && strcmp(name, canonical) == 0 ? NAME_FOUND : 0;
}

/* Calls `action` for each file that matches `search`. The action must remove or rename the file. */
static int files_dispose(journal_t *self, search_t search,
                         int (*action)(const journal_t *self, uint64_t sequence)) {
    for (;;) {
        int rc = self->fs.list(self->fs.self, self->directory, name_visit, &search);
        if (rc != NAME_FOUND)
            return rc;
        rc = action(self, search.found);
        if (rc)
            return rc;
    }
}

static void kept_path(const journal_t *self, uint64_t sequence, char out[LIMIT_PATH_BYTES]) {
    char name[NAME_BYTES];
    name_make(name, sequence, KEPT_SUFFIX);
    (void) snprintf(out, LIMIT_PATH_BYTES, "%s/%s", self->directory, name);
}

static int segment_set_aside(const journal_t *self, uint64_t sequence) {
    char from[LIMIT_PATH_BYTES];
    char to[LIMIT_PATH_BYTES];
    segment_path(self, sequence, from);
    kept_path(self, sequence, to);
    int rc = self->fs.rename(self->fs.self, from, to);
    return rc ? rc : self->fs.sync_dir(self->fs.self, self->directory);
}

static int kept_remove(const journal_t *self, uint64_t sequence) {
    char path[LIMIT_PATH_BYTES];
    kept_path(self, sequence, path);
    return self->fs.remove(self->fs.self, path);
}

int journal_damaged_remove(journal_t *self) {
    return files_dispose(self, (search_t){.suffix = KEPT_SUFFIX, .high = UINT64_MAX}, kept_remove);
}

/* ---- the steps ---- */

/* Keeps a copy of the last segment, if the repair is going to erase data at its end. */
static int last_segment_keep(recovery_t *self) {
    journal_t *journal = self->journal;
    const segment_t *last = journal_current(journal);
    char name[NAME_BYTES];
    fs_file_t *file = NULL;
    int rc = recovery_load(self, last->sequence, &file);
    if (file)
        journal->fs.close(&file);
    if (rc || recovery_content_end(self, last->end) == last->end)
        return rc;
    name_make(name, last->sequence, KEPT_SUFFIX);
    return fs_replace(&journal->fs, journal->directory, name, self->data, (size_t) self->size);
}

int repair_set_aside(recovery_t *self, size_t walked) {
    journal_t *journal = self->journal;
    search_t later = {.suffix = ".seg", .high = UINT64_MAX};
    assert(journal->repair);
    if (!journal->last_index && !journal->reached)
        return DRAX_ECORRUPT; /* an empty log would look like that of a new node */
    if (walked) {
        later.low = journal_current(journal)->sequence + 1;
        int rc = last_segment_keep(self);
        if (rc)
            return rc;
    } else {
        journal->last_index = journal->reached;
        journal->runs[0] = (term_run_t){journal->reached, journal->reached_term};
    }
    return files_dispose(journal, later, segment_set_aside);
}

int repair_finish(recovery_t *self) {
    journal_t *journal = self->journal;
    assert(journal->repair && journal->segment_count > 0);
    uint64_t first = journal->segments[0]->sequence;
    journal->damaged_upto = self->passed ? journal->last_index : 0;
    recovery_explain(self, "the log now begins after entry %" PRIu64 " and ends at entry %" PRIu64,
                     journal->runs[0].index, journal->last_index);
    search_t earlier = {.suffix = ".seg", .high = first - 1};
    return files_dispose(journal, earlier, segment_remove);
}
