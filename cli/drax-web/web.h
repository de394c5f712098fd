/* web.h: drax-web, the one process of a node that speaks HTTP (docs/MONITORING.md).
 *
 *   main.c      its life, as a child of the supervisor
 *   server.c    connections, who may ask for what, headers
 *   metrics.c   /metrics                from the figures that the actors share (stats.h)
 *   health.c    /livez, /readyz         likewise
 *   cluster.c   /api/cluster            as a client of all members
 *   keys.c      /api/keys, /api/value   as a client of this node
 *   files.c     the page, from page/
 *   exchange.c  one request and its answer
 *
 * Invariants
 *  1. It writes nothing to the store, and asks for nothing while nobody looks at the page.
 *  2. Where the node has a key, the node judges each read of a key by the grants of WEB_USER.
 */
#ifndef DRAX_WEB_H
#define DRAX_WEB_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdio.h>

#include "broker/config/config.h"
#include "broker/stats/stats.h"
#include "cli/survey/survey.h"

#define WEB_USER "web"

/* Shared by the threads of all connections. */
typedef struct web {
    settings_t settings;
    const stats_t *stats;
    drax_t *drax;
    pthread_mutex_t lock; /* of the next four */
    survey_t *survey;
    json_t *report;
    int report_error;
    uint64_t report_us;
} web_t;

typedef struct exchange {
    web_t *web;
    struct MHD_Connection *connection;
    const char *path;
    /* The answer; at first 200, plain text, empty. */
    unsigned status;
    const char *type;
    FILE *body;
} exchange_t;

/* The bytes of an argument in the URL; `data` is NULL when there is none of that name. */
slice_t exchange_argument(const exchange_t *self, const char *name);
const char *exchange_header(const exchange_t *self, const char *name); /* "": none */
/* Takes `json` over; NULL stands for a lack of memory. */
void exchange_json(exchange_t *self, json_t *json);
/* A call to the node ended with `error`. */
void exchange_fail(exchange_t *self, int error);

void metrics_serve(exchange_t *exchange);
void livez_serve(exchange_t *exchange);
void readyz_serve(exchange_t *exchange);
void cluster_serve(exchange_t *exchange);
void keys_serve(exchange_t *exchange);
void value_serve(exchange_t *exchange);
void files_serve(exchange_t *exchange);

/* Serves at `listener`, which it takes over, until MHD_stop_daemon. NULL: it cannot. */
struct MHD_Daemon *server_start(web_t *web, int listener);

#endif
