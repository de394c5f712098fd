/* reader.h: reads a range of any size. Every page is read at the revision of the first one. */
#ifndef DRAX_ACTORS_ETCD_READER_H
#define DRAX_ACTORS_ETCD_READER_H

#include "actors/etcd/services/selection.h"
#include "actors/etcd/services/task.h"

/* `failure` is NULL, or says that the requested revision is compacted or in the future. Any other
 * error ends the task instead. */
typedef void range_read_fn(task_t *task, const failure_t *failure);

/* The beginning of the struct of a method that reads ranges. */
typedef struct reader {
    task_t task;
    selection_t selection;
    uint64_t revision; /* the store's, when the first page was read */
    size_t held_bytes;
    unsigned restarts;
    range_read_fn *done;
} reader_t;

/* Replaces `selection` by the result of `request`, which is borrowed. Uses the task's native
 * request. May end the task. */
void range_read(reader_t *self, const Etcd__RangeRequest *request, range_read_fn *done);
/* The `release` of a service whose struct begins with a reader. */
void range_release(task_t *task);

#endif
