/* sync_note.c: see sync_note.h.
 *
 *   file = note note clean:u64        the notes alternate, so that one is always complete
 *   note = number:u64 mark checksum:u64
 *   mark = the eight numbers of sync_mark_t, in the machine's byte order
 *
 * The note with the greater number is the last. `checksum` is the XXH3-64 of the bytes before it,
 * seeded with the journal's salt. After a clean shutdown, `clean` equals the last `checksum`.
 */
#include "store/journal/sync_note.h"

#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "store/hash.h"

#define NOTES 2u
#define MARK_WORDS (sizeof(sync_mark_t) / sizeof(uint64_t))
#define NOTE_WORDS (MARK_WORDS + 2u)
#define CLEAN_WORD (NOTES * NOTE_WORDS)
#define FILE_BYTES ((CLEAN_WORD + 1u) * sizeof(uint64_t))

_Static_assert(MARK_WORDS == 8, "a mark is eight numbers, without padding");

struct sync_note {
    const fs_t *fs;
    fs_file_t *file;
    uint64_t words[CLEAN_WORD + 1U]; /* a copy of the file */
    uint64_t salt;
    uint64_t number; /* of the last note; 0: none */
    sync_mark_t last;
    bool was_clean;
};

/* The codes count down from the greatest boot. */
uint64_t sync_machine(uint64_t machine, raft_doubt_t doubt) {
    return doubt ? (uint64_t) (UINT32_MAX - doubt) << 32 | (uint32_t) machine : machine;
}

raft_doubt_t sync_machine_doubt(uint64_t noted) {
    uint64_t code = UINT32_MAX - (noted >> 32);
    if (!noted)
        return RAFT_DOUBT_POWER;
    return code < RAFT_DOUBT_END ? (raft_doubt_t) code : RAFT_DOUBT_NONE;
}

static uint64_t checksum_of(const sync_note_t *self, const uint64_t *words) {
    return XXH3_64bits_withSeed(words, (NOTE_WORDS - 1) * sizeof *words, self->salt);
}

static void note_read(sync_note_t *self, unsigned slot) {
    const uint64_t *words = self->words + slot * NOTE_WORDS;
    if (words[0] <= self->number || words[NOTE_WORDS - 1] != checksum_of(self, words))
        return;
    self->number = words[0];
    memcpy(&self->last, words + 1, sizeof self->last);
    self->was_clean = self->words[CLEAN_WORD] == words[NOTE_WORDS - 1];
}

int sync_note_open(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt) {
    sync_note_t *self = *out = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->fs = fs;
    self->salt = salt;
    int rc = fs_open_fixed(fs, path, self->words, FILE_BYTES, &self->file);
    if (rc) {
        sync_note_close(out);
        return rc;
    }
    for (unsigned slot = 0; slot < NOTES; slot++)
        note_read(self, slot);
    return 0;
}

bool sync_note_last(const sync_note_t *self, sync_mark_t *out) {
    *out = self->last;
    return self->number != 0;
}

/* After a failure, the next note goes to the same slot (invariant 3). */
static int note_write(sync_note_t *self, const sync_mark_t *mark, bool clean) {
    uint64_t *words = self->words + (self->number + 1) % NOTES * NOTE_WORDS;
    words[0] = self->number + 1;
    memcpy(words + 1, mark, sizeof *mark);
    words[NOTE_WORDS - 1] = checksum_of(self, words);
    self->words[CLEAN_WORD] = clean ? words[NOTE_WORDS - 1] : 0;
    int rc = self->fs->pwritev(self->file, &(struct iovec){self->words, FILE_BYTES}, 1, 0);
    if (rc)
        return rc;
    self->number++;
    self->last = *mark;
    return 0;
}

int sync_note_put(sync_note_t *self, const sync_mark_t *mark) {
    return note_write(self, mark, false);
}

int sync_note_save(sync_note_t *self, const sync_mark_t *mark) {
    int rc = note_write(self, mark, false);
    return rc ? rc : self->fs->sync(self->file);
}

int sync_note_save_clean(sync_note_t *self, const sync_mark_t *mark) {
    int rc = note_write(self, mark, true);
    return rc ? rc : self->fs->sync(self->file);
}

bool sync_note_is_clean(const sync_note_t *self) {
    return self->was_clean;
}

void sync_note_close(sync_note_t **self) {
    sync_note_t *note = *self;
    *self = NULL;
    if (!note)
        return;
    if (note->file)
        note->fs->close(&note->file);
    free(note);
}
