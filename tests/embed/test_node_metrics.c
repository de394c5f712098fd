/* test_node_metrics.c: drax_node_metrics returns each embedded node's own metrics. */
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define POLL_MS 20

static bool metrics_contain(drax_node_t *node, const char *part) {
    char *text;
    assert_int_equal(drax_node_metrics(node, &text), 0);
    bool found = strstr(text, part);
    free(text);
    return found;
}

static void metric_await(drax_node_t *node, const char *part) {
    for (uint64_t end_ms = clock_ms() + NODE_WAIT_MS; !metrics_contain(node, part);) {
        if (clock_ms() >= end_ms)
            fail_msg("the metrics lack %s", part);
        assert_int_equal(drax_node_end_wait(node, POLL_MS, NULL, 0), DRAX_ERR_TIMEOUT);
    }
}

static drax_node_t *single_start(node_folder_t *folder, const char *name) {
    drax_node_options_t *options = node_options(folder, name, NULL, NULL);
    drax_node_t *node = node_up(folder, options);
    drax_node_options_destroy(&options);
    return node;
}

static void each_node_has_its_own(void **state) {
    drax_node_t *busy = single_start(*state, "a"), *idle = single_start(*state, "b");
    drax_t *store = node_store(busy);
    value_put(store, "a", "v");
    value_put(store, "b", "v");
    metric_await(busy, "\ndrax_keys 2\n");
    metric_await(busy, "\ndrax_server_is_leader 1\n");
    assert_true(metrics_contain(busy, "\ndrax_setting{setting=\"quota\",value=\"0\"} 1\n"));
    assert_false(metrics_contain(busy, "\ndrax_requests_total{method=\"put\",code=\"OK\"} 0\n"));
    assert_true(metrics_contain(idle, "\ndrax_requests_total{method=\"put\",code=\"OK\"} 0\n"));
    assert_false(metrics_contain(busy, "drax_actor_"));
    assert_false(metrics_contain(busy, "etcd"));
    drax_destroy(&store);
    drax_node_stop(&busy);
    drax_node_stop(&idle);
}

/* The smallest locale with a decimal comma, so that the machine needs no locales of its own. */
static void comma_locale_set(const node_folder_t *folder) {
    char command[512];
    (void) snprintf(command, sizeof command,
                    "cd %s && printf '%%s\\n' CHARMAP '<U002C> \\x2c' 'END CHARMAP' >map && "
                    "printf '%%s\\n' LC_NUMERIC 'decimal_point \"<U002C>\"' 'thousands_sep \"\"' "
                    "'grouping -1' 'END LC_NUMERIC' | localedef -c -f ./map ./comma 2>/dev/null",
                    folder->top);
    /* It warns of the missing categories, and so exits with 1. */
    assert_int_not_equal(system(command), -1); /* NOLINT(bugprone-command-processor) */
    assert_int_equal(setenv("LOCPATH", folder->top, 1), 0);
    assert_non_null(setlocale(LC_NUMERIC, "comma"));
    assert_string_equal(localeconv()->decimal_point, ",");
}

static void the_programs_locale_does_not_change_numbers(void **state) {
    comma_locale_set(*state);
    drax_node_t *node = single_start(*state, "a");
    assert_true(metrics_contain(node, "_bucket{method=\"get\",le=\"0.000125\"} 0\n"));
    assert_true(metrics_contain(node, "_bucket{method=\"get\",le=\"0.001\"} 0\n"));
    assert_true(metrics_contain(node, "_bucket{method=\"get\",le=\"8.192\"} 0\n"));
    assert_true(metrics_contain(node, "_sum{method=\"get\"} 0\n"));
    drax_node_stop(&node);
    assert_non_null(setlocale(LC_NUMERIC, "C"));
}

int main(void) {
#define T(name) cmocka_unit_test_setup_teardown(name, node_folder_setup, node_folder_teardown)
    /* The locale comes first, because changing it is not safe once there are other threads. */
    const struct CMUnitTest tests[] = {T(the_programs_locale_does_not_change_numbers),
                                       T(each_node_has_its_own)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
