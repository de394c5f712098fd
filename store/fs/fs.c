/* fs.c: helpers that stand on any fs: replace a small file at once, load one whole.
 *
 * Owns nothing. Invariant: after fs_replace the name holds the old bytes or the new ones, never a
 * mixture and never nothing, whatever call fails and whenever the machine stops.
 */
#include "store/fs/fs.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/limits.h"

static int file_write(const fs_t *fs, const char *path, const void *data, size_t size);

int fs_guard_check(const fs_guard_t *guard) {
    return guard ? guard->check(guard->hint) : 0;
}

int fs_guard_report(const fs_guard_t *guard, const char *path, int rc) {
    const int kept = errno;
    if (guard && rc == DRAX_EACCES)
        guard->denied(guard->hint, path);
    errno = kept;
    return rc;
}

void fs_guard_created(const fs_guard_t *guard, const char *path) {
    if (guard)
        guard->created(guard->hint, path);
}

int fs_allocate(const fs_t *fs, fs_file_t *file, uint64_t from, uint64_t to) {
    if (fs->allocate)
        return fs->allocate(file, to);
    uint8_t zeros[FS_APPEND_BYTES] = {0};
    int rc = 0;
    for (uint64_t at = from; rc == 0 && at < to; at += sizeof zeros) {
        struct iovec part = {zeros, to - at < sizeof zeros ? (size_t) (to - at) : sizeof zeros};
        rc = fs->pwritev(file, &part, 1, at);
    }
    return rc;
}

int fs_open_fixed(const fs_t *fs, const char *path, void *data, size_t size, fs_file_t **out) {
    size_t got = 0;
    int rc = fs->open(fs->self, path, false, out);
    if (rc == DRAX_ENOTFOUND)
        rc = fs->open(fs->self, path, true, out);
    if (rc)
        return rc;
    memset(data, 0, size);
    rc = fs->pread(*out, data, size, 0, &got);
    if (rc == 0 && got < size)
        rc = fs_allocate(fs, *out, got, size);
    if (rc)
        fs->close(out);
    return rc;
}

int fs_replace(const fs_t *fs, const char *directory, const char *name, const void *data,
               size_t size) {
    char path[LIMIT_PATH_BYTES];
    char temporary[LIMIT_PATH_BYTES];
    int length = snprintf(path, sizeof path, "%s/%s", directory, name);
    int temporary_length = snprintf(temporary, sizeof temporary, "%s/%s.tmp", directory, name);
    if (length < 0 || temporary_length < 0 || (size_t) temporary_length >= sizeof temporary)
        return DRAX_EINVAL;

    /* What an earlier crash may have left. */
    int rc = fs->remove(fs->self, temporary);
    if (rc != 0 && rc != DRAX_ENOTFOUND)
        return rc;
    rc = file_write(fs, temporary, data, size);
    if (rc == 0)
        rc = fs->rename(fs->self, temporary, path);
    if (rc != 0) {
        /* Only tidiness: the next replacement removes it too. */
        (void) fs->remove(fs->self, temporary);
        return rc;
    }
    return fs->sync_dir(fs->self, directory);
}

static int file_write(const fs_t *fs, const char *path, const void *data, size_t size) {
    fs_file_t *file = NULL;
    int rc = fs->open(fs->self, path, true, &file);
    if (rc != 0)
        return rc;
    /* struct iovec has no const; a write does not change what it points to. */
    struct iovec part = {.iov_base = (void *) (uintptr_t) data, .iov_len = size};
    if (size > 0)
        rc = fs->pwritev(file, &part, 1, 0);
    if (rc == 0)
        rc = fs->sync(file);
    fs->close(&file);
    return rc;
}

/* Ends a listing at its first name. */
static int name_take(void *out, const char *name) {
    snprintf(out, NAME_MAX + 1, "%s", name);
    return DRAX_EEXIST;
}

int fs_empty(const fs_t *fs, const char *path) {
    char name[NAME_MAX + 1], entry[LIMIT_PATH_BYTES + sizeof name];
    int rc;
    while ((rc = fs->list(fs->self, path, name_take, name)) == DRAX_EEXIST) {
        snprintf(entry, sizeof entry, "%s/%s", path, name);
        rc = fs->remove_tree(fs->self, entry);
        if (rc)
            return rc;
    }
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    return fs->sync_dir(fs->self, path);
}

int fs_load(const fs_t *fs, const char *path, void *data, size_t capacity, size_t *size) {
    *size = 0;
    fs_file_t *file = NULL;
    int rc = fs->open(fs->self, path, false, &file);
    if (rc != 0)
        return rc;
    uint64_t length = 0;
    size_t got = 0;
    rc = fs->size(file, &length);
    if (rc == 0 && length > capacity)
        rc = DRAX_ETOOLARGE;
    if (rc == 0 && length > 0)
        rc = fs->pread(file, data, (size_t) length, 0, &got);
    fs->close(&file);
    if (rc == 0)
        *size = got;
    return rc;
}

int fs_sync_timed(const fs_t *fs, fs_file_t *file, uint64_t *took_us) {
    uint64_t began_us = fs->now_us ? fs->now_us(fs->self) : 0;
    int rc = fs->sync(file);
    *took_us = fs->now_us ? fs->now_us(fs->self) - began_us : 0;
    return rc;
}
