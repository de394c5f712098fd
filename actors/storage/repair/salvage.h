/* salvage.h: makes a snapshot of everything in a stopped node's data directory.
 *
 * The whole journal is applied, because an entry that is not known to be committed may still have
 * been acknowledged. Damaged data is logged and left out. So no node may be started from the data
 * directory afterwards.
 */
#ifndef DRAX_ACTORS_STORAGE_REPAIR_SALVAGE_H
#define DRAX_ACTORS_STORAGE_REPAIR_SALVAGE_H

#include "broker/log.h"
#include "broker/pack/payload.h"

typedef struct salvaged {
    uint64_t revision;
    uint64_t term, index; /* of the last entry */
    bool incomplete;      /* data was left out */
} salvaged_t;

/* Opens `home`, which must be a shadow of the data directory (store/home/shadow.h), and passes the
 * snapshot's chunks to `chunk` in order. An error from `chunk` ends the call. If the state turns
 * out to be damaged, the chunks may start again at number 0.
 *
 * `detail` must be empty, and receives a sentence on failure. Fails with DRAX_ECORRUPT if no
 * consistent state can be recovered, or with DRAX_ENOSPC, DRAX_EIO, DRAX_ENOMEM or DRAX_EVERSION.
 */
[[nodiscard]] int storage_salvage(const char *home, const log_t *log,
                                  int (*chunk)(void *hint, uint64_t number, slice_t bytes),
                                  void *hint, salvaged_t *out, char *detail, size_t detail_size);

#endif
