/* direct_hook.h: how libdrax_node serves the clients in its own process: with direct gets
 * (actors/life/direct.h), with a line for all other calls (actors/life/host/lines.h), and with the
 * cluster secret with which those of a client instance log in to the members.
 *
 * libdrax has to export this function, but it is not part of the interface. The two libraries must
 * be of one release.
 */
#ifndef DRAX_BROKER_DIRECT_HOOK_H
#define DRAX_BROKER_DIRECT_HOOK_H

#include <stdint.h>
#include <zmq.h>

struct connect_keys;
struct drax;

typedef struct line line_t;

/* Which of the node's work a caller may do on its own thread. */
typedef enum {
    EFFORT_NONE,  /* it does not wait for its response */
    EFFORT_QUICK, /* whatever cannot block */
    EFFORT_SYNC   /* also a sync, which a disk that hangs could make outlast its timeout */
} effort_t;

/* `node` is the hint of drax_new_in. No hook may be called while the thread can be cancelled. */
typedef struct embedded_hooks {
    /* As direct_get. */
    bool (*get)(void *node, const void *request, size_t size, zmq_msg_t *response);
    /* Returns false if the node has no secret. */
    bool (*secret)(void *node, struct connect_keys *out);
    /* The node writes to the eventfd `wake_fd` when the line has responses or room again. */
    line_t *(*open)(void *node, int wake_fd);
    void (*close)(line_t *line);
    uint64_t (*id)(const line_t *line);
    /* Queues a request, which the node may not see before `flush`. False: not now. */
    bool (*send)(line_t *line, const void *request, size_t size);
    /* After any effort, the caller must ask `is_readable`, because it may not have been woken. */
    void (*flush)(void *node, uint64_t line_id, effort_t effort);
    bool (*is_readable)(const line_t *line);
    /* If it returns true, it has initialized `out`. */
    bool (*receive)(line_t *line, zmq_msg_t *out);
} embedded_hooks_t;

__attribute__((visibility("default"))) void drax_private_direct_set(struct drax *self,
                                                                    const embedded_hooks_t *hooks);

#endif
