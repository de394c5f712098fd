/* availability.h: whether a node serves its clients, and why not. The gateway decides that
 * (actors/gateway/probe.h), and reports it in `status` and in its metrics. */
#ifndef DRAX_BROKER_BASE_AVAILABILITY_H
#define DRAX_BROKER_BASE_AVAILABILITY_H

#include <stdbool.h>

#include "broker/base/slice.h"

/* Storage answers for this long during a sync. Then it falls silent until the sync has ended, which
 * is how the gateway notices a disk that hangs. */
#define SYNC_OVERDUE_MS 1000U

typedef enum {
    AVAILABILITY_STARTING,
    AVAILABILITY_SERVING,
    AVAILABILITY_STALLED, /* its reads fail, but nothing shows that another node would do better */
    /* For these reasons, it has stepped aside: */
    AVAILABILITY_NOT_MEMBER,
    AVAILABILITY_STORAGE_DOWN,
    AVAILABILITY_LEFT_BEHIND,
    AVAILABILITY_END
} availability_t;

static inline bool availability_is_open(availability_t self) {
    return self == AVAILABILITY_SERVING || self == AVAILABILITY_STALLED;
}

static inline bool availability_is_aside(availability_t self) {
    return self >= AVAILABILITY_NOT_MEMBER;
}

/* Its name in `status`, and a sentence for errors and logs. */
const char *availability_name(availability_t self);
const char *availability_text(availability_t self);
/* An unknown name means AVAILABILITY_SERVING, because older releases report none. */
availability_t availability_parse(slice_t name);

#endif
