/* Abbreviated flags: those of release 0.1.0 take precedence over newer flags with the same
 * prefix. */
#include "broker/text/flag.h"

#include <getopt.h>
#include <string.h>

#include "tests/support/test.h"

/* The flags of `put`, and newer flags that share a prefix with them. */
static const struct option options[] = {{"timestamp", no_argument, NULL, 'n'},
                                        {"leave", no_argument, NULL, 'n'},
                                        {"t", no_argument, NULL, 'x'},
                                        {"endpoints", required_argument, NULL, 'e'},
                                        {"timeout", required_argument, NULL, 't'},
                                        {"output", required_argument, NULL, 'o'},
                                        {"help", no_argument, NULL, 'h'},
                                        {"version", no_argument, NULL, 'v'},
                                        {"ttl", required_argument, NULL, 'l'},
                                        {"lease", required_argument, NULL, 'L'},
                                        {0}};

static char value[32]; /* the argument of the last flag */

/* The option that `word` is parsed as, when it is the first argument. */
static int taken(const char *program, const char *command, const char *word) {
    char copy[32] = {0};
    strncpy(copy, word, sizeof copy - 1);
    char *argv[] = {(char[]){"put"}, copy, (char[]){"5"}, NULL};
    opterr = optind = 0;
    optarg = NULL;
    int found = flag_next(program, command, 3, argv, "-:", options);
    strncpy(value, optarg ? optarg : "", sizeof value - 1);
    return found;
}

static void old_abbreviations_keep_their_meaning(void **state) {
    (void) state;
    assert_int_equal(taken("drax-cli", "put", "--ti"), 't');
    assert_int_equal(taken("drax-cli", "put", "--time"), 't');
    assert_int_equal(taken("drax-cli", "put", "--time=5"), 't');
    assert_string_equal(value, "5");
    assert_int_equal(taken("drax-cli", "put", "--l"), 'L');
    assert_string_equal(value, "5");
    assert_int_equal(taken("drax-cli", "", "--time"), 't');
}

static void other_abbreviations_are_matched_against_all_flags(void **state) {
    (void) state;
    assert_int_equal(taken("drax-cli", "put", "--times"), 'n');
    assert_int_equal(taken("drax-cli", "put", "--lea"), 'L');
    assert_int_equal(taken("drax-cli", "put", "--leav"), 'n');
    assert_int_equal(taken("drax-cli", "", "--l"), '?'); /* without a command: leave or lease */
    assert_int_equal(taken("drax-cli", "put", "--x"), '?');
    assert_int_equal(taken("drax-cli", "put", "--"), -1);
    assert_int_equal(taken("drax-cli", "put", "--=5"), '?');
    assert_int_equal(taken("drax-cli", "put", "word"), 1);
}

static void an_exact_name_always_wins(void **state) {
    (void) state;
    assert_int_equal(taken("drax-cli", "put", "--t"), 'x'); /* ambiguous in 0.1.0: timeout or ttl */
    assert_int_equal(taken("drax-cli", "put", "--tt"), 'l');
    assert_int_equal(taken("drax-cli", "put", "--ttl"), 'l');
    assert_int_equal(taken("drax-cli", "put", "--ttl=5"), 'l');
}

static void abbreviations_of_the_second_release_keep_their_meaning(void **state) {
    (void) state;
    const struct option get[] = {{"revision", no_argument, NULL, 'n'},
                                 {"raw", no_argument, NULL, 'r'},
                                 {"values", no_argument, NULL, 'V'},
                                 {"version", no_argument, NULL, 'v'},
                                 {0}};
    char words[][8] = {"--r", "--re", "--v", "--va"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        char *argv[] = {(char[]){"get"}, words[i], NULL};
        opterr = optind = 0;
        assert_int_equal(flag_next("drax-cli", "get", 2, argv, "-:", get), "rnvV"[i]);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_abbreviations_keep_their_meaning),
        cmocka_unit_test(other_abbreviations_are_matched_against_all_flags),
        cmocka_unit_test(an_exact_name_always_wins),
        cmocka_unit_test(abbreviations_of_the_second_release_keep_their_meaning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
