/* pools.c: how large the gateway's pools are, and what `status` reports about them.
 *
 * Under a memory limit a pool gets a fraction of the gateway's memory. The fractions add up to more
 * than one, because a single user fills only half of each pool.
 */
#include "actors/gateway/limits/pools.h"
#include "actors/gateway/admission.h"
#include "broker/base/minmax.h"
#include "broker/limits.h"
#include "broker/message/past.h"
#include "broker/pack/map.h"

typedef struct pool_spec {
    const char *name; /* in `status`; NULL: not reported, because any heavy load fills it */
    size_t least, most;
    size_t bytes_per_unit; /* the pool gets one unit per this many bytes of the gateway's memory */
} pool_spec_t;

/* The lower bounds let a single user reach the documented limits of one connection. */
static const pool_spec_t POOLS[POOL_COUNT] = {
    [POOL_ACCOUNTS] = {"active_connections", LIMIT_CLIENT_CONNECTIONS, LIMIT_CLIENT_CONNECTIONS, 1},
    [POOL_REQUESTS] = {"requests", 2 * (size_t) LIMIT_CLIENT_PENDING, LIMIT_GATEWAY_PENDING, 1536},
    [POOL_REQUEST_BYTES] = {"request_bytes", 1, LIMIT_GATEWAY_PENDING_BYTES, 6},
    [POOL_LIGHT_BYTES] = {NULL, 0, 0, 1}, /* only counted */
    [POOL_READ_BYTES] = {NULL, 1, ADMISSION_ALL_BYTES, 12},
    [POOL_UNSENT_BYTES] = {"answer_bytes", 1, LIMIT_GATEWAY_PENDING_BYTES, 6},
    [POOL_WATCHES] = {"watches", LIMIT_GATEWAY_WATCHES, LIMIT_GATEWAY_WATCHES, 1},
    [POOL_WATCH_BYTES] = {"watch_bytes", 16U << 20, LIMIT_GATEWAY_WATCH_BYTES, 3},
    [POOL_HISTORY_QUERIES] = {NULL, 4, GATEWAY_QUESTIONS, 6U << 20},
    [POOL_VIEWS] = {"large_watches", PAST_VIEWS, PAST_VIEWS, 1},
};

/* A pool is reported once 1/REPORTED_PARTS of it is used. It is reported as full when its largest
 * user has room for less than 1/FULL_PARTS of it. */
#define REPORTED_PARTS 4U
#define FULL_PARTS 16U

/* ---- sizes ---- */

static size_t pool_size(const pool_spec_t *spec, uint64_t memory_bytes) {
    if (!memory_bytes || memory_bytes >= LIMIT_ACTOR_BYTES)
        return spec->most;
    size_t size = memory_bytes / spec->bytes_per_unit;
    size = MAX_OF(size, spec->least);
    return MIN_OF(size, spec->most);
}

void gateway_pools_size(shares_t *shares, uint64_t memory_bytes) {
    for (pool_t pool = 0; pool < POOL_COUNT; pool++)
        shares_resize(shares, pool, pool_size(&POOLS[pool], memory_bytes));
}

/* ---- status ---- */

typedef struct report {
    const char *name;
    const share_t *largest;
    pool_use_t use;
} report_t;

static void report_pack(const report_t *report, buffer_t *out) {
    pool_use_t soon = report->use;
    soon.used += soon.size / FULL_PARTS;
    soon.held += soon.size / FULL_PARTS;
    map_t map = map_begin(out);
    map_str(&map, "pool", report->name);
    map_uint(&map, "size", report->use.size);
    map_uint(&map, "used", report->use.used);
    map_str(&map, "user", report->largest->name);
    map_uint(&map, "held", report->use.held);
    map_bool(&map, "full", !share_allows(report->largest->kind, soon, 1));
}

static bool is_reported(const report_t *report) {
    return report->name && report->use.used &&
           report->use.used >= report->use.size / REPORTED_PARTS;
}

void gateway_pools_pack(shares_t *shares, pool_use_t connections, const sender_t *holder,
                        buffer_t *out) {
    report_t reports[POOL_COUNT + 1] = {{"connections", shares_find(shares, holder), connections}};
    size_t count = is_reported(&reports[0]);
    for (pool_t pool = 0; pool < POOL_COUNT; pool++) {
        const share_t *largest = shares_largest(shares, pool);
        reports[count] = (report_t){POOLS[pool].name, largest, shares_use(shares, largest, pool)};
        count += is_reported(&reports[count]);
    }
    pack_array(out, count);
    for (size_t i = 0; i < count; i++)
        report_pack(&reports[i], out);
}
