/* One of three copies of a C program that embeds Drax. workloads/replicas.py describes its
 * arguments, its orders and its answers. Any failure ends the program. */
#include <drax_node.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define MEMBERS 3
#define KEYS 1000
#define VALUE_BYTES 256
#define CALLERS_MAX 64
#define SAMPLES_MAX 4096
#define TIMEOUT_MS 60000
#define LOCK_TTL_MS 10000

#define CHECK(holds) ((holds) ? (void) 0 : fail(#holds))

typedef struct {
    pthread_t thread;
    size_t number;
    char key[16]; /* of the next get or put */
    drax_lock_t *lock;
} caller_t;

typedef void call_fn(const caller_t *self);

static drax_t *store;
static call_fn *call;
static double end_us, samples_us[SAMPLES_MAX];
static atomic_size_t calls;

static _Noreturn void fail(const char *what) {
    fprintf(stderr, "failed: %s\n", what);
    _exit(1);
}

static double now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec * 1e6 + (double) now.tv_nsec / 1e3;
}

static void key_set(caller_t *self, size_t number) {
    snprintf(self->key, sizeof self->key, "k/%04zu", number % KEYS);
}

static drax_lock_t *lock_new(size_t number) {
    char key[32];
    drax_lock_t *lock;
    snprintf(key, sizeof key, "lock/%zu", number);
    CHECK(drax_lock_new(store, key, strlen(key), LOCK_TTL_MS, NULL, 0, &lock) == 0);
    return lock;
}

/* ---- timed calls ---- */

static void get_call(const caller_t *self) {
    drax_result_t *result;
    CHECK(drax_get(store, self->key, strlen(self->key), NULL, &result) == 0);
    drax_result_destroy(&result);
}

static void put_call(const caller_t *self) {
    static const char value[VALUE_BYTES];
    CHECK(drax_put(store, self->key, strlen(self->key), value, sizeof value, NULL, NULL) == 0);
}

static void incr_call(const caller_t *) {
    CHECK(drax_add(store, "hits", strlen("hits"), 1, NULL, NULL, NULL) == 0);
}

static void lock_call(const caller_t *self) {
    CHECK(drax_lock_take(self->lock, DRAX_FOREVER) == 0);
    CHECK(drax_lock_release(self->lock) == 0);
}

static call_fn *call_named(const char *work) {
    if (strcmp(work, "get") == 0)
        return get_call;
    if (strcmp(work, "put") == 0)
        return put_call;
    if (strcmp(work, "incr") == 0)
        return incr_call;
    CHECK(strcmp(work, "lock") == 0);
    return lock_call;
}

static void *caller_run(void *caller) {
    caller_t *self = caller;
    double after = 0;
    for (size_t turn = self->number * KEYS / CALLERS_MAX; after < end_us; turn++) {
        key_set(self, turn);
        double before = now_us();
        call(self);
        after = now_us();
        size_t at = calls++;
        if (at < SAMPLES_MAX)
            samples_us[at] = after - before;
    }
    return NULL;
}

static void callers_run(const char *work, size_t count, double seconds) {
    caller_t callers[CALLERS_MAX];
    CHECK(count <= CALLERS_MAX);
    double begin_us = now_us();
    call = call_named(work);
    calls = 0;
    end_us = begin_us + seconds * 1e6;
    for (size_t i = 0; i < count; i++) {
        callers[i] = (caller_t){.number = i + 1, .lock = lock_new(i + 1)};
        CHECK(pthread_create(&callers[i].thread, NULL, caller_run, &callers[i]) == 0);
    }
    for (size_t i = 0; i < count; i++) {
        CHECK(pthread_join(callers[i].thread, NULL) == 0);
        drax_lock_destroy(&callers[i].lock);
    }
    printf("%f", (double) calls * 1e6 / (now_us() - begin_us));
    for (size_t i = 0; i < calls && i < SAMPLES_MAX; i++)
        printf(" %f", samples_us[i]);
    printf("\n");
}

/* ---- orders ---- */

static bool leads(void) {
    drax_result_t *status;
    CHECK(drax_status(store, NULL, &status) == 0);
    const drax_field_t *map = drax_result_map(status);
    bool found = drax_field_uint(drax_field_find(map, "leader")) ==
                 drax_field_uint(drax_field_find(map, "node"));
    drax_result_destroy(&status);
    return found;
}

static void fill(void) {
    caller_t caller;
    for (size_t number = 0; number < KEYS; number++) {
        key_set(&caller, number);
        put_call(&caller);
    }
}

/* `contended` is the lock that all members share. */
static void order_obey(char *order, drax_lock_t *contended) {
    const char *work = strsep(&order, " \n");
    if (strcmp(work, "leads") == 0) {
        printf("%d\n", leads());
    } else if (strcmp(work, "fill") == 0) {
        fill();
        printf("%d\n", KEYS);
    } else if (strcmp(work, "take") == 0) {
        CHECK(drax_lock_take(contended, DRAX_FOREVER) == 0);
        printf("%f\n", now_us());
    } else if (strcmp(work, "release") == 0) {
        double begin_us = now_us();
        CHECK(drax_lock_release(contended) == 0);
        printf("%f\n", begin_us);
    } else {
        CHECK(order);
        size_t count = strtoul(order, &order, 10);
        callers_run(work, count, strtod(order, NULL));
    }
}

int main(int argc, char **argv) {
    CHECK(argc == 4);
    char detail[DRAX_NODE_DETAIL_BYTES], order[64];
    drax_node_t *node;
    drax_node_options_t *options = drax_node_options_new();
    CHECK(options && drax_node_options_set(options, "home", "home") == 0);
    CHECK(drax_node_options_set(options, "addr", argv[2]) == 0);
    CHECK(drax_node_options_set(options, "peer", argv[3]) == 0);
    if (drax_node_start(&node, options, detail, sizeof detail) != 0)
        fail(detail);
    drax_node_options_destroy(&options);
    CHECK(drax_node_voters_wait(node, MEMBERS, TIMEOUT_MS) == 0);
    CHECK(drax_node_store(node, &store) == 0);
    CHECK(drax_timeout_set(store, TIMEOUT_MS) == 0);

    drax_lock_t *contended = lock_new(0);
    setlinebuf(stdout);
    while (fgets(order, sizeof order, stdin))
        order_obey(order, contended);
    drax_destroy(&store);
    drax_node_stop(&node);
    return 0;
}
