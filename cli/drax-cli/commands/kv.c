/* kv.c: put, del, rmtree, cas, cad. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/array.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/text/format.h"

/* More than any server takes; what is longer is refused by the client library. */
#define STDIN_BYTES_MAX ((16u << 20) + 1)

enum { PUT_TTL, PUT_LEASE, PUT_KEEP_LEASE, PUT_PREVIOUS };
enum { DEL_PREFIX, DEL_BEFORE, DEL_PREVIOUS };
enum { RMTREE_ALL };
enum { CAS_INDEX, CAS_CREATE, CAS_TTL };

static int put_run(cli_t *cli);
static int del_run(cli_t *cli);
static int rmtree_run(cli_t *cli);
static int cas_run(cli_t *cli);
static int cad_run(cli_t *cli);

const command_t commands_kv[] = {
    {"put",
     "KEY VALUE [--ttl DURATION] [--lease LEASE] [--keep-lease] [--previous] [--fence]",
     "Writes a key and prints its new index",
     "With - as VALUE, the value is read from standard input.\n"
     "\n"
     "  --ttl DURATION   delete the key after this time\n"
     "  --lease LEASE    delete the key when this lease ends (see lease grant)\n"
     "  --keep-lease     keep the lease or TTL of the key, which must exist\n"
     "  --previous       also print the key and its previous value, if it had one\n"
     FENCE_HELP("          "),
     2,
     2,
     {{"ttl", FLAG_DURATION},
      {"lease", FLAG_NUMBER},
      {"keep-lease", FLAG_SWITCH},
      {"previous", FLAG_SWITCH},
      FENCE_FLAG},
     put_run},
    {"del",
     "KEY [KEY...] [--prefix] [--before END] [--previous] [--fence]",
     "Deletes keys",
     "If a key is missing, the command reports it, deletes the other keys, and exits\n"
     "with code 1.\n"
     "\n"
     "  --prefix       delete all keys that begin with KEY, and print how many\n"
     "  --before END   delete all keys from KEY up to, but not including, END, and\n"
     "                 print how many\n"
     "  --previous     print the deleted keys and their values instead, as ls does\n"
     FENCE_HELP("        "),
     1,
     SIZE_MAX,
     {{"prefix", FLAG_SWITCH}, {"before", FLAG_TEXT}, {"previous", FLAG_SWITCH}, FENCE_FLAG},
     del_run},
    {"rmtree",
     "DIR | --all [--fence]",
     "Deletes every key under a directory",
     "Prints the number of deleted keys. The key DIR itself is not deleted.\n"
     "\n"
     "  --all     delete every key of the store. An empty DIR and / are refused,\n"
     "            because they often come from a variable that is not set\n"
     FENCE_HELP("   "),
     0,
     1,
     {{"all", FLAG_SWITCH}, FENCE_FLAG},
     rmtree_run},
    {"cas",
     "KEY VALUE --index N | --create [--ttl DURATION] [--fence]",
     "Writes a key if its index is N, or if it is new",
     "Compare-and-swap. Prints the new index. With - as VALUE, the value is read from\n"
     "standard input.\n"
     "\n"
     "  --index N        the index that the key must have\n"
     "  --create         the key must not exist\n"
     "  --ttl DURATION   delete the key after this time\n"
     FENCE_HELP("          "),
     2,
     2,
     {{"index", FLAG_NUMBER}, {"create", FLAG_SWITCH}, {"ttl", FLAG_DURATION}, FENCE_FLAG},
     cas_run},
    {"cad",
     "KEY --index N [--fence]",
     "Deletes a key if its index is N",
     "  --index N   the index that the key must have\n"
     FENCE_HELP("     "),
     1,
     1,
     {{"index", FLAG_NUMBER}, FENCE_FLAG},
     cad_run},
    {0}};

/* Standard input to its end; NULL after saying why. The caller frees it. */
static char *input_read(FILE *file, size_t *size) {
    char *bytes = NULL;
    size_t capacity = 0;
    *size = 0;
    clearerr(file);
    for (;;) {
        if (!ARRAY_RESERVE(bytes, capacity, *size + 4096)) {
            cli_fail(EXIT_SYSTEM, "out of memory");
            break;
        }
        size_t got = fread(bytes + *size, 1, capacity - *size, file);
        if (ferror(file)) {
            cli_fail(EXIT_IO, "cannot read standard input: %s", strerror(errno));
            break;
        }
        *size += got;
        if (feof(file) || *size >= STDIN_BYTES_MAX)
            return bytes;
    }
    free(bytes);
    return NULL;
}

/* The value in argument `at`; *input is what to free afterwards. NULL after saying why. */
static const char *value_argument(const cli_t *cli, size_t at, size_t *size, char **input) {
    *input = NULL;
    const char *value = cli_argument(cli, at, size);
    if (strcmp(value, "-") == 0)
        value = *input = input_read(cli->script ? cli->script : stdin, size);
    return value;
}

/* Prints a line as ls does, or nothing if `pair` is missing or nil. */
static void pair_print(const drax_field_t *pair) {
    size_t key_size, value_size;
    const void *key = drax_field_bytes(drax_field_find(pair, "key"), &key_size);
    const void *value = drax_field_bytes(drax_field_find(pair, "value"), &value_size);
    if (!key)
        return;
    format_escaped(stdout, key, key_size);
    putchar('\t');
    format_escaped(stdout, value, value_size);
    putchar('\n');
}

static void index_print(const drax_result_t *result) {
    printf("%" PRIu64 "\n", drax_result_index(result));
    pair_print(drax_field_find(drax_result_map(result), "previous"));
}

static int put_run(cli_t *cli) {
    size_t key_size, value_size;
    char *input;
    const char *key = cli_argument(cli, 0, &key_size);
    const char *value = value_argument(cli, 1, &value_size, &input);
    if (!value)
        return EXIT_IO;
    drax_options_ttl_set(cli->options, cli->number[PUT_TTL]);
    drax_options_lease_set(cli->options, cli->number[PUT_LEASE]);
    drax_options_keep_lease_set(cli->options, cli->given[PUT_KEEP_LEASE]);
    drax_options_previous_set(cli->options, cli->given[PUT_PREVIOUS]);
    int error =
        drax_put(cli->drax, key, key_size, value, value_size, cli->options, cli_result(cli));
    free(input);
    return cli_report(cli, error, index_print);
}

static int cas_run(cli_t *cli) {
    size_t key_size, value_size;
    char *input;
    const char *key = cli_argument(cli, 0, &key_size);
    if (cli->given[CAS_INDEX] == cli->given[CAS_CREATE])
        return cli_fail(EXIT_USAGE, "cas needs either --index N or --create");
    if (cli->given[CAS_INDEX] && cli->number[CAS_INDEX] == 0)
        return cli_fail(EXIT_USAGE,
                        "--index must be at least 1; use --create for a key that does not exist");
    const char *value = value_argument(cli, 1, &value_size, &input);
    if (!value)
        return EXIT_IO;
    drax_options_ttl_set(cli->options, cli->number[CAS_TTL]);
    int error = drax_atomic_put(cli->drax, key, key_size, value, value_size, cli->number[CAS_INDEX],
                                cli->options, cli_result(cli));
    free(input);
    return cli_report(cli, error, index_print);
}

static int cad_run(cli_t *cli) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    if (!cli->given[0] || cli->number[0] == 0)
        return cli_fail(EXIT_USAGE, "cad needs --index N, where N is at least 1");
    int error =
        drax_atomic_delete(cli->drax, key, size, cli->number[0], cli->options, cli_result(cli));
    return cli_report(cli, error, NULL);
}

/* delete_range as a command of del. DRAX_ERR_KEY_NOT_FOUND: the range had no keys. */
static int range_call(cli_t *cli, const char *start, const void *end, size_t end_size) {
    drax_options_previous_set(cli->options, cli->given[DEL_PREVIOUS]);
    int error = drax_delete_range(cli->drax, DRAX_TEXT(start), end, end_size, cli->options,
                                  cli_result(cli));
    return error != 0 || drax_result_deleted(cli->result) > 0 ? error : DRAX_ERR_KEY_NOT_FOUND;
}

static void deleted_print(const drax_result_t *result) {
    const drax_field_t *pairs = drax_field_find(drax_result_map(result), "previous");
    if (!pairs)
        printf("%" PRIu64 "\n", drax_result_deleted(result));
    for (size_t i = 0; i < drax_field_count(pairs); i++)
        pair_print(drax_field_at(pairs, i));
}

static int range_delete(cli_t *cli, const char *start) {
    const char *end = cli->text[DEL_BEFORE];
    int error = range_call(cli, start, end, strlen(end));
    if (error == DRAX_ERR_KEY_NOT_FOUND)
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: there are no such keys");
    return cli_report(cli, error, deleted_print);
}

static int key_take(cli_t *cli, const char *key) {
    int error = range_call(cli, key, DRAX_ONE_KEY);
    if (error == DRAX_ERR_KEY_NOT_FOUND)
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: there is no key %s", key);
    return cli_report(cli, error, deleted_print);
}

static int key_delete(cli_t *cli, const char *key) {
    int error = drax_delete(cli->drax, key, strlen(key), cli->options, cli_result(cli));
    return error ? cli_key_fail(cli, error, key) : cli_report(cli, 0, NULL);
}

static int tree_delete(cli_t *cli, const char *directory) {
    int error = drax_delete_tree(cli->drax, DRAX_TEXT(directory), cli->options, cli_result(cli));
    return cli_report(cli, error, deleted_print);
}

static int prefix_delete(cli_t *cli, const char *prefix) {
    bool previous = cli->given[DEL_PREVIOUS];
    if (strcmp(prefix, "/") == 0) /* in data from etcd, that is every key */
        return cli_fail(EXIT_USAGE, "the prefix / often comes from a variable that is not set; to "
                                    "delete the keys that begin with it, use del / --before 0");
    if (!previous && prefix[strlen(prefix) - 1] == '/')
        return tree_delete(cli, prefix);
    bound_t start, end;
    int error = pages_prefix_range(prefix, &start, &end)
                    ? range_call(cli, prefix, end.bytes, end.size)
                    : DRAX_ERR_KEY_NOT_FOUND;
    if (error == DRAX_ERR_KEY_NOT_FOUND)
        return cli_fail(EXIT_NOT, "KEY_NOT_FOUND: no key begins with %s", prefix);
    return cli_report(cli, error, deleted_print);
}

/* An empty word is most often a variable that was not set. */
static int named_delete(cli_t *cli, int (*each)(cli_t *cli, const char *name)) {
    for (size_t i = 0; i < cli->argument_count; i++)
        if (!cli->arguments[i][0])
            return cli_fail(EXIT_USAGE,
                            "the directory name is empty; to delete every key, use rmtree --all");
    return cli_each(cli, each);
}

static int del_run(cli_t *cli) {
    if (cli->given[DEL_BEFORE] && (cli->given[DEL_PREFIX] || cli->argument_count > 1))
        return cli_fail(EXIT_USAGE, "--before needs exactly one KEY, and no --prefix");
    if (cli->given[DEL_BEFORE] && !cli->text[DEL_BEFORE][0])
        return cli_fail(EXIT_USAGE, "the END of --before is empty");
    return named_delete(cli, cli->given[DEL_BEFORE]     ? range_delete
                             : cli->given[DEL_PREFIX]   ? prefix_delete
                             : cli->given[DEL_PREVIOUS] ? key_take
                                                        : key_delete);
}

static int rmtree_run(cli_t *cli) {
    if (cli->given[RMTREE_ALL] == (cli->argument_count == 1))
        return cli_fail(EXIT_USAGE, "rmtree needs either DIR or --all");
    if (!cli->given[RMTREE_ALL])
        return named_delete(cli, tree_delete);
    int error = drax_delete_range(cli->drax, "\0", 1, "", 0, cli->options, cli_result(cli));
    return cli_report(cli, error, deleted_print);
}
