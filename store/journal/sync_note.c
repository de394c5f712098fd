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

#include <assert.h>
#include <stdio.h>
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
    volatile uint64_t *words; /* the mapped file; volatile, because the next process reads it */
    uint64_t salt;
    uint64_t number; /* of the last note; 0: none */
    sync_mark_t last;
    char path[LIMIT_PATH_BYTES];
    fs_file_t *file; /* of a note that is not mapped; `words` is then `copy` */
    uint64_t copy[CLEAN_WORD + 1U];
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
    uint64_t words[NOTE_WORDS];
    for (unsigned i = 0; i < NOTE_WORDS; i++)
        words[i] = self->words[slot * NOTE_WORDS + i];
    if (words[0] <= self->number || words[NOTE_WORDS - 1] != checksum_of(self, words))
        return;
    self->number = words[0];
    memcpy(&self->last, words + 1, sizeof self->last);
}

static int file_map(sync_note_t *self) {
    void *memory;
    int rc = self->fs->map(self->fs->self, self->path, FILE_BYTES, &memory);
    self->words = rc ? NULL : memory;
    return rc;
}

static int file_read(sync_note_t *self) {
    const fs_t *fs = self->fs;
    size_t got;
    int rc = fs->open(fs->self, self->path, false, &self->file);
    if (rc == DRAX_ENOTFOUND)
        rc = fs->open(fs->self, self->path, true, &self->file);
    if (rc)
        return rc;
    self->words = self->copy;
    return fs->pread(self->file, self->copy, FILE_BYTES, 0, &got);
}

static int note_open(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt,
                     int (*file_attach)(sync_note_t *self)) {
    sync_note_t *self = *out = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    self->fs = fs;
    self->salt = salt;
    (void) snprintf(self->path, sizeof self->path, "%s", path);
    int rc = file_attach(self);
    if (rc) {
        sync_note_close(out);
        return rc;
    }
    for (unsigned slot = 0; slot < NOTES; slot++)
        note_read(self, slot);
    return 0;
}

int sync_note_open(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt) {
    return note_open(out, fs, path, salt, file_map);
}

int sync_note_load(sync_note_t **out, const fs_t *fs, const char *path, uint64_t salt) {
    return note_open(out, fs, path, salt, file_read);
}

bool sync_note_last(const sync_note_t *self, sync_mark_t *out) {
    *out = self->last;
    return self->number != 0;
}

void sync_note_put(sync_note_t *self, const sync_mark_t *mark) {
    uint64_t words[NOTE_WORDS] = {++self->number};
    memcpy(words + 1, mark, sizeof *mark);
    words[NOTE_WORDS - 1] = checksum_of(self, words);
    volatile uint64_t *slot = self->words + self->number % NOTES * NOTE_WORDS;
    for (unsigned i = 0; i < NOTE_WORDS; i++)
        slot[i] = words[i];
    self->words[CLEAN_WORD] = 0;
    self->last = *mark;
}

int sync_note_save(sync_note_t *self, const sync_mark_t *mark) {
    assert(self->file); /* it is not mapped */
    sync_note_put(self, mark);
    return self->fs->pwritev(self->file, &(struct iovec){self->copy, FILE_BYTES}, 1, 0);
}

int sync_note_flush(sync_note_t *self) {
    fs_file_t *file;
    int rc = self->fs->open(self->fs->self, self->path, false, &file);
    if (rc)
        return rc;
    rc = self->fs->sync(file);
    self->fs->close(&file);
    return rc;
}

static uint64_t last_checksum(const sync_note_t *self) {
    return self->words[self->number % NOTES * NOTE_WORDS + NOTE_WORDS - 1];
}

int sync_note_clean_set(sync_note_t *self) {
    assert(!self->file); /* it is mapped */
    self->words[CLEAN_WORD] = last_checksum(self);
    return sync_note_flush(self);
}

bool sync_note_is_clean(const sync_note_t *self) {
    return self->number && self->words[CLEAN_WORD] == last_checksum(self);
}

void sync_note_close(sync_note_t **self) {
    sync_note_t *note = *self;
    *self = NULL;
    if (!note)
        return;
    if (note->file)
        note->fs->close(&note->file);
    else if (note->words)
        note->fs->unmap(note->fs->self, (void *) (uintptr_t) note->words, FILE_BYTES);
    free(note);
}
