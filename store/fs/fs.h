/* fs.h: the file-system seam under the journal and the small files of a home.
 *
 * Production uses fs_posix(); tests and the simulator give their own, to tear writes, lose what was
 * not synced, fail the n-th call or fill the disk. Paths are plain; every call returns 0 (or a
 * count) or a DRAX_E… (DRAX_EIO, DRAX_ENOSPC, DRAX_ENOTFOUND, DRAX_EEXIST, DRAX_ENOMEM,
 * DRAX_EMFILE, DRAX_EACCES) and leaves errno for the log.
 */
#ifndef DRAX_STORE_FS_H
#define DRAX_STORE_FS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#define FS_APPEND_BYTES 4096u

typedef struct fs_file fs_file_t;

/* Surrounds the calls that take a path, here and in LevelDB, on any thread. */
typedef struct fs_guard {
    /* Comes before each call that could change a file. An error fails that call. */
    int (*check)(void *hint);
    /* A call has failed with DRAX_EACCES. */
    void (*denied)(void *hint, const char *path);
    /* A call has created a file or a folder, or has found one in its place. It keeps errno. */
    void (*created)(void *hint, const char *path);
    void *hint;
} fs_guard_t;

typedef struct fs {
    void *self;
    const fs_guard_t *guard; /* may be NULL */
    /* `create`: make it, DRAX_EEXIST if there is one; else open for reading and writing. */
    int (*open)(void *self, const char *path, bool create, fs_file_t **out);
    int (*pread)(fs_file_t *file, void *data, size_t size, uint64_t offset, size_t *got);
    /* Writes all of it or fails. The array may be changed. */
    int (*pwritev)(fs_file_t *file, struct iovec *parts, int count, uint64_t offset);
    /* The same where nothing counts of what the file holds behind: of that, FS_APPEND_BYTES at most
     * may become zeros, within its size. */
    int (*append)(fs_file_t *file, struct iovec *parts, int count, uint64_t offset);
    /* Like `append`, but leaves the wait for the disk to `sync`. NULL: `append` does so too. */
    int (*append_cached)(fs_file_t *file, struct iovec *parts, int count, uint64_t offset);
    int (*sync)(fs_file_t *file); /* data, and the size if it changed */
    /* As fs_descriptor_check, on any thread. NULL unless there is a guard. */
    int (*check)(fs_file_t *file, const char *path);
    int (*size)(fs_file_t *file, uint64_t *out);
    int (*truncate)(fs_file_t *file, uint64_t size);
    /* Makes the file `size` bytes long, and gives it disk blocks for all of them, in pieces that
     * can be freed one by one. NULL: see fs_allocate. */
    int (*allocate)(fs_file_t *file, uint64_t size);
    void (*close)(fs_file_t **file);
    int (*rename)(void *self, const char *from, const char *to);
    int (*remove)(void *self, const char *path);
    int (*mkdir)(void *self, const char *path); /* mode 0700; an existing directory is fine */
    int (*sync_dir)(void *self, const char *path);
    /* Calls `visit` for each name but . and .. , in no order; stops at the first non-zero answer.
     */
    int (*list)(void *self, const char *path, int (*visit)(void *hint, const char *name),
                void *hint);
    int (*remove_tree)(void *self,
                       const char *path); /* a directory and all below; absent is fine */
    /* Bytes that may still be written to the file system of `path`. */
    int (*space)(void *self, const char *path, uint64_t *bytes);
    /* A monotonic clock, to tell how long a call took. NULL: calls take no time. */
    uint64_t (*now_us)(void *self);
} fs_t;

const fs_t *fs_posix(void);
/* The same with a guard, which is borrowed. */
fs_t fs_posix_guarded(fs_guard_t *guard);

/* The same for a directory with borrowed files in it: symbolic links to files that stay as they
 * are. One can be read, and removed, which takes away the link; it is never written or renamed. */
fs_t fs_posix_shadow(void);

/* Call this after an attempt to open something has failed with the errno `error`, with `*waited_ms`
 * at 0 the first time. Returns true if the attempt should be repeated: after an interruption, and
 * after a pause if descriptors have been lacking for less than 10 s. */
bool fs_descriptor_await(int error, unsigned *waited_ms);
/* Like open() with O_CLOEXEC and mode 0600, but it waits in that way for a free descriptor. */
int fs_descriptor_open(const char *path, int flags);
/* Returns 0 if `path` leads to the open file `fd`, or to any file if `fd` is -1. DRAX_EGONE: it
 * leads elsewhere or nowhere. Other errors: that cannot be told now. */
int fs_descriptor_check(int fd, const char *path);

/* For these three, `guard` may be NULL. */
int fs_guard_check(const fs_guard_t *guard);
/* Takes the result `rc` of a call on `path`, and returns it. Keeps errno. */
int fs_guard_report(const fs_guard_t *guard, const char *path, int rc);
void fs_guard_created(const fs_guard_t *guard, const char *path);

/* Helpers over any fs. */

/* Syncs, and says how long that took. */
[[nodiscard]] int fs_sync_timed(const fs_t *fs, fs_file_t *file, uint64_t *took_us);
/* Extends a file of `from` bytes to `to` bytes that occupy disk space, by writing zeros if `fs`
 * has no faster way. After a failure the file may have any size in between. */
[[nodiscard]] int fs_allocate(const fs_t *fs, fs_file_t *file, uint64_t from, uint64_t to);
/* Opens or creates a file that has a fixed `size`, and reads it into `data`. A shorter file is
 * extended with zeros, which occupy disk space. */
[[nodiscard]] int fs_open_fixed(const fs_t *fs, const char *path, void *data, size_t size,
                                fs_file_t **out);
/* Replaces `path` by `size` bytes at once: temporary file, sync, rename, sync of the directory. */
[[nodiscard]] int fs_replace(const fs_t *fs, const char *directory, const char *name,
                             const void *data, size_t size);
/* Durably removes all that is in the directory `path`, but not the directory. Absent is fine. */
[[nodiscard]] int fs_empty(const fs_t *fs, const char *path);
/* Reads a small file whole into `data`; DRAX_ETOOLARGE when it does not fit. */
int fs_load(const fs_t *fs, const char *path, void *data, size_t capacity, size_t *size);

#endif
