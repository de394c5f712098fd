/* node.c: runs an embedded node without ports on the data directory in argv[1], until SIGTERM. */
#include <drax_node.h>
#include <signal.h>
#include <stdio.h>

int main(int argc, char **argv) {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    if (argc != 2 || sigprocmask(SIG_BLOCK, &stop, NULL) != 0)
        return 1;

    drax_node_t *node = NULL;
    char why[DRAX_NODE_DETAIL_BYTES] = "a setting was refused";
    drax_node_options_t *options = drax_node_options_new();
    drax_node_options_unbound_set(options, true);
    bool failed = drax_node_options_set(options, "home", argv[1]) ||
                  drax_node_options_set(options, "memory", "128MiB") ||
                  drax_node_start(&node, options, why, sizeof why);
    drax_node_options_destroy(&options);
    (void) fprintf(stderr, "%s\n", failed ? why : "ready addr=none");
    if (failed)
        return 1;

    int received;
    sigwait(&stop, &received);
    drax_node_stop(&node);
    return 0;
}
