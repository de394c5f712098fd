/* replica.c: one of three copies of a service, which elect a leader and follow their configuration.
 *
 *   cc replica.c -o replica $(pkg-config --cflags --libs drax_node)
 *   ./replica ./a 127.0.0.1:2380 127.0.0.1:2380,127.0.0.1:2390,127.0.0.1:2400
 *
 * On several machines, also set the option "key" (docs/EMBEDDING.md).
 */
#include <drax_node.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

static char why[DRAX_NODE_DETAIL_BYTES];
static drax_node_t *node;
static drax_t *store;
static drax_lock_t *leadership;
static bool campaigning;

static void check(int error) {
    if (error) {
        fprintf(stderr, "%s\n", why[0] ? why : drax_error_text(error));
        exit(1);
    }
}

static void node_start(const char *home, const char *addr, const char *peers) {
    drax_node_options_t *options = drax_node_options_new();
    check(options ? drax_node_options_set(options, "home", home) : DRAX_ERR_NO_MEMORY);
    check(drax_node_options_set(options, "addr", addr));
    check(drax_node_options_set(options, "peer", peers));
    check(drax_node_start(&node, options, why, sizeof why)); /* does not wait for the others */
    check(drax_node_store(node, &store));
    drax_node_options_destroy(&options);
}

/* A stale read needs no quorum. If it fails, the node has no configuration yet. */
static void saved_config_read(void) {
    drax_options_t *options = drax_options_new();
    drax_result_t *saved;
    check(options ? 0 : DRAX_ERR_NO_MEMORY);
    drax_options_stale_set(options, true);
    (void) drax_list(store, DRAX_TEXT("config"), options, &saved);
    for (size_t i = 0, key_size, size; i < drax_result_pair_count(saved); i++) {
        const char *key = drax_result_pair_key(saved, i, &key_size);
        const char *value = drax_result_pair_value(saved, i, &size);
        printf("saved %.*s %.*s\n", (int) key_size, key, (int) size, value);
    }
    drax_result_destroy(&saved);
    drax_options_destroy(&options);
}

static void on_config(void *arg, drax_watch_t *watch, int error, const drax_event_t *event) {
    (void) arg, (void) watch;
    check(error);
    if (event->key_size) /* a deleted key has no value */
        printf("config %.*s %.*s\n", (int) event->key_size, (const char *) event->key,
               (int) event->value_size, event->value ? (const char *) event->value : "");
}

static void on_campaign(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) arg, (void) detail, (void) result;
    campaigning = false;
    puts(error ? "following" : "leading");
}

static void on_written(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) arg, (void) result;
    if (error)
        fprintf(stderr, "the work was not confirmed: %s\n", detail);
}

/* The leader works, and the others stand for election. The fence stops a former leader's write. */
static void on_tick(const char *name) {
    int failure = drax_node_end_wait(node, 0, why, sizeof why);
    check(failure == DRAX_ERR_TIMEOUT ? 0 : failure);
    drax_options_t *fenced = drax_options_new();
    if (fenced && drax_lock_fence(leadership, fenced) == 0)
        check(drax_put_submit(store, DRAX_TEXT("work/last"), DRAX_TEXT(name), fenced, on_written,
                              NULL));
    else if (!campaigning)
        campaigning = drax_lock_submit(leadership, DRAX_FOREVER, on_campaign, NULL) == 0;
    drax_options_destroy(&fenced);
}

/* Runs until SIGINT or SIGTERM. A real service adds its own sockets to `fds`. */
static void loop_run(const char *name) {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    sigprocmask(SIG_BLOCK, &stop, NULL);
    enum { STORE, TIMER, STOP, COUNT };
    struct pollfd fds[COUNT] = {{drax_fd(store), POLLIN, 0},
                                {timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC), POLLIN, 0},
                                {signalfd(-1, &stop, SFD_CLOEXEC), POLLIN, 0}};
    check(fds[STORE].fd < 0 || fds[TIMER].fd < 0 || fds[STOP].fd < 0 ? DRAX_ERR_SYSTEM : 0);
    timerfd_settime(fds[TIMER].fd, 0, &(struct itimerspec){{1, 0}, {0, 1}}, NULL);
    for (uint64_t ticks; poll(fds, COUNT, -1) >= 0 && !fds[STOP].revents;) {
        if (fds[STORE].revents)
            drax_process(store); /* runs the callbacks */
        if (fds[TIMER].revents && read(fds[TIMER].fd, &ticks, sizeof ticks) > 0)
            on_tick(name);
    }
}

int main(int argc, char **argv) {
    drax_watch_t *config;
    check(argc == 4 ? 0 : DRAX_ERR_USAGE);
    setlinebuf(stdout);
    node_start(argv[1], argv[2], argv[3]);
    puts("started");
    saved_config_read();
    check(drax_watch_tree(store, DRAX_TEXT("config"), 0, &config));
    drax_watch_restart_set(config, DRAX_RESTART_ALWAYS);
    check(drax_watch_event_set(config, on_config, NULL));
    check(drax_lock_new(store, DRAX_TEXT("leader"), 5000, DRAX_TEXT(argv[2]), &leadership));
    loop_run(argv[2]);
    if (!drax_lock_cancel(leadership))
        (void) drax_lock_release(leadership); /* the next leader need not wait for the TTL */
    drax_destroy(&store);
    drax_node_stop(&node);
    return 0;
}
