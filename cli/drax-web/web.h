/* web.h: drax-web, the only process of a node that serves HTTP (docs/reference/MONITORING.md).
 *
 *   main.c      start and stop, as a child of the supervisor
 *   server.c    connections, routing, host checks and headers
 *   metrics.c   /metrics                from the metrics in shared memory (stats.h)
 *   health.c    /livez, /health, ...    likewise
 *   cluster.c   /api/cluster            as a client of all members
 *   checkup.c   doctor's findings       from the reports of cluster.c
 *   changes.c   recent changes          as a client of all members
 *   keys.c      /api/keys, /api/value   as a client of this node
 *   locks.c     /api/locks              likewise
 *   history.c   /api/history            likewise, with difference.c
 *   sizes.c     /api/sizes              likewise
 *   backup.c    the metrics of backups  likewise
 *   grants.c    what the web UI may read
 *   search.c    which keys a search finds
 *   files.c     the web UI, from page/
 *   exchange.c  one request and its response
 *
 * Invariants
 *  1. It never writes to the store, and sends requests only to answer an HTTP request.
 *  2. If the node has a cluster secret file, it shows only keys that WEB_USER may read. If
 *     not, it shows keys only on a loopback address, or with --open.
 */
#ifndef DRAX_WEB_H
#define DRAX_WEB_H

#include <microhttpd.h>
#include <pthread.h>
#include <stdio.h>

#include "broker/base/web_user.h"
#include "broker/config/config.h"
#include "broker/stats/stats.h"
#include "cli/drax-web/checkup.h"
#include "cli/status/backups.h"
#include "cli/status/collector.h"

/* Shared by the threads of all connections. */
typedef struct web {
    settings_t settings;
    const stats_t *stats;
    drax_t *drax;
    pthread_mutex_t lock; /* protects the next seven fields */
    collector_t *collector;
    json_t *report;
    int report_error;
    uint64_t report_us;
    checkup_t checkup;
    json_t *changes;
    size_t changes_turn;          /* which member is asked for them next */
    pthread_mutex_t backups_lock; /* protects the next two fields */
    backups_t backups;
    uint64_t backups_us; /* when they may be read again */
} web_t;

typedef struct exchange {
    web_t *web;
    struct MHD_Connection *connection;
    const char *path;
    /* The response. It starts as an empty plain text with status 200. */
    unsigned status;
    const char *type;
    FILE *body;
} exchange_t;

/* The value of a query parameter. `data` is NULL if the URL has no such parameter. */
slice_t exchange_argument(const exchange_t *self, const char *name);
/* Reads a parameter that is a number. A missing one is 0. Returns false if it is not a number. */
bool exchange_number(const exchange_t *self, const char *name, uint64_t *out);
const char *exchange_header(const exchange_t *self, const char *name); /* "" if it is missing */
/* Responds with `json`, and takes ownership of it. NULL means that memory ran out. */
void exchange_json(exchange_t *self, json_t *json);
/* Responds with the HTTP equivalent of `error`, the result of a failed call to the node. */
void exchange_fail(exchange_t *self, int error);
/* The bytes as a string in base64. NULL: out of memory. */
json_t *bytes_json(const void *data, size_t size);

/* The user whose rights apply, or NULL if the node has no cluster secret file (grants.c). */
const char *web_user(const web_t *web);
/* Responds with the directories that the web UI may show (grants.c). */
void grants_serve(exchange_t *exchange);
/* Returns 0 if the web UI may show `key`, even if that does not exist. Otherwise an error of
 * drax_get (keys.c). */
int key_read_check(const web_t *web, slice_t key);
/* The lock of `key` as in `lock_list`, but without the key. NULL: it is not locked (locks.c). */
int lock_read(const web_t *web, slice_t key, json_t **out);
/* Whether `key`, which is in `directory`, is locked. `all` starts as NULL, and keeps the locks of
 * that directory for further calls. The caller destroys it (locks.c). */
int lock_check(const web_t *web, slice_t directory, slice_t key, drax_result_t **all, bool *out);
/* An array of the parts of both values. NULL: out of memory (difference.c). */
json_t *difference_json(slice_t old, slice_t new);
/* Adds the field "changes", oldest first, to a new report (changes.c). */
void changes_add(web_t *self);
/* What this node knows about the daily backups, or last knew if it does not respond (backup.c). */
backups_t backups_recent(web_t *self);

void metrics_serve(exchange_t *exchange);
void livez_serve(exchange_t *exchange);
void readyz_serve(exchange_t *exchange);
void health_serve(exchange_t *exchange);
void cluster_serve(exchange_t *exchange);
void keys_serve(exchange_t *exchange);
void value_serve(exchange_t *exchange);
void locks_serve(exchange_t *exchange);
void history_serve(exchange_t *exchange);
void sizes_serve(exchange_t *exchange);
void files_serve(exchange_t *exchange);

/* One address of --http. */
typedef struct server {
    web_t *web;
    bool hides_keys;
    struct MHD_Daemon *daemon;
} server_t;

/* Serves on `listener`, and takes ownership of it, until MHD_stop_daemon. Returns false on
 * failure. */
bool server_start(server_t *self, int listener);

#endif
