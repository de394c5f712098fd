/* salvage.h: all that a stopped node's home holds, as a snapshot.
 *
 * The journal counts to its end: what is not known to be committed may have been acknowledged. What
 * is damaged is told and left out. So the home must not be gone on from.
 */
#ifndef DRAX_ACTORS_STORAGE_SALVAGE_H
#define DRAX_ACTORS_STORAGE_SALVAGE_H

#include "broker/log.h"
#include "broker/pack/payload.h"

typedef struct salvaged {
    uint64_t revision;
    uint64_t term, index; /* of the last entry */
} salvaged_t;

/* Opens `home`, a borrowed one (store/home/shadow.h), and gives the snapshot's chunks, in order, to
 * `chunk`, whose failure ends it. May begin anew, with chunk 0, when the state proves damaged.
 * `detail`, empty so far, gets a sentence on failure. DRAX_ECORRUPT: nothing whole is left;
 * DRAX_ENOSPC, DRAX_EIO, DRAX_ENOMEM, DRAX_EVERSION. */
int storage_salvage(const char *home, const log_t *log,
                    int (*chunk)(void *hint, uint64_t number, slice_t bytes), void *hint,
                    salvaged_t *out, char *detail, size_t detail_size);

#endif
