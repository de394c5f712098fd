/* salvage.c: opens a damaged journal, and reads as much of it as possible.
 *
 * Synced entries may be missing afterwards. So this is only for a copy that is read once, or for a
 * member that accounts for the loss (repair.c).
 *
 * The state already has all entries up to `reached`, so damage in these entries loses nothing.
 * Reading starts at the last segment that begins at or before entry `reached` + 1. It skips damage
 * if an intact entry with an index of at most `reached` + 1 follows, and stops at any other damage.
 * If there is no such segment, a copy is read from its oldest intact segment, and a member keeps
 * only what its state has.
 *
 * Owns: these rules. Must not know: how an undamaged journal is opened (recovery.c).
 */
#include <assert.h>
#include <string.h>

#include "store/journal/recovery.h"

/* Reads the header of the segment at position `i`. Returns false if it has no valid header. */
static bool header_find(recovery_t *self, size_t i, header_t *out) {
    fs_file_t *file = NULL;
    int rc = recovery_load(self, self->sequences[i], &file);
    if (file)
        self->journal->fs.close(&file);
    return rc == 0 && header_decode(out, self->data) == HEADER_GOOD &&
           out->sequence == self->sequences[i] && out->capacity == self->size;
}

int salvage_begin(recovery_t *self) {
    const journal_t *journal = self->journal;
    size_t begin = self->count;
    bool gap = true; /* between the state and the segment at `begin` */
    for (size_t i = self->count; gap && i-- > 0;) {
        header_t header;
        if (!header_find(self, i, &header))
            continue;
        begin = i;
        gap = header.last_index > journal->reached;
    }
    /* A member counts all entries before its log as committed, but those in the gap may not be.
     * Without any state, a gap before the oldest file is what compaction leaves. */
    if (gap && journal->repair && (journal->reached || begin > 0))
        begin = self->count;
    self->count -= begin;
    memmove(self->sequences, self->sequences + begin, self->count * sizeof *self->sequences);
    return 0;
}

/* Makes the log start again at the entry `record`. A member must know the term of the entry before
 * its log. If the state does not have that term, the log starts one entry later. */
static void resume_at(journal_t *journal, segment_t *segment, uint64_t offset,
                      const record_t *record) {
    bool behind = journal->repair && record->index <= journal->reached;
    const record_t begin = {
        .kind = RECORD_RESET,
        .index = behind ? record->index : record->index - 1,
        .term = journal->repair && !behind ? journal->reached_term : record->term,
    };
    log_apply(journal, segment, offset, &begin);
    journal->time_ms = record->time_ms;
    segment->end = behind ? offset + record_size(record->length) : offset;
    journal->chain = behind ? record->checksum : record->prev;
}

bool salvage_resume(recovery_t *self, segment_t *segment) {
    journal_t *journal = self->journal;
    if (journal->last_index >= journal->reached)
        return false;
    for (uint64_t offset = segment->end; offset + RECORD_BYTES <= self->size;
         offset += RECORD_ALIGN) {
        record_t record;
        const uint8_t *bytes = self->data + offset;
        if (!record_head_decode(&record, bytes, self->size - offset, journal->salt) ||
            record.kind != RECORD_ENTRY || record.index <= journal->last_index ||
            record.index > journal->reached + 1 || !record_valid(&record, bytes, journal->salt))
            continue;
        resume_at(journal, segment, offset, &record);
        self->passed = true;
        return true;
    }
    return false;
}

int salvage_walked(recovery_t *self, size_t *walked, int rc) {
    assert(self->journal->salvage && *walked <= self->count);
    if (rc == 0 && self->sealed && *walked)
        return 1; /* the next segment is missing */
    if (rc != DRAX_ECORRUPT)
        return rc;
    if (self->journal->segment_count == *walked)
        return *walked ? 1 : rc;
    (*walked)++; /* the damage is after the segment's header */
    return 0;
}
