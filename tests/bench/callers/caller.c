/* Times the calls of a C program that embeds Drax or SQLite. workloads/calls.py describes its
 * arguments and its output. Any failure ends the program. */
#include <drax_node.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define KEY_BYTES 10 /* "k/" and eight digits */
#define KEYS_MAX 100000000
#define VALUE_BYTES 256
#define BATCH_KEYS 1000 /* in a transaction that fills the store */
#define WARM_KEYS 1000  /* are read once before the first work */
#define READERS 8
#define NODES_MAX 3
#define CALLS_MAX 4000000 /* a work ends early after so many calls */
#define TIMEOUT_MS 60000

#define CHECK(holds) ((holds) ? (void) 0 : fail(#holds))

/* What one thread needs to call a store. Callers share no cache line. */
typedef struct {
    _Alignas(128) uint64_t random; /* never 0 */
    char key[KEY_BYTES];
    char value[VALUE_BYTES];
    uint64_t gets; /* counted only by a reader beside the writer */
    drax_t *client;
    drax_options_t *stale;
    sqlite3 *db;
    sqlite3_stmt *getting, *listing, *putting;
} caller_t;

typedef void call_fn(caller_t *self);

/* A get or a put is for the caller's `key`, and every read copies its values to `value`. */
typedef struct {
    call_fn *open, *close, *fill, *get, *stale_get, *list, *put;
} store_t;

static const store_t *store;
static size_t key_count;
static double duration_us;

static _Noreturn void fail(const char *what) {
    fprintf(stderr, "failed: %s\n", what);
    _exit(1);
}

/* Marsaglia's xorshift, because rand() takes a lock. */
static uint64_t random_next(caller_t *self) {
    self->random ^= self->random << 13;
    self->random ^= self->random >> 7;
    self->random ^= self->random << 17;
    return self->random;
}

static void key_set(caller_t *self, size_t number) {
    self->key[0] = 'k';
    self->key[1] = '/';
    for (size_t at = KEY_BYTES - 1; at >= 2; at--, number /= 10)
        self->key[at] = (char) ('0' + number % 10);
}

static void key_choose(caller_t *self) {
    CHECK(key_count > 0);
    key_set(self, random_next(self) % key_count);
}

/* Every put has a new value, because SQLite skips a write that changes nothing. */
static void value_renew(caller_t *self) {
    for (size_t at = 0; at < VALUE_BYTES; at += sizeof(uint64_t)) {
        uint64_t word = random_next(self);
        memcpy(self->value + at, &word, sizeof word);
    }
}

static void value_copy(caller_t *self, const void *value, size_t size) {
    CHECK(size == VALUE_BYTES);
    memcpy(self->value, value, size);
}

/* ---- Drax ---- */

static drax_node_t *nodes[NODES_MAX], *leader;

static bool node_leads(drax_node_t *node) {
    drax_t *client;
    drax_result_t *status;
    CHECK(drax_node_store(node, &client) == 0);
    CHECK(drax_status(client, NULL, &status) == 0);
    const drax_field_t *map = drax_result_map(status);
    bool leads = drax_field_uint(drax_field_find(map, "leader")) ==
                 drax_field_uint(drax_field_find(map, "node"));
    drax_result_destroy(&status);
    drax_destroy(&client);
    return leads;
}

/* A single node binds no port. */
static void nodes_start(char **addresses, unsigned count) {
    CHECK(count <= NODES_MAX);
    for (unsigned i = 0; i < count; i++) {
        char home[] = {(char) ('0' + i), '\0'}, detail[256];
        drax_node_options_t *options = drax_node_options_new();
        CHECK(options && drax_node_options_set(options, "home", home) == 0);
        CHECK(drax_node_options_set(options, "addr", addresses[i]) == 0);
        drax_node_options_unbound_set(options, count == 1);
        for (unsigned peer = 0; count > 1 && peer < count; peer++)
            CHECK(drax_node_options_set(options, "peer", addresses[peer]) == 0);
        if (drax_node_start(&nodes[i], options, detail, sizeof detail) != 0)
            fail(detail);
        drax_node_options_destroy(&options);
    }
    for (unsigned i = 0; i < count; i++)
        CHECK(drax_node_voters_wait(nodes[i], count, TIMEOUT_MS) == 0);
    for (unsigned i = 0; i < count; i++)
        if (node_leads(nodes[i]))
            leader = nodes[i];
    CHECK(leader);
}

static void node_open(caller_t *self) {
    self->stale = drax_options_new();
    CHECK(self->stale && drax_node_store(leader, &self->client) == 0);
    drax_options_stale_set(self->stale, true);
}

static void node_close(caller_t *self) {
    drax_options_destroy(&self->stale);
    drax_destroy(&self->client);
}

static void node_fill(caller_t *self) {
    for (size_t first = 0; first < key_count; first += BATCH_KEYS) {
        drax_txn_t *txn = drax_txn_new();
        CHECK(txn);
        for (size_t number = first; number < first + BATCH_KEYS && number < key_count; number++) {
            key_set(self, number);
            value_renew(self);
            drax_txn_put(txn, DRAX_THEN, self->key, KEY_BYTES, self->value, VALUE_BYTES, NULL);
        }
        CHECK(drax_txn_call(self->client, txn, NULL, NULL) == 0);
        drax_txn_destroy(&txn);
    }
    /* A snapshot makes the node flush its writes. */
    char detail[256];
    if (drax_node_snapshot_save(self->client, "backup", NULL, detail, sizeof detail) != 0)
        fail(detail);
    CHECK(unlink("backup") == 0);
}

static void node_get_with(caller_t *self, const drax_options_t *options) {
    drax_result_t *result;
    size_t size;
    CHECK(drax_get(self->client, self->key, KEY_BYTES, options, &result) == 0);
    const void *value = drax_result_value(result, &size);
    value_copy(self, value, size);
    drax_result_destroy(&result);
}

static void node_get(caller_t *self) {
    node_get_with(self, NULL);
}

static void node_stale_get(caller_t *self) {
    node_get_with(self, self->stale);
}

static void node_list(caller_t *self) {
    drax_result_t *result;
    CHECK(drax_list(self->client, "k", 1, NULL, &result) == 0);
    CHECK(drax_result_pair_count(result) == key_count);
    for (size_t at = 0; at < key_count; at++) {
        size_t size;
        const void *value = drax_result_pair_value(result, at, &size);
        value_copy(self, value, size);
    }
    drax_result_destroy(&result);
}

static void node_put(caller_t *self) {
    value_renew(self);
    CHECK(drax_put(self->client, self->key, KEY_BYTES, self->value, VALUE_BYTES, NULL, NULL) == 0);
}

static const store_t node_store = {
    .open = node_open,
    .close = node_close,
    .fill = node_fill,
    .get = node_get,
    .stale_get = node_stale_get,
    .list = node_list,
    .put = node_put,
};

/* ---- SQLite ---- */

static void sqlite_execute(caller_t *self, const char *sql) {
    if (sqlite3_exec(self->db, sql, NULL, NULL, NULL) != SQLITE_OK)
        fail(sqlite3_errmsg(self->db));
}

static sqlite3_stmt *sqlite_prepare(caller_t *self, const char *sql) {
    sqlite3_stmt *statement;
    CHECK(sqlite3_prepare_v2(self->db, sql, -1, &statement, NULL) == SQLITE_OK);
    return statement;
}

/* Returns the number of rows. */
static size_t sqlite_run(caller_t *self, sqlite3_stmt *statement) {
    size_t count = 0;
    for (; sqlite3_step(statement) == SQLITE_ROW; count++) {
        const void *value = sqlite3_column_blob(statement, 0);
        value_copy(self, value, (size_t) sqlite3_column_bytes(statement, 0));
    }
    if (sqlite3_reset(statement) != SQLITE_OK)
        fail(sqlite3_errmsg(self->db));
    return count;
}

static void sqlite_open(caller_t *self) {
    CHECK(sqlite3_open("db", &self->db) == SQLITE_OK);
    CHECK(sqlite3_busy_timeout(self->db, TIMEOUT_MS) == SQLITE_OK);
    sqlite_execute(self, "pragma journal_mode=wal; pragma synchronous=full");
    sqlite_execute(self, "create table if not exists kv(k text primary key, v blob) without rowid");
    self->getting = sqlite_prepare(self, "select v from kv where k = ?");
    self->listing = sqlite_prepare(self, "select v, k from kv where k >= 'k/' and k < 'k0'");
    self->putting = sqlite_prepare(self, "replace into kv values(?, ?)");
}

static void sqlite_close(caller_t *self) {
    sqlite3_finalize(self->getting);
    sqlite3_finalize(self->listing);
    sqlite3_finalize(self->putting);
    CHECK(sqlite3_close(self->db) == SQLITE_OK);
}

static void sqlite_get(caller_t *self) {
    CHECK(sqlite3_bind_text(self->getting, 1, self->key, KEY_BYTES, SQLITE_STATIC) == SQLITE_OK);
    CHECK(sqlite_run(self, self->getting) == 1);
}

static void sqlite_list(caller_t *self) {
    CHECK(sqlite_run(self, self->listing) == key_count);
}

static void sqlite_put(caller_t *self) {
    value_renew(self);
    CHECK(sqlite3_bind_text(self->putting, 1, self->key, KEY_BYTES, SQLITE_STATIC) == SQLITE_OK);
    CHECK(sqlite3_bind_blob(self->putting, 2, self->value, VALUE_BYTES, SQLITE_STATIC) ==
          SQLITE_OK);
    sqlite_run(self, self->putting);
}

/* The first puts are single ones. They grow the WAL to its usual size, after which a sync is
 * cheaper. */
static void sqlite_fill(caller_t *self) {
    sqlite_execute(self, "pragma synchronous=off");
    for (size_t number = 0; number < key_count;) {
        size_t end = number + (number < BATCH_KEYS ? 1 : BATCH_KEYS);
        sqlite_execute(self, "begin");
        for (; number < end && number < key_count; number++) {
            key_set(self, number);
            sqlite_put(self);
        }
        sqlite_execute(self, "commit");
    }
    sqlite_execute(self, "pragma synchronous=full; pragma wal_checkpoint(restart)");
}

static const store_t sqlite_store = {
    .open = sqlite_open,
    .close = sqlite_close,
    .fill = sqlite_fill,
    .get = sqlite_get,
    .stale_get = sqlite_get,
    .list = sqlite_list,
    .put = sqlite_put,
};

/* ---- the works ---- */

static atomic_bool writer_done;
static pthread_barrier_t readers_ready;

static double now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec * 1e6 + (double) now.tv_nsec / 1e3;
}

static int ascending(const void *left, const void *right) {
    float a = *(const float *) left, b = *(const float *) right;
    return (a > b) - (a < b);
}

static void measure(caller_t *self, const char *name, call_fn *call) {
    static float took_us[CALLS_MAX];
    size_t count = 0;
    double begin = now_us(), after;
    do {
        key_choose(self);
        double before = now_us();
        call(self);
        after = now_us();
        took_us[count++] = (float) (after - before);
    } while (count < CALLS_MAX && after < begin + duration_us);
    qsort(took_us, count, sizeof *took_us, ascending);
    printf("%s_p50_us %f\n", name, took_us[count / 2]);
    printf("%s_p99_us %f\n", name, took_us[count * 99 / 100]);
}

static void *reader_run(void *caller) {
    caller_t *self = caller;
    pthread_barrier_wait(&readers_ready);
    do {
        key_choose(self);
        store->get(self);
        self->gets++;
    } while (!writer_done);
    return NULL;
}

static void readers_measure(caller_t *writer) {
    caller_t readers[READERS];
    pthread_t threads[READERS];
    writer_done = false;
    CHECK(pthread_barrier_init(&readers_ready, NULL, READERS + 1) == 0);
    for (size_t i = 0; i < READERS; i++) {
        readers[i] = (caller_t){.random = i + 2};
        store->open(&readers[i]);
        CHECK(pthread_create(&threads[i], NULL, reader_run, &readers[i]) == 0);
    }
    double begin = now_us();
    pthread_barrier_wait(&readers_ready);
    measure(writer, "writer", store->put);
    writer_done = true;
    double took_us = now_us() - begin;
    uint64_t gets = 0;
    for (size_t i = 0; i < READERS; i++) {
        CHECK(pthread_join(threads[i], NULL) == 0);
        gets += readers[i].gets;
        store->close(&readers[i]);
    }
    pthread_barrier_destroy(&readers_ready);
    printf("readers_rate %f\n", (double) gets * 1e6 / took_us);
}

static void work_run(caller_t *self, const char *work) {
    if (strcmp(work, "get") == 0)
        measure(self, work, store->get);
    else if (strcmp(work, "sget") == 0)
        measure(self, work, store->stale_get);
    else if (strcmp(work, "list") == 0)
        measure(self, work, store->list);
    else if (strcmp(work, "put") == 0)
        measure(self, work, store->put);
    else if (strcmp(work, "readers") == 0)
        readers_measure(self);
    else
        fail(work);
}

int main(int argc, char **argv) {
    CHECK(argc > 5);
    store = strcmp(argv[1], "drax") == 0 ? &node_store : &sqlite_store;
    key_count = strtoul(argv[3], NULL, 10);
    duration_us = strtod(argv[4], NULL) * 1e6;
    CHECK(key_count <= KEYS_MAX);
    if (store == &node_store)
        nodes_start(argv + 5, (unsigned) argc - 5);

    caller_t caller = {.random = 1};
    store->open(&caller);
    store->fill(&caller);
    for (size_t number = 0; number < key_count && number < WARM_KEYS; number++) {
        key_set(&caller, number);
        store->stale_get(&caller);
    }
    for (char *works = argv[2]; works;)
        work_run(&caller, strsep(&works, ","));

    store->close(&caller);
    for (size_t i = 0; i < NODES_MAX; i++)
        drax_node_stop(&nodes[i]);
    return 0;
}
