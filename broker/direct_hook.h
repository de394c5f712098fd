/* direct_hook.h: how libdrax_node offers its clients direct gets (actors/life/direct.h), and the
 * cluster secret with which those of a client instance log in to the members.
 *
 * libdrax has to export this function, but it is not part of the interface. The two libraries must
 * be of one release.
 */
#ifndef DRAX_BROKER_DIRECT_HOOK_H
#define DRAX_BROKER_DIRECT_HOOK_H

#include <stdbool.h>
#include <zmq.h>

struct connect_keys;
struct drax;

/* As direct_get. `hint` is that of drax_new_in. */
typedef bool direct_hook_fn(void *hint, const void *request, size_t size, zmq_msg_t *response);
/* Returns false if the node has no secret. */
typedef bool secret_hook_fn(void *hint, struct connect_keys *out);

__attribute__((visibility("default"))) void
drax_private_direct_set(struct drax *self, direct_hook_fn *hook, secret_hook_fn *secret);

#endif
