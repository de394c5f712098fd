/* embedded_host.c: a program that embeds a node without ports, for embedded_host.py.
 *
 *   embedded_host KEYS [NAME VALUE]...
 *
 * It starts a node with these settings, stores KEYS keys, and reports each step on standard error.
 * Then SIGUSR1 makes it take all free descriptors, SIGUSR2 returns them, and SIGTERM ends it.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "drax_node.h"

#define VALUE_BYTES 256U
#define IN_FLIGHT 256U
#define DESCRIPTORS 256U
#define WAIT_MS 60000U

static void check(int error, const char *detail) {
    if (!error)
        return;
    (void) fprintf(stderr, "failed: %s: %s\n", drax_error_name(error), detail);
    _exit(1);
}

static void log_print(void *hint, drax_log_level_t level, const char *actor, const char *text) {
    (void) hint;
    (void) level;
    (void) fprintf(stderr, "%s: %s\n", actor, text);
}

static void put_done(void *count, int error, const char *detail, const drax_result_t *result) {
    (void) result;
    check(error, detail);
    ++*(unsigned *) count;
}

/* The keys come in a scattered order, and the values cannot be compressed. */
static void keys_store(drax_t *store, unsigned count) {
    unsigned done = 0;
    for (unsigned sent = 0; done < count;) {
        char key[32];
        unsigned char value[VALUE_BYTES];
        int error = DRAX_ERR_FULL;
        if (sent < count && sent - done < IN_FLIGHT) {
            int size = snprintf(key, sizeof key, "keys/%08x", sent * 2654435761U);
            arc4random_buf(value, sizeof value);
            error = drax_put_submit(store, key, (size_t) size, value, sizeof value, NULL, put_done,
                                    &done);
        }
        if (error == DRAX_ERR_FULL) {
            (void) drax_poll(store, WAIT_MS);
            continue;
        }
        check(error, "put");
        sent++;
    }
}

static void signals_serve(const sigset_t *signals) {
    int taken[DESCRIPTORS];
    size_t count = 0;
    for (int number; sigwait(signals, &number) == 0 && number != SIGTERM;) {
        while (number == SIGUSR1 && (taken[count] = dup(STDIN_FILENO)) >= 0)
            count++;
        while (number == SIGUSR2 && count > 0)
            (void) close(taken[--count]);
    }
}

int main(int argc, char **argv) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    sigaddset(&signals, SIGTERM);
    if (argc < 2 || pthread_sigmask(SIG_BLOCK, &signals, NULL) != 0 ||
        setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, DESCRIPTORS}) != 0)
        return 2;

    drax_node_options_t *options = drax_node_options_new();
    drax_node_options_unbound_set(options, true);
    drax_node_options_log_set(options, log_print, NULL);
    for (int i = 2; i + 1 < argc; i += 2)
        check(drax_node_options_set(options, argv[i], argv[i + 1]), argv[i]);
    drax_node_t *node;
    drax_t *store;
    char detail[DRAX_NODE_DETAIL_BYTES];
    check(drax_node_start(&node, options, detail, sizeof detail), detail);
    check(drax_node_ready_wait(node, WAIT_MS), "ready");
    check(drax_node_store(node, &store), "store");
    check(drax_timeout_set(store, WAIT_MS), "timeout");
    drax_node_explain(node, detail, sizeof detail);
    (void) fprintf(stderr, "explained: %s\n", detail);

    keys_store(store, (unsigned) strtoul(argv[1], NULL, 10));
    (void) fputs("stored\n", stderr);
    signals_serve(&signals);
    drax_destroy(&store);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
    return 0;
}
