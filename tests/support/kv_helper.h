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
