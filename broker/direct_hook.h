/* direct_hook.h: how libdrax_node offers direct gets (actors/life/direct.h) to its clients.
 *
 * libdrax has to export this function, but it is not part of the interface. The two libraries must
 * be of one release.
 */
#ifndef DRAX_BROKER_DIRECT_HOOK_H
#define DRAX_BROKER_DIRECT_HOOK_H

#include <stdbool.h>
#include <zmq.h>

struct drax;

/* As direct_get. `hint` is that of drax_new_in. */
typedef bool direct_hook_fn(void *hint, const void *request, size_t size, zmq_msg_t *response);

__attribute__((visibility("default"))) void drax_private_direct_set(struct drax *self,
                                                                    direct_hook_fn *hook);

#endif
