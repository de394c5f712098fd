/* load.c: reads the segment files of a journal that is being opened, and describes errors in them.
 *
 * Owns nothing. Must not know: what any record means.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/journal/recovery.h"

/* Corrects a single flipped bit in the segment header, by trying each bit against the checksum.
 * This is worth the effort because a segment is useless without its header. */
static void header_correct(recovery_t *self) {
    assert(self->size >= HEADER_BYTES); /* recovery_load refuses shorter files */
    header_t header;
    if (header_decode(&header, self->data) != HEADER_BAD)
        return;
    for (unsigned bit = 0; bit < 8 * HEADER_BYTES; bit++) {
        self->data[bit / 8] ^= (uint8_t) (1U << bit % 8);
        if (header_decode(&header, self->data) == HEADER_GOOD) {
            self->passed = true;
            return;
        }
        self->data[bit / 8] ^= (uint8_t) (1U << bit % 8);
    }
}

int recovery_load(recovery_t *self, uint64_t sequence, fs_file_t **file) {
    journal_t *journal = self->journal;
    char path[LIMIT_PATH_BYTES];
    segment_path(journal, sequence, path);
    int rc = journal->fs.open(journal->fs.self, path, false, file);
    if (rc == 0)
        rc = journal->fs.size(*file, &self->size);
    if (rc == 0 && self->size > self->data_capacity) {
        free(self->data);
        self->data = malloc((size_t) self->size);
        self->data_capacity = self->data ? self->size : 0;
        rc = self->data ? 0 : DRAX_ENOMEM;
    }
    size_t got = 0;
    if (rc == 0)
        rc = journal->fs.pread(*file, self->data, (size_t) self->size, 0, &got);
    if (rc == 0 && (got != self->size || self->size < HEADER_BYTES))
        rc = recovery_corrupt(self, sequence, got, "the file is too short");
    if (rc == 0 && journal->repair)
        header_correct(self);
    return rc;
}

uint64_t recovery_content_end(const recovery_t *self, uint64_t from) {
    uint64_t end = self->size;
    uint64_t word;
    while (end >= from + sizeof word) {
        memcpy(&word, self->data + end - sizeof word, sizeof word);
        if (word != 0)
            break;
        end -= sizeof word;
    }
    while (end > from && self->data[end - 1] == 0)
        end--;
    return end;
}

void recovery_explain(recovery_t *self, const char *format, ...) {
    if (self->detail_size == 0)
        return;
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(self->detail, self->detail_size, format, arguments);
    va_end(arguments);
}

int recovery_corrupt(recovery_t *self, uint64_t sequence, uint64_t offset, const char *reason) {
    recovery_explain(self, "%s/%016" PRIx64 ".seg: offset %" PRIu64 ": %s",
                     self->journal->directory, sequence, offset, reason);
    return DRAX_ECORRUPT;
}
