/* metrics.c: an embedded node's metrics, as text. The actors count in the node's own stats_t. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "actors/node/internal.h"
#include "broker/stats/exposition.h"

/* An embedded node cannot have --etcd, so `doctor` must not advise it to be like the others. */
static void setting_add(void *stats, const char *name, const char *value) {
    if (strcmp(name, "etcd") != 0)
        stats_setting_add(stats, name, value);
}

void node_metrics_open(drax_node_t *self) {
    settings_common(&self->settings, setting_add, &self->stats);
    self->stats.portless = self->unbound || self->ports.route;
}

int drax_node_metrics(drax_node_t *self, char **out) {
    char *text = NULL;
    size_t size;
    *out = NULL;
    if (self->process != getpid())
        return DRAX_ERR_CLOSED;
    exposition_t writer = {.out = open_memstream(&text, &size)};
    if (!writer.out)
        return DRAX_ERR_NO_MEMORY;
    exposition_write_node(&writer, &self->stats);
    metric_single(&writer, METRIC_COUNTER, "drax_direct_gets",
                  timing_count(&self->stats.gateway.direct_gets.took) +
                      timing_count(&self->stats.gateway.direct_exists.took),
                  "Number of get and exists calls that were answered on the caller's thread.");
    bool whole = !ferror(writer.out);
    if (fclose(writer.out) != 0 || !whole || !text) {
        free(text);
        return DRAX_ERR_NO_MEMORY;
    }
    *out = text;
    return 0;
}
