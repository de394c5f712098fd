/* takeover.h: converts the data directory of a single etcd, as a restore or a clean stop leaves it.
 *
 * A converted member could not talk to other members, and Drax cannot replay etcd's log. So etcd
 * must have been alone, and its database must have the log's last entry.
 *
 *   1. The database is restored as a nested store in the subdirectory CONVERSION_NAME, and must
 *      leave room for writes.
 *   2. etcd's member/ and Drax's member/ change places.
 *   3. The subdirectory, which is now a data directory of etcd, gets the name before-drax-N.
 *
 * Release 0.6.0 has restored a flat store instead. If it has passed step 2, that store moves up.
 *
 * Invariants
 *  1. Each step is durable before the next begins, and none changes a file of etcd.
 *  2. Until step 2, etcd may run again, so each attempt discards what an earlier one has restored.
 *  3. From then on, etcd's files in the subdirectory mark the unfinished takeover
 *     (home_half_taken). Nothing else uses the data directory, and a start resumes the takeover.
 */
#ifndef DRAX_STORE_HOME_TAKEOVER_H
#define DRAX_STORE_HOME_TAKEOVER_H

#include "broker/config/config.h"

typedef struct takeover_options {
    const log_t *log;
    void (*progress)(void *hint); /* is called for each percent of the conversion */
    void *hint;
    /* storage_first_start_bytes, which this layer cannot call. */
    uint64_t (*room_needed)(uint64_t volume_bytes, uint64_t state_bytes);
} takeover_options_t;

/* For a plan with DIRECTORY_TAKE_OVER. On failure, `detail` gets the reason and advice, and the
 * data directory is either unchanged or marked. */
[[nodiscard]] int home_take_over(const settings_t *settings, const takeover_options_t *options,
                                 char *detail, size_t detail_size);

/* Fails as home_take_over would before its first step, but changes nothing. */
int home_takeover_check(const settings_t *settings, char *detail, size_t detail_size);

#endif
