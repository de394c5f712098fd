/* exposition.c: the text format; see exposition.h. */
#include "broker/stats/exposition.h"

#include <assert.h>
#include <inttypes.h>

#define SECONDS_BYTES 32

void metric_family(exposition_t *self, metric_kind_t kind, const char *name, const char *help) {
    static const char *const kinds[] = {"gauge", "counter", "histogram"};
    const char *suffix = kind == METRIC_COUNTER && !self->open_metrics ? "_total" : "";
    self->name = name;
    self->kind = kind;
    fprintf(self->out, "# HELP %s%s %s\n", name, suffix, help);
    if (kind != METRIC_UNTYPED)
        fprintf(self->out, "# TYPE %s%s %s\n", name, suffix, kinds[kind]);
}

static void line_begin(const exposition_t *self, const char *suffix, const char *labels) {
    fprintf(self->out, "%s%s", self->name, suffix);
    if (labels[0])
        fprintf(self->out, "{%s}", labels);
}

void metric_sample(const exposition_t *self, const char *labels, uint64_t value) {
    assert(self->name && self->kind != METRIC_HISTOGRAM);
    line_begin(self, self->kind == METRIC_COUNTER ? "_total" : "", labels);
    fprintf(self->out, " %" PRIu64 "\n", value);
}

void metric_single(exposition_t *self, metric_kind_t kind, const char *name, uint64_t value,
                   const char *help) {
    metric_family(self, kind, name, help);
    metric_sample(self, "", value);
}

/* Avoids %f and %g, which print a decimal comma if an embedded node's program has such a locale. */
static void seconds_format(char out[SECONDS_BYTES], uint64_t us) {
    int size = snprintf(out, SECONDS_BYTES, "%" PRIu64 ".%06" PRIu64, us / 1000000, us % 1000000);
    while (out[size - 1] == '0')
        size--;
    out[size - (out[size - 1] == '.')] = '\0';
}

void metric_seconds(const exposition_t *self, const char *suffix, const char *labels, uint64_t us) {
    char seconds[SECONDS_BYTES];
    seconds_format(seconds, us);
    line_begin(self, suffix, labels);
    fprintf(self->out, " %s\n", seconds);
}

void metric_histogram(const exposition_t *self, const char *labels, const timing_t *timing) {
    assert(self->name && self->kind == METRIC_HISTOGRAM);
    uint64_t count = 0;
    for (unsigned i = 0; i < TIMING_BUCKETS; i++) {
        char bound[SECONDS_BYTES] = "+Inf";
        if (i + 1 < TIMING_BUCKETS)
            seconds_format(bound, TIMING_FIRST_US << i);
        count += metric_get(&timing->buckets[i]);
        fprintf(self->out, "%s_bucket{%s%sle=\"%s\"} %" PRIu64 "\n", self->name, labels,
                labels[0] ? "," : "", bound, count);
    }
    metric_seconds(self, "_sum", labels, metric_get(&timing->sum_us));
    line_begin(self, "_count", labels);
    fprintf(self->out, " %" PRIu64 "\n", count);
}
