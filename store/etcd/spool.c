/* spool.c: see spool.h. */
#include "store/etcd/spool.h"

#include <assert.h>
#include <errno.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/base/outfile.h"
#include "broker/error.h"

#define TAIL_BYTES ((size_t) 1 << 20)
#define SPARED_MOST_BYTES (UINT64_C(1) << 30)

spool_t spool_empty(conversion_t *conversion) {
    return (spool_t){.conversion = conversion, .fd = -1};
}

spool_t spool_of_file(conversion_t *conversion, int fd, uint64_t size) {
    return (spool_t){.conversion = conversion, .fd = fd, .borrowed = true, .file_size = size};
}

void spool_free(spool_t *self) {
    if (self->fd >= 0 && !self->borrowed)
        (void) close(self->fd);
    buffer_free(&self->tail);
    *self = spool_empty(self->conversion);
}

uint64_t spool_size(const spool_t *self) {
    return self->file_size + self->tail.size;
}

static int file_fail(const spool_t *self, int error) {
    const char *directory = self->conversion->directory;
    int rc = error == ENOSPC || error == EDQUOT ? DRAX_ENOSPC : DRAX_EIO;
    if (self->borrowed)
        return conversion_fail(self->conversion, rc, "%s", strerror(error));
    return conversion_fail(self->conversion, rc, "cannot use a temporary file in %.250s: %s",
                           directory ? directory : "$TMPDIR or /var/tmp", outfile_problem(error));
}

/* ---- writing ---- */

static bool room_left(const spool_t *self, size_t size) {
    struct statvfs disk;
    if (!self->conversion->spares_disk || fstatvfs(self->fd, &disk) != 0 || !disk.f_blocks)
        return true;
    uint64_t tenth = (uint64_t) disk.f_blocks * disk.f_frsize / 10;
    uint64_t spared = MIN_OF(tenth, SPARED_MOST_BYTES);
    return (uint64_t) disk.f_bavail * disk.f_frsize >= spared + size;
}

static int file_append(spool_t *self, slice_t bytes) {
    if (self->fd < 0)
        self->fd = outfile_unnamed(self->conversion->directory);
    if (self->fd < 0)
        return file_fail(self, errno);
    if (!room_left(self, bytes.size))
        return file_fail(self, ENOSPC);
    while (bytes.size) {
        ssize_t written = write(self->fd, bytes.data, bytes.size);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0)
            return file_fail(self, written ? errno : ENOSPC);
        bytes = (slice_t){bytes.data + written, bytes.size - (size_t) written};
        self->file_size += (uint64_t) written;
    }
    return 0;
}

int spool_append(spool_t *self, slice_t bytes) {
    assert(!self->borrowed);
    if (self->tail.size + bytes.size > TAIL_BYTES) {
        int rc = file_append(self, (slice_t){self->tail.data, self->tail.size});
        buffer_reset(&self->tail);
        if (rc || bytes.size > TAIL_BYTES)
            return rc ? rc : file_append(self, bytes);
    }
    buffer_append(&self->tail, bytes.data, bytes.size);
    assert(self->tail.size <= TAIL_BYTES);
    return self->tail.failed ? DRAX_ENOMEM : 0;
}

/* ---- reading ---- */

static int bytes_copy(const spool_t *self, uint64_t offset, uint8_t *out, size_t size) {
    while (size && offset < self->file_size) {
        uint64_t stored = self->file_size - offset;
        ssize_t got = pread(self->fd, out, (size_t) MIN_OF(stored, size), (off_t) offset);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return file_fail(self, errno);
        if (got == 0)
            return conversion_fail(self->conversion, DRAX_EIO, "the file shrank while it was read");
        offset += (uint64_t) got;
        out += got;
        size -= (size_t) got;
    }
    if (size)
        memcpy(out, self->tail.data + (offset - self->file_size), size);
    return 0;
}

bool window_has(const window_t *self, uint64_t offset, size_t size) {
    return offset >= self->offset && offset + size <= self->offset + self->bytes.size;
}

int spool_read(spool_t *self, window_t *window, uint64_t offset, size_t size, size_t ahead,
               slice_t *out) {
    assert(offset <= spool_size(self) && size <= spool_size(self) - offset);
    *out = (slice_t){(const uint8_t *) "", 0};
    if (!size)
        return 0;
    if (!window_has(window, offset, size)) {
        uint64_t left = spool_size(self) - offset;
        size_t wanted = (size_t) MIN_OF(MAX_OF(ahead, size), left);
        buffer_reset(&window->bytes);
        window->offset = offset;
        uint8_t *room = buffer_extend(&window->bytes, wanted);
        int rc = room ? bytes_copy(self, offset, room, wanted) : DRAX_ENOMEM;
        if (rc) {
            buffer_reset(&window->bytes);
            return rc;
        }
    }
    *out = (slice_t){window->bytes.data + (offset - window->offset), size};
    return 0;
}
