/* metrics.c: names the methods in the node's metrics, and answers /metrics without the services. So
 * a scrape needs no login, no quorum and no gateway. */
#include <stdlib.h>
#include <string.h>

#include "actors/etcd/transport/internal.h"
#include "broker/stats/exposition.h"

_Static_assert(ETCD_METHOD_END <= STATS_ETCD_METHODS, "each method needs room for its metrics");

/* `path` is /SERVICE/METHOD. */
static void labels_write(stats_etcd_method_t *out, const char *path, shape_t shape) {
    static const char *const types[] = {[SHAPE_UNARY] = "unary",
                                        [SHAPE_RESPONSE_STREAM] = "server_stream",
                                        [SHAPE_STREAMS] = "bidi_stream"};
    const char *service = path + 1;
    size_t size = strcspn(service, "/");
    snprintf(out->labels, sizeof out->labels,
             "grpc_method=\"%s\",grpc_service=\"%.*s\",grpc_type=\"%s\"", service + size + 1,
             (int) size, service, types[shape]);
}

/* etcd's dashboard takes the calls that have started and not ended for open streams. */
static void lost_calls_end(stats_etcd_method_t *method) {
    uint64_t ended = 0;
    for (size_t code = 0; code < STATS_ETCD_CODES; code++)
        ended += metric_get(&method->handled[code]);
    metric_add(&method->handled[GRPC_UNAVAILABLE], metric_get(&method->started) - ended);
}

void metrics_open(stats_etcd_t *stats) {
    static const struct {
        const char *path;
        shape_t shape;
    } methods[ETCD_METHOD_END] = {
#define ROW(id, name, shape, type, message, grpc, ...) {grpc, SHAPE_##shape},
        ETCD_METHODS(ROW)
#undef ROW
    };
    bool restarted = metric_get(&stats->method_count) != 0;
    for (size_t i = 0; i < ETCD_METHOD_END; i++) {
        if (restarted)
            lost_calls_end(&stats->methods[i]);
        else
            labels_write(&stats->methods[i], methods[i].path, methods[i].shape);
    }
    atomic_store(&stats->method_count, ETCD_METHOD_END);
}

/* The caller frees `*text`, also after a failure. False: out of memory. */
static bool text_make(const server_options_t *options, char **text, size_t *size) {
    exposition_t writer = {.out = open_memstream(text, size)};
    if (!writer.out)
        return false;
    if (options->node_stats)
        exposition_write(&writer, options->node_stats);
    else
        exposition_write_calls(&writer, options->stats);
    bool whole = !ferror(writer.out);
    return fclose(writer.out) == 0 && whole && *text;
}

bool metrics_answer(stream_t *stream, problem_t *problem) {
    server_t *server = stream->server;
    if (stream_waits(stream, BUDGET_RESPONSES))
        return true;
    if (server->scraped) {
        stream_wake(stream);
        return true;
    }
    server->scraped = true;
    char *text = NULL;
    size_t size = 0;
    bool made = text_make(&server->options, &text, &size);
    if (made && memory_for_response(stream, size)) /* or else it is made again after the wait */
        stream_reply(stream, text, size);
    free(text);
    return made || problem_no_memory(problem);
}
