/* reader.h: reads a range page by page. Every page is read at the revision of the first one, which
 * the node keeps readable meanwhile (broker/message/etcd_request.h). */
#ifndef DRAX_ACTORS_ETCD_READER_H
#define DRAX_ACTORS_ETCD_READER_H

#include "actors/etcd/services/kv/selection.h"
#include "actors/etcd/services/task.h"

/* `failure` is NULL, or says that the revision is compacted or in the future. Any other
 * error ends the task instead. */
typedef void range_read_fn(task_t *task, const failure_t *failure);

/* The beginning of the struct of a method that reads ranges. */
typedef struct reader {
    task_t task;
    selection_t selection;
    uint64_t revision; /* the store's, when the first page was read; 0 before that */
    bool needs_quorum; /* later pages are linearizable, because storage has restarted */
    size_t held_bytes;
    range_read_fn *done;
} reader_t;

/* The revision at which a selection is read. 0: the current one, which is not known yet. */
int64_t reader_revision(const reader_t *self, const selection_t *selection);
size_t reader_page_bytes(const reader_t *self);
/* Writes the task's native request for the next page of a selection. */
void reader_page_encode(reader_t *self, const selection_t *selection);
/* Adds a page that was read to a selection. Returns false, and ends the task, if there is no
 * memory. */
bool reader_page_add(reader_t *self, selection_t *selection, const fields_t *page);
/* Whether an answer means only that the same page must be asked for again. */
bool reader_page_repeats(reader_t *self, const native_answer_t *answer);
/* If the revision cannot be read, returns why. NULL for a success, and for any other error. */
const failure_t *reader_unreadable(const reader_t *self, const native_answer_t *answer);

/* Replaces `selection` by the result of `request`, which is borrowed. Uses the task's native
 * request. */
void range_read(reader_t *self, const Etcd__RangeRequest *request, range_read_fn *done);
/* The `release` of a service whose struct begins with a reader. */
void range_release(task_t *task);

#endif
