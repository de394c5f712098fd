/* saved.c: see saved.h. */
#include "store/home/saved.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/bytes.h"

#define MAGIC "DRAXSNAP"
#define VERSION 1u
#define HEAD_BYTES 12
/* No chunk is larger: it holds about SNAPSHOT_CHUNK_BYTES, or one pair. */
#define CHUNK_MAX_BYTES ((size_t) 2 * LIMIT_ENTRY_BYTES)

static int fail(saved_t *self, int rc, const char *what) {
    if (!self->detail[0])
        snprintf(self->detail, self->detail_size, "%.4000s: %.400s", self->path, what);
    return rc;
}

static int system_fail(saved_t *self) {
    return fail(self, errno == ENOSPC || errno == EDQUOT ? DRAX_ENOSPC : DRAX_EIO, strerror(errno));
}

/* ---- writing ---- */

int saved_begin(saved_t *self) {
    uint8_t head[HEAD_BYTES] = MAGIC;
    be32_write(head + sizeof MAGIC - 1, VERSION);
    rewind(self->file);
    return ftruncate(fileno(self->file), 0) == 0 &&
                   fwrite(head, 1, sizeof head, self->file) == sizeof head
               ? 0
               : system_fail(self);
}

int saved_add(saved_t *self, slice_t chunk) {
    assert(self->file);
    uint8_t head[4];
    be32_write(head, (uint32_t) chunk.size);
    return fwrite(head, 1, sizeof head, self->file) == sizeof head &&
                   fwrite(chunk.data, 1, chunk.size, self->file) == chunk.size
               ? 0
               : system_fail(self);
}

int saved_flush(saved_t *self) {
    return fflush(self->file) == 0 ? 0 : system_fail(self);
}

/* ---- reading ---- */

static int file_read(saved_t *self, void *data, size_t size) {
    if (fread(data, 1, size, self->file) == size)
        return 0;
    return ferror(self->file) ? system_fail(self)
                              : fail(self, DRAX_ECORRUPT, "the file is truncated");
}

static FILE *input_open(void) {
    int fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (!file && fd >= 0)
        (void) close(fd);
    return file;
}

int saved_open(saved_t *self) {
    uint8_t head[HEAD_BYTES];
    self->file = strcmp(self->path, "-") == 0 ? input_open() : fopen(self->path, "re");
    if (!self->file)
        return system_fail(self);
    int rc = file_read(self, head, sizeof head);
    if (rc)
        return rc;
    if (memcmp(head, MAGIC, sizeof MAGIC - 1) != 0)
        return fail(self, DRAX_ECORRUPT, "not a snapshot of Drax");
    if (be32_read(head + sizeof MAGIC - 1) != VERSION)
        return fail(self, DRAX_ECORRUPT, "unsupported snapshot version");
    return 0;
}

static int chunk_read(saved_t *self, slice_t *out) {
    uint8_t head[4];
    int rc = file_read(self, head, sizeof head);
    if (rc)
        return rc;
    size_t size = be32_read(head);
    if (size == 0 || size > CHUNK_MAX_BYTES)
        return fail(self, DRAX_ECORRUPT, "damaged");
    uint8_t *grown = realloc(self->room, size);
    if (!grown)
        return DRAX_ENOMEM;
    self->room = grown;
    *out = (slice_t){grown, size};
    return file_read(self, grown, size);
}

int saved_stage(saved_t *self, state_staging_t *staging) {
    assert(self->file);
    slice_t chunk = {NULL, 0};
    bool last = false;
    int rc = 0;
    for (uint64_t number = 0; rc == 0 && !last; number++) {
        rc = chunk_read(self, &chunk);
        if (rc)
            return rc;
        last = state_chunk_last(chunk);
        rc = state_staging_add(staging, number, chunk, last);
    }
    if (rc)
        return fail(self, rc,
                    rc == DRAX_EVERSION ? "unsupported snapshot version" : error_text(rc));
    return getc(self->file) == EOF
               ? 0
               : fail(self, DRAX_ECORRUPT, "unexpected data after the snapshot");
}

int saved_verify(saved_t *self, state_staging_visit_fn *visit, void *hint) {
    state_staging_t *staging = NULL;
    kv_t *nowhere = NULL;
    int rc = state_staging_open(&staging, &nowhere);
    if (rc == 0) {
        state_staging_visit(staging, visit, hint);
        rc = saved_stage(self, staging);
    }
    if (rc == 0)
        rc = state_staging_finish(&staging, &nowhere);
    else
        state_staging_abort(&staging, &nowhere);
    return rc ? fail(self, rc, error_text(rc)) : 0;
}

int saved_rewind(saved_t *self) {
    if (fseek(self->file, HEAD_BYTES, SEEK_SET) == 0)
        return 0;
    return fail(self, DRAX_EIO, "a pipe cannot be read twice; save the snapshot to a file first");
}

void saved_close(saved_t *self) {
    if (self->file)
        (void) fclose(self->file); /* cannot lose data, because it was only read */
    free(self->room);
    self->file = NULL;
    self->room = NULL;
}

int saved_check(const char *path, char *detail, size_t detail_size) {
    saved_t self = {.path = path, .detail = detail, .detail_size = detail_size};
    detail[0] = '\0';
    int rc = saved_open(&self);
    if (rc == 0)
        rc = saved_verify(&self, NULL, NULL);
    saved_close(&self);
    return rc;
}
