/* pager.h: sends the pairs of a range while it reads them, so that any range needs the memory of
 * only about two pages.
 *
 *   first pages --> for gRPC, measure the rest --> send the other pages as the client takes them
 *
 * gRPC holds the first pages back until the size is known: one page, or as many as
 * call_may_hold_back allows. A range that ends within them is walked only once.
 *
 * Measuring reads only keys and the sizes of values. A range that is not in the order of its keys
 * has to be collected and sorted first, and is then sent in the same way.
 */
#ifndef DRAX_ACTORS_ETCD_PAGER_H
#define DRAX_ACTORS_ETCD_PAGER_H

#include "actors/etcd/services/kv/reader.h"

typedef enum { PAGER_RANGE, PAGER_RANGE_STREAM, PAGER_DELETION } pager_form_t;

typedef struct pager pager_t;
typedef void pager_fn(pager_t *self);

/* The beginning of the struct of a method that sends a range. */
struct pager {
    reader_t reader;
    pager_form_t form;
    uint64_t deleted;  /* by a deletion that has been applied */
    size_t parts;      /* that have been sent */
    size_t sorted;     /* how many of the sorted pairs have been sent */
    bool awaits_drain; /* it continues in pager_drained */
    /* The earlier pages had been sent when the latest one arrived. */
    bool client_keeps_up;
    selection_t measure;
    uint64_t measured_bytes;
    pager_fn *measured;
    timeout_t pin_due;
    native_request_t pin;
};

/* Sends the result of `request`, which is borrowed, and ends the task. If the reader has a
 * `revision`, the pairs are read from the history without a quorum. */
void pager_send(pager_t *self, const Etcd__RangeRequest *request, pager_form_t form);
/* Only measures it, into `measured_bytes` and `measure.passed`. If it is too large for the call,
 * this ends the task instead of calling `measured`. The revision stays pinned afterwards. */
void pager_measure(pager_t *self, const Etcd__RangeRequest *request, pager_fn *measured);

/* Writes a cheap request that pins a revision, or the current one if that is 0. */
void pager_pin_encode(const Etcd__RangeRequest *request, int64_t revision, encoder_t *out);

/* For the service_t. */
void pager_drained(task_t *task);
void pager_release(task_t *task);

#endif
