/* explain [NAME VALUE]...: runs a node with these settings, and explains it for each line read. */
#include <stdio.h>

#include "drax_node.h"

int main(int argc, char **argv) {
    char text[DRAX_NODE_DETAIL_BYTES];
    drax_node_t *node;
    drax_node_options_t *options = drax_node_options_new();
    for (int i = 1; i + 1 < argc; i += 2)
        (void) drax_node_options_set(options, argv[i], argv[i + 1]);
    const int error = drax_node_start(&node, options, text, sizeof text);
    drax_node_options_destroy(&options);
    if (error) {
        (void) fprintf(stderr, "explain: %s\n", text);
        return 1;
    }
    while (fgets(text, sizeof text, stdin)) {
        drax_node_explain(node, text, sizeof text);
        (void) puts(text);
        (void) fflush(stdout);
    }
    drax_node_stop(&node);
    return 0;
}
