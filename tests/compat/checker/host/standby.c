/* standby.c: uses the functions of release 0.7.0. It starts a node in the data directory argv[1],
 * stops it, and reads its key from the standby that has taken over. */
#undef NDEBUG
#include <assert.h>
#include <drax_node.h>
#include <stdlib.h>
#include <string.h>

enum { PATIENCE_MS = 60000 };

static void put_and_get(drax_node_t *node) {
    drax_t *store = NULL;
    assert(!drax_node_ready_wait(node, PATIENCE_MS) && !drax_node_store(node, &store));
    assert(!drax_timeout_set(store, PATIENCE_MS));
    assert(!drax_put(store, DRAX_TEXT("d/k"), DRAX_TEXT("abc"), NULL, NULL));

    /* Which gets are answered at once is not promised. */
    drax_result_t *result = NULL;
    int rc = drax_get_try(store, DRAX_TEXT("d/k"), NULL, &result);
    if (rc != DRAX_WOULD_WAIT) {
        size_t size = 0;
        assert(!rc && !memcmp(drax_result_value(result, &size), "abc", 3) && size == 3);
        drax_result_destroy(&result);
    }

    char *metrics = NULL;
    assert(!drax_node_metrics(node, &metrics) && strstr(metrics, "drax_direct_gets_total"));
    free(metrics);
    drax_destroy(&store);
}

static void column_read(drax_t *store) {
    drax_result_t *result = NULL;
    assert(!drax_timeout_set(store, PATIENCE_MS));
    assert(!drax_list(store, DRAX_TEXT("d"), NULL, &result));
    const drax_field_t *pairs = drax_field_find(drax_result_map(result), "pairs");
    const char *value = "";
    uint64_t size = 0;
    assert(drax_field_column(pairs, "value", &size, &value) == 1);
    assert(size == 3 && !memcmp(value, "abc", 3));
    drax_result_destroy(&result);
}

int main(int argc, char **argv) {
    assert(argc == 2);
    char why[DRAX_NODE_DETAIL_BYTES];
    drax_node_options_t *options = drax_node_options_new();
    drax_node_options_unbound_set(options, true);
    assert(!drax_node_options_set(options, "home", argv[1]));
    drax_node_t *node = NULL;
    assert(!drax_node_start(&node, options, why, sizeof why));
    put_and_get(node);

    drax_node_standby_t *standby = NULL;
    drax_t *store = NULL;
    assert(!drax_node_standby_start(&standby, options, NULL, PATIENCE_MS, why, sizeof why));
    assert(!drax_new(&store, argv[1]));
    drax_node_stop(&node);
    while (!drax_node_standby_ready(standby, store, 1, why, sizeof why))
        assert(!drax_node_standby_check(standby, why, sizeof why));
    column_read(store);

    drax_destroy(&store);
    drax_node_standby_stop(&standby);
    drax_node_options_destroy(&options);
    return 0;
}
