#include "actors/draxd/memory.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "broker/base/minmax.h"
#include "broker/limits.h"
#include "broker/memory.h"

#define PAGE_BYTES 4096u
#define LARGE_BYTES (4u << 20)
/* The assumed maximum rate at which memory fills, which determines when the next check is due. */
#define BYTES_PER_MS (1u << 20)
#define CHECK_MIN_MS 10u
#define CHECK_MAX_MS 1000u
#define TRIM_MS 1000u
/* If a process's limit is below TIGHT_BYTES, malloc maps each allocation of at least MAPPED_BYTES
 * separately. That is slower, but returns the memory to the kernel as soon as it is freed. */
#define TIGHT_BYTES (512u << 20)
#define MAPPED_BYTES (256 << 10)
/* With a higher limit, it reuses the memory of allocations up to at least this size. */
#define REUSED_BYTES (4 * (size_t) LIMIT_PAGE_BYTES)
/* The etcd port gets about as much as the gateway, because both buffer requests and responses. */
#define ETCD_SIXTEENTHS 3u
/* Its connections may take a quarter of the node's memory on top of that. The maximum is enough for
 * about as many clients as the gateway has watches for one user. */
#define ETCD_CONNECTION_PARTS 4u
#define ETCD_CONNECTIONS_MAX_BYTES ((uint64_t) 2 << 30)

/* ---- the heap (broker/memory.h) ---- */

void memory_large(void *memory, size_t size) {
    size_t before = -(uintptr_t) memory % PAGE_BYTES;
    if (size >= LARGE_BYTES)
        (void) madvise((char *) memory + before, (size - before) / PAGE_BYTES * PAGE_BYTES,
                       MADV_HUGEPAGE);
}

void memory_trim(void) {
    (void) malloc_trim(0);
}

/* ---- current usage ---- */

/* Resident bytes that are not backed by a file, or 0 if the kernel does not report them. Also
 * updates `resident`, `mapped` and `cpu_us`. */
static uint64_t resident_bytes(memory_t *self) {
    unsigned long long mapped = 0, resident = 0, shared = 0;
    FILE *statm = fopen("/proc/self/statm", "re");
    if (!statm)
        return 0;
    /* NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): the kernel's numbers */
    if (fscanf(statm, "%llu %llu %llu", &mapped, &resident, &shared) != 3)
        resident = shared = 0;
    (void) fclose(statm);
    uint64_t page_bytes = (uint64_t) sysconf(_SC_PAGESIZE);
    self->resident = resident * page_bytes;
    self->mapped = mapped * page_bytes;
    self->cpu_us = (uint64_t) clock(); /* which counts microseconds in POSIX */
    return resident > shared ? (resident - shared) * page_bytes : 0;
}

/* glibc maps an allocation separately unless it has freed one of that size before. The buffer for a
 * page of a list shrinks before it is freed, so each page would fault in new memory. Setting the
 * threshold with mallopt instead would keep it from rising for larger allocations. */
static void mmap_threshold_raise(void) {
    void *volatile block = malloc(REUSED_BYTES);
    free(block);
}

memory_t memory_allow(uint64_t bytes, const log_t *log) {
    if (bytes < TIGHT_BYTES)
        (void) mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    else
        mmap_threshold_raise();
    memory_t self = {.log = log};
    uint64_t present = resident_bytes(&self);
    self.most = present ? present + bytes : UINT64_MAX;
    return self;
}

/* malloc keeps what a past load has freed. That memory would count against the limit, and could not
 * be lent to another actor, so it goes back to the kernel when memory is short. */
static uint64_t used_bytes(memory_t *self, uint64_t most, uint64_t now_ms) {
    uint64_t present = resident_bytes(self);
    if (present <= most && (present <= self->most / 2 || now_ms < self->trim_ms))
        return present;
    memory_trim();
    self->trim_ms = now_ms + TRIM_MS;
    return resident_bytes(self);
}

void memory_turn(memory_t *self, uint64_t now_ms) {
    if (self->most == UINT64_MAX || now_ms < self->next_ms)
        return;
    uint64_t most = self->most + self->borrowed;
    uint64_t present = self->present = used_bytes(self, most, now_ms);
    if (present > most) {
        log_error(self->log,
                  "this process uses %llu MiB of memory, but its limit is %llu MiB, so it ends",
                  (unsigned long long) (present >> 20), (unsigned long long) (most >> 20));
        _exit(EXIT_SOFTWARE); /* immediately, because more data keeps arriving */
    }
    uint64_t wait_ms = (most - present) / BYTES_PER_MS;
    wait_ms = MAX_OF(wait_ms, CHECK_MIN_MS);
    self->next_ms = now_ms + MIN_OF(wait_ms, CHECK_MAX_MS);
}

uint64_t memory_deadline(const memory_t *self) {
    return self->most == UINT64_MAX ? UINT64_MAX : self->next_ms;
}

void memory_publish(memory_t *self, stats_actor_t *metrics) {
    metric_set(&metrics->resident_bytes, self->resident);
    metric_set(&metrics->virtual_bytes, self->mapped);
    metric_add(&metrics->cpu_us, self->cpu_us - self->published_cpu_us);
    self->published_cpu_us = self->cpu_us;
}

/* ---- limits ---- */

uint64_t memory_etcd_share(uint64_t node_bytes) {
    uint64_t share = node_bytes / 16 * ETCD_SIXTEENTHS;
    return MIN_OF(share, LIMIT_ACTOR_BYTES);
}

uint64_t memory_etcd_connections(uint64_t node_bytes) {
    uint64_t machine_bytes = (uint64_t) sysconf(_SC_PHYS_PAGES) * (uint64_t) sysconf(_SC_PAGESIZE);
    uint64_t bytes = MIN_OF(node_bytes, machine_bytes) / ETCD_CONNECTION_PARTS;
    return MIN_OF(bytes, ETCD_CONNECTIONS_MAX_BYTES);
}

uint64_t memory_for_actors(uint64_t node_bytes, bool etcd) {
    return node_bytes - (etcd ? memory_etcd_share(node_bytes) : 0);
}

uint64_t memory_etcd_limit(uint64_t node_bytes) {
    uint64_t for_actors = memory_for_actors(node_bytes, true);
    uint64_t unassigned = for_actors / 16 * 15; /* as in memory_share */
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++)
        unassigned -= memory_share(actor, for_actors);
    return memory_etcd_share(node_bytes) + MIN_OF(unassigned, memory_etcd_connections(node_bytes));
}

uint64_t memory_etcd_least_loan(uint64_t node_bytes) {
    uint64_t needed = memory_etcd_share(node_bytes) + memory_etcd_connections(node_bytes);
    return needed - memory_etcd_limit(node_bytes);
}

uint64_t memory_loan(actor_t borrower, uint64_t node_bytes, const stats_t *stats) {
    uint64_t shares = 0, used = 0;
    if (borrower != ACTOR_GATEWAY && metric_get(&stats->etcd.enabled))
        shares = node_bytes / (16 - ETCD_SIXTEENTHS) * ETCD_SIXTEENTHS;
    for (actor_t actor = ACTOR_STORAGE; actor <= ACTOR_GATEWAY; actor++) {
        if (actor == borrower)
            continue;
        shares += memory_share(actor, node_bytes);
        used += metric_get(&stats->actors[actor].memory_bytes);
    }
    /* Lend only three quarters, because the metrics of other processes are up to a second old. */
    uint64_t lendable = shares > used ? (shares - used) / 4 * 3 : 0;
    uint64_t most = memory_share(borrower, UINT64_MAX) - memory_share(borrower, node_bytes);
    return MIN_OF(lendable, most);
}

uint64_t memory_least_with_etcd(uint64_t max_request_bytes) {
    return (memory_least(max_request_bytes) / (16 - ETCD_SIXTEENTHS) + 1) * 16;
}
