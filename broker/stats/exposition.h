/* exposition.h: writes a node's metrics in the Prometheus text format or as OpenMetrics.
 *
 *   exposition.c    the format
 *   series.c        the series whose names start with drax_
 *   series_etcd.c   the series that etcd's alerts and dashboard read, under etcd's names
 *
 * The ports that serve this text need no login, so it has no keys and no user names.
 */
#ifndef DRAX_BROKER_EXPOSITION_H
#define DRAX_BROKER_EXPOSITION_H

#include <stdio.h>

#include "broker/stats/stats.h"

#define EXPOSITION_TEXT_TYPE "text/plain; version=0.0.4; charset=utf-8"
#define METRIC_LABELS_BYTES 192

typedef enum { METRIC_GAUGE, METRIC_COUNTER, METRIC_HISTOGRAM, METRIC_UNTYPED } metric_kind_t;

/* Set the first two fields. The caller checks `out` for errors, and ends OpenMetrics with # EOF. */
typedef struct exposition {
    FILE *out;
    bool open_metrics;
    const char *name; /* the metric family that is being written, without _total */
    metric_kind_t kind;
} exposition_t;

/* Begins a family. `name` is borrowed until the next family, and has no _total. */
void metric_family(exposition_t *self, metric_kind_t kind, const char *name, const char *help);
/* These add a series to the family. `labels` is what stands between the braces, or "". */
void metric_sample(const exposition_t *self, const char *labels, uint64_t value);
void metric_seconds(const exposition_t *self, const char *suffix, const char *labels, uint64_t us);
void metric_histogram(const exposition_t *self, const char *labels, const timing_t *timing);
/* A family with one series that has no labels. */
void metric_single(exposition_t *self, metric_kind_t kind, const char *name, uint64_t value,
                   const char *help);

/* Writes everything that `stats` has. It makes no system call except to write `out`. */
void exposition_write(exposition_t *self, const stats_t *stats);
/* The part of that which is not about processes or the etcd API, for an embedded node. */
void exposition_write_node(exposition_t *self, const stats_t *stats);
/* The part of that with etcd's names. */
void exposition_write_etcd(exposition_t *self, const stats_t *stats);
/* The part of that which drax-etcd counts itself, and so also knows without a supervisor. */
void exposition_write_calls(exposition_t *self, const stats_etcd_t *etcd);

#endif
