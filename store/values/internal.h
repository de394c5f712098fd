/* internal.h: what the files of the value log share.
 *
 *   segments.c   the list of segments, reading them and removing them
 *   append.c     writing to the newest one
 */
#ifndef DRAX_STORE_VALUES_INTERNAL_H
#define DRAX_STORE_VALUES_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "broker/limits.h"
#include "store/values/value_log.h"

typedef struct segment {
    uint32_t number;
    uint64_t bytes; /* that are committed */
    uint64_t size;  /* of the file; it is greater while a spare is being overwritten */
    bool fresh;     /* it is new, and nothing is committed yet */
    bool condemned;
    uint64_t pinned;  /* see value_log_pin */
    uint64_t retired; /* the mark of value_log_retire; 0: it is not retired */
    bool spare;       /* it is retired, and no reader can see it */
    fs_file_t *file;  /* for reading; NULL: it is not open */
    unsigned readers; /* that are using `file` */
} segment_t;

/* The segment that is being written. */
typedef struct tail {
    fs_file_t *file; /* NULL: there is none */
    uint32_t number;
    uint64_t written;  /* where the next write goes */
    uint64_t unsynced; /* the part of it that is not synced */
    uint64_t sync_us;  /* how long the last sync took */
    buffer_t pending;  /* follows what is written */
} tail_t;

struct value_log {
    value_log_options_t options;
    fs_t fs;
    char parent[LIMIT_PATH_BYTES];
    char directory[LIMIT_PATH_BYTES];
    _Atomic uint64_t bytes;
    _Atomic uint32_t last_number; /* that any segment has had */

    pthread_mutex_t lock; /* guards the next three lines; not held while data is read or written */
    segment_t *segments;  /* in the order of their numbers */
    size_t count, capacity;
    size_t open_files, evicted; /* `evicted`: where the search for a file to close goes on */

    /* For the writer only. */
    tail_t tail, other; /* see value_log_switch */
    bool loading, load_failed;
    value_segment_t *added; /* the segments written to since the last commit, with their sizes */
    size_t added_count, added_capacity;
};

void log_segment_path(const value_log_t *self, uint32_t number, char out[LIMIT_PATH_BYTES]);
/* Lists a new, empty segment, whose number must be the highest. DRAX_ENOMEM. */
[[nodiscard]] int log_segment_add(value_log_t *self, uint32_t number);
/* Gives the file of a spare to the new segment `number`, and opens it. False: there is none. */
bool log_spare_take(value_log_t *self, uint32_t number, fs_file_t **out);
uint64_t log_segment_file_size(value_log_t *self, uint32_t number);
/* Cuts off what the open file of a listed segment has after `end`, if it can. */
void log_segment_cut(value_log_t *self, uint32_t number, fs_file_t *file, uint64_t end);
/* Sets the committed size of a listed segment. */
void log_segment_resize(value_log_t *self, uint32_t number, uint64_t bytes);
/* Removes a segment that has no committed value, from the list and from the disk. */
void log_segment_remove(value_log_t *self, uint32_t number);
/* Reads the first `size` bytes of a value without verifying them. DRAX_ECORRUPT. */
int log_segment_read(value_log_t *self, const reference_t *reference, uint8_t *out, size_t size);

#endif
