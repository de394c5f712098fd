/* kv_helper.h: temporary directories, and an ordered store that fails on demand. */
#ifndef DRAX_TESTS_KV_HELPER_H
#define DRAX_TESTS_KV_HELPER_H

#include "store/kv/kv.h"

/* Waits until another thread has made the condition true, and fails the test after a minute. */
#define AWAIT(condition)                                                                           \
    for (int waited_ms = 0; !(condition); waited_ms++) {                                           \
        assert_in_range(waited_ms, 0, 60000);                                                      \
        (void) usleep(1000);                                                                       \
    }

typedef struct temp_dir {
    char path[256];
} temp_dir_t;

void temp_dir_make(temp_dir_t *out);
void temp_dir_remove(temp_dir_t *self);
/* The path of `name` in the directory. It is valid until the thread's next call. */
const char *temp_dir_path(const temp_dir_t *self, const char *name);
/* The same for the first or the last name that matches `pattern`. There must be one. */
const char *temp_dir_first(const temp_dir_t *self, const char *pattern);
const char *temp_dir_last(const temp_dir_t *self, const char *pattern);
/* Overwrites bytes of a file. A negative offset counts from its end. */
void file_overwrite(const char *path, long offset, const char *bytes);

/* As kv_memory_open and kv_leveldb_open, which must succeed. */
kv_t *kv_in_memory(void);
kv_t *kv_on_disk(const char *directory, bool create);
/* Writes the batch and destroys it. Returns the result of kv_write. */
int kv_commit(kv_t *kv, kv_batch_t **batch, bool sync);
/* The number of pairs, all of which must be readable. */
unsigned kv_pairs_count(kv_t *kv);

/* An empty store in memory (kv_memory.c). */
int kv_memory_open(kv_t **out);
/* Whether such a store has an open iterator. */
bool kv_memory_viewed(kv_t *kv);

/* Passes everything on to `inner` (taken over) until `*calls_left` calls that can fail were made;
 * the next ones all fail with `code`. A negative *calls_left never fails. */
kv_t *kv_faulty_new(kv_t *inner, long *calls_left, int code);
/* How many iterators such a store has made. */
unsigned kv_faulty_iterators(const kv_t *kv);
/* How often such a store was to give memory back. */
unsigned kv_faulty_releases(const kv_t *kv);

/* As storage_options_t's kv_open: nothing was flushed, and what the state has is in the journal. */
int kv_memory_anew(void *hint, kv_t **out, const char *directory, bool create);

#endif
