/* nest.h: gives the nested layout to a data directory in which no node has run (broker/layout.h).
 *
 * A restore cannot know how its node will start, so it writes a flat store. Its files move down,
 * and the identity moves last. Until then, the survey says HOME_HALF_NESTED, nothing else uses
 * the directory, and the next start in the place of etcd resumes the move.
 *
 * A store that is part of a container's image cannot be moved, and stays flat.
 */
#ifndef DRAX_STORE_HOME_NEST_H
#define DRAX_STORE_HOME_NEST_H

#include <stddef.h>

/* For a plan with DIRECTORY_NEST. Takes and releases the lock of `data`, which need not exist. On
 * failure, `detail` gets the reason. DRAX_EINUSE: another process has the lock. DRAX_EAGAIN: the
 * directory has changed since the plan. Other errors as of error_of_errno. */
[[nodiscard]] int home_nest(const char *data, char *detail, size_t detail_size);

#endif
