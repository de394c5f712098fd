/* metrics.c: an embedded node's metrics, as text. The actors count in the node's own stats_t. */
#include <stdlib.h>
#include <unistd.h>

#include "actors/node/internal.h"
#include "broker/base/standing.h"
#include "broker/stats/exposition.h"

/* A valid address has no character that a label would have to escape. */
static void client_write(drax_node_t *self, exposition_t *writer) {
    const bool client = metric_get(&self->stats.gateway.standing) == STANDING_CLIENT;
    char member[sizeof self->stats.gateway.member], labels[sizeof member + sizeof "member=\"\""];
    (void) stats_text_get(self->stats.gateway.member, sizeof member, member);
    snprintf(labels, sizeof labels, "member=\"%s\"", member);
    metric_family(
        writer, METRIC_GAUGE, "drax_client_instance",
        "1 if the cluster is full, and the member in the label serves this node's calls.");
    metric_sample(writer, client ? labels : "", client);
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
    if (self->settings.voters)
        client_write(self, &writer);
    bool whole = !ferror(writer.out);
    if (fclose(writer.out) != 0 || !whole || !text) {
        free(text);
        return DRAX_ERR_NO_MEMORY;
    }
    *out = text;
    return 0;
}
