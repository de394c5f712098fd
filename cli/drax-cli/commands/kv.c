/* kv.c: put, del, rmtree, cas, cad. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/array.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/pages.h"

/* More than any server takes; what is longer is refused by the client library. */
#define STDIN_BYTES_MAX ((16u << 20) + 1)
/* So many of the longest keys fit into a usual request. */
#define DELETE_KEYS 256u
#define DELETE_TRIES 100u

static int put_run(cli_t *cli);
static int del_run(cli_t *cli);
static int rmtree_run(cli_t *cli);
static int cas_run(cli_t *cli);
static int cad_run(cli_t *cli);

const command_t commands_kv[] = {
    {"put",
     "KEY VALUE [--ttl DURATION] [--lease LEASE]",
     "Writes a key and prints its new index",
     "With - as VALUE, the value is read from standard input.\n"
     "\n"
     "  --ttl DURATION   delete the key after this time\n"
     "  --lease LEASE    delete the key when this lease ends (see lease grant)\n",
     2,
     2,
     {{"ttl", FLAG_DURATION}, {"lease", FLAG_NUMBER}},
     put_run},
    {"del",
     "KEY [KEY...] [--prefix]",
     "Deletes keys",
     "If a key is missing, the command reports it, deletes the other keys, and exits\n"
     "with code 1.\n"
     "\n"
     "  --prefix   delete all keys that begin with KEY, and print how many. This is\n"
     "             atomic if KEY ends in a slash; otherwise it deletes 256 at a time\n",
     1,
     SIZE_MAX,
     {{"prefix", FLAG_SWITCH}},
     del_run},
    {"rmtree",
     "DIR",
     "Deletes every key under a directory",
     "Prints the number of deleted keys. The key DIR itself is not deleted.\n"
     "The directory / is the whole store.\n",
     1,
     1,
     {{0}},
     rmtree_run},
    {"cas",
     "KEY VALUE --index N | --create",
     "Writes a key if its index is N, or if it is new",
     "Compare-and-swap. Prints the new index. With - as VALUE, the value is read from\n"
     "standard input.\n"
     "\n"
     "  --index N   the index that the key must have\n"
     "  --create    the key must not exist\n",
     2,
     2,
     {{"index", FLAG_NUMBER}, {"create", FLAG_SWITCH}},
     cas_run},
    {"cad",
     "KEY --index N",
     "Deletes a key if its index is N",
     "  --index N   the index that the key must have\n",
     1,
     1,
     {{"index", FLAG_NUMBER}},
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
    else if (value[0] == '@' && access(value + 1, R_OK) == 0)
        cli_fail(
            EXIT_OK,
            "warning: the value is the literal text %s; to store the file's contents, use - <%s",
            value, value + 1);
    return value;
}

static int index_print(cli_t *cli, int error, drax_result_t **result) {
    if (error != 0)
        return cli_call_fail(cli, error);
    int code = EXIT_OK;
    if (cli->output == OUTPUT_JSON)
        code = cli_json_print(*result);
    else
        printf("%" PRIu64 "\n", drax_result_index(*result));
    drax_result_destroy(result);
    return code;
}

static int put_run(cli_t *cli) {
    size_t key_size, value_size;
    char *input;
    const char *key = cli_argument(cli, 0, &key_size);
    const char *value = value_argument(cli, 1, &value_size, &input);
    if (!value)
        return EXIT_IO;
    int code = EXIT_SYSTEM;
    drax_options_t *options = cli_options();
    if (options) {
        drax_result_t *result;
        drax_options_ttl_set(options, cli->number[0]);
        drax_options_lease_set(options, cli->number[1]);
        int error = drax_put(cli->drax, key, key_size, value, value_size, options, &result);
        code = index_print(cli, error, &result);
    }
    drax_options_destroy(&options);
    free(input);
    return code;
}

static int cas_run(cli_t *cli) {
    size_t key_size, value_size;
    char *input;
    const char *key = cli_argument(cli, 0, &key_size);
    if (cli->given[0] == cli->given[1])
        return cli_fail(EXIT_USAGE, "cas needs either --index N or --create");
    if (cli->given[0] && cli->number[0] == 0)
        return cli_fail(EXIT_USAGE,
                        "--index must be at least 1; use --create for a key that does not exist");
    const char *value = value_argument(cli, 1, &value_size, &input);
    if (!value)
        return EXIT_IO;
    drax_result_t *result;
    int error =
        drax_atomic_put(cli->drax, key, key_size, value, value_size, cli->number[0], NULL, &result);
    int code = index_print(cli, error, &result);
    free(input);
    return code;
}

/* For commands that print nothing, except in JSON. */
static int silent_print(cli_t *cli, int error, drax_result_t **result) {
    if (error != 0)
        return cli_call_fail(cli, error);
    int code = cli->output == OUTPUT_JSON ? cli_json_print(*result) : EXIT_OK;
    drax_result_destroy(result);
    return code;
}

static int cad_run(cli_t *cli) {
    size_t size;
    const char *key = cli_argument(cli, 0, &size);
    if (!cli->given[0] || cli->number[0] == 0)
        return cli_fail(EXIT_USAGE, "cad needs --index N, where N is at least 1");
    drax_result_t *result;
    int error = drax_atomic_delete(cli->drax, key, size, cli->number[0], NULL, &result);
    return silent_print(cli, error, &result);
}

static int key_delete(cli_t *cli, const char *key) {
    drax_result_t *result;
    int error = drax_delete(cli->drax, key, strlen(key), NULL, &result);
    return error ? cli_key_fail(cli, error, key) : silent_print(cli, 0, &result);
}

static int tree_delete(cli_t *cli, const char *directory) {
    drax_result_t *result;
    int error = drax_delete_tree(cli->drax, directory, strlen(directory), NULL, &result);
    if (error == 0 && cli->output != OUTPUT_JSON)
        printf("%" PRIu64 "\n", drax_result_deleted(result));
    return silent_print(cli, error, &result);
}

/* DRAX_ERR_KEY_MODIFIED: one of them has gone meanwhile, and the others are still there. */
static int page_delete(const pages_t *pages) {
    drax_txn_t *txn = drax_txn_new();
    if (!txn)
        return DRAX_ERR_NO_MEMORY;
    for (size_t i = 0, size; i < pages->count; i++) {
        const void *key = drax_result_pair_key(pages->page, i, &size);
        drax_txn_delete(txn, DRAX_THEN, key, size);
    }
    int error = drax_txn_call(pages->drax, txn, NULL, NULL);
    drax_txn_destroy(&txn);
    return error == DRAX_ERR_KEY_NOT_FOUND ? DRAX_ERR_KEY_MODIFIED : error;
}

static int pages_delete(drax_t *drax, const char *prefix, long long *deleted) {
    pages_t pages = {.drax = drax, .prefix = prefix, .keys_only = true, .page_limit = DELETE_KEYS};
    const drax_result_t *page;
    int error;
    while ((error = pages_next(&pages, &page)) == 0 && page && (error = page_delete(&pages)) == 0)
        *deleted += (long long) pages.count;
    pages_end(&pages);
    return error == DRAX_ERR_KEY_NOT_FOUND ? 0 : error;
}

static int prefix_delete(cli_t *cli, const char *prefix) {
    long long deleted = 0;
    int error = DRAX_ERR_KEY_MODIFIED;
    if (prefix[1] && prefix[strlen(prefix) - 1] == '/') /* the directory / would be everything */
        return tree_delete(cli, prefix);
    for (unsigned i = 0; i < DELETE_TRIES && error == DRAX_ERR_KEY_MODIFIED; i++)
        error = pages_delete(cli->drax, prefix, &deleted);
    if (deleted > 0)
        (void) cli_number_print(cli, "deleted", deleted);
    if (error != 0)
        return cli_call_fail(cli, error);
    return deleted ? EXIT_OK : cli_fail(EXIT_NOT, "KEY_NOT_FOUND: no key begins with %s", prefix);
}

/* An empty word is most often a variable that was not set. */
static int named_delete(cli_t *cli, int (*each)(cli_t *cli, const char *name)) {
    for (size_t i = 0; i < cli->argument_count; i++)
        if (!cli->arguments[i][0])
            return cli_fail(EXIT_USAGE,
                            "the directory name is empty; to delete every key, use rmtree /");
    return cli_each(cli, each);
}

static int del_run(cli_t *cli) {
    return named_delete(cli, cli->given[0] ? prefix_delete : key_delete);
}

static int rmtree_run(cli_t *cli) {
    return named_delete(cli, tree_delete);
}
