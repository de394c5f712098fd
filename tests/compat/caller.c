/* caller.c: an application that embeds a node, as an instance of the fleet in test_deploy.py. It
 * runs with the libraries of either release.
 *
 *   caller NAME SETTING=VALUE...
 *
 * In each round, it takes a lock, adds 1 to a counter, writes a key and reads it, all below NAME.
 * It repeats no call, and prints "round N" or "failed CALL: DETAIL" on standard error.
 */
#include <drax_node.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint64_t LOCK_TTL_MS = 60000;
constexpr unsigned PAUSE_US = 200000;

typedef struct {
    char text[64];
    size_t size;
} name_t;

static char detail[DRAX_NODE_DETAIL_BYTES];
static drax_t *store;

static void require(int error) {
    if (!error)
        return;
    fprintf(stderr, "caller: %s: %s\n", drax_error_text(error), detail);
    exit(1);
}

static void report(const char *call, int error) {
    if (!error)
        return;
    drax_error_detail(store, detail, sizeof detail);
    fprintf(stderr, "failed %s: %s: %s\n", call, drax_error_text(error), detail);
}

static void log_print(void *, drax_log_level_t, const char *actor, const char *text) {
    fprintf(stderr, "%s: %s\n", actor, text);
}

static void node_start(char **settings) {
    drax_node_t *node;
    drax_node_options_t *options = drax_node_options_new();
    require(options ? 0 : DRAX_ERR_NO_MEMORY);
    for (; *settings; settings++) {
        const char *name = strsep(settings, "=");
        require(*settings ? drax_node_options_set(options, name, *settings) : DRAX_ERR_USAGE);
    }
    drax_node_options_log_set(options, log_print, nullptr);
    require(drax_node_start(&node, options, detail, sizeof detail));
    require(drax_node_store(node, &store));
    drax_node_options_destroy(&options);
}

static name_t name_make(const char *directory, const char *last) {
    name_t name;
    snprintf(name.text, sizeof name.text, "%s/%s", directory, last);
    name.size = strlen(name.text);
    return name;
}

int main(int argc, char **argv) {
    require(argc > 2 ? 0 : DRAX_ERR_USAGE);
    const name_t locked = name_make(argv[1], "lock"), counter = name_make(argv[1], "count"),
                 key = name_make(argv[1], "key");
    drax_lock_t *lock;
    node_start(argv + 2);
    require(drax_lock_new(store, locked.text, locked.size, LOCK_TTL_MS, nullptr, 0, &lock));
    for (int64_t round = 1;; round++) { /* until SIGTERM, which the library handles */
        int64_t sum = 0;
        report("lock", drax_lock_take(lock, LOCK_TTL_MS));
        report("add", drax_add(store, counter.text, counter.size, 1, nullptr, &sum, nullptr));
        report("put", drax_put(store, key.text, key.size, DRAX_TEXT("x"), nullptr, nullptr));
        report("get", drax_get(store, key.text, key.size, nullptr, nullptr));
        report("unlock", drax_lock_release(lock));
        if (sum == round)
            fprintf(stderr, "round %" PRId64 "\n", round);
        else
            fprintf(stderr, "failed count: %" PRId64 " in round %" PRId64 "\n", sum, round);
        (void) usleep(PAUSE_US);
    }
}
