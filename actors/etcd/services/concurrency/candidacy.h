/* candidacy.h: the queue behind an etcd lock or election, which is made of ordinary keys.
 *
 * Each candidate has the key NAME/LEASE, with its lease id in hexadecimal, attached to that lease.
 * The key that was created first holds the lock or leads. etcd's client libraries build the same
 * queue themselves, so they and these services exclude each other.
 */
#ifndef DRAX_ACTORS_ETCD_CANDIDACY_H
#define DRAX_ACTORS_ETCD_CANDIDACY_H

#include "actors/etcd/services/kv/reader.h"

/* The beginning of the struct of a method that reads a queue. */
typedef struct candidates {
    reader_t reader;
    buffer_t bounds;          /* NAME/ and NAME0 */
    Etcd__RangeRequest range; /* of the whole queue, oldest first, with a limit of 1 */
    upstream_watch_t upstream;
    size_t kept_bytes;
} candidates_t;

/* Prepares `range`, and `upstream` except for its span. Returns false, and ends the task, if the
 * name is too long or there is no memory. */
bool candidates_open(candidates_t *self, ProtobufCBinaryData name,
                     const upstream_watch_handler_t *handler);
/* Follows the changes of `span` after the revision of the last read. */
void candidates_watch(candidates_t *self, span_t span);
/* The `release` of such a method. */
void candidates_release(task_t *task);

/* Writes a transaction that, if `key` was created at the revision `created`, does `put`, or else
 * deletes the key if `put` is NULL. */
void candidacy_change_encode(encoder_t *out, slice_t key, int64_t created,
                             const Etcd__PutRequest *put);

#endif
