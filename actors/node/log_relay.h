/* log_relay.h: passes the node's log to the program's callback, on a thread of its own.
 *
 * An actor's turn may run on the program's thread. A callback in that turn could wait for a lock
 * that this thread holds, or for a call that needs the same actor. So lines are queued instead. The
 * thread exists only while there are lines.
 */
#ifndef DRAX_ACTORS_NODE_LOG_RELAY_H
#define DRAX_ACTORS_NODE_LOG_RELAY_H

#include <pthread.h>
#include <sys/queue.h>

#include "broker/log.h"
#include "drax_node.h"

/* If the callback falls this far behind, further lines are dropped, and a warning counts them. */
constexpr uint64_t LOG_RELAY_LINES = 4096;

typedef struct log_relay {
    drax_node_log_fn *log; /* NULL: none */
    void *hint;
    pthread_mutex_t lock; /* for the fields below */
    pthread_cond_t changed;
    STAILQ_HEAD(, relayed) lines;
    uint64_t queued, passed, dropped;
    bool running;
} log_relay_t;

void log_relay_open(log_relay_t *self, drax_node_log_fn *log, void *hint);
/* `hint` is the relay. */
log_sink_fn log_relay_sink;
/* Returns when the callback has had all earlier lines. If nothing logs any more, the relay may be
 * freed then. */
void log_relay_flush(log_relay_t *self);

#endif
