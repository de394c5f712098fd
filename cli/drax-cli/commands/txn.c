/* txn.c: a transaction from JSON.
 *
 *   {"compares": [[key, target, op, operand], ...], "then": [[method, [param, ...]], ...], "else":
 * [...]}
 *
 * as the protocol has it: a string is text, {"base64": "..."} bytes, {...} else the options of an
 * operation. Each of the three may be left out.
 */
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/input.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-cli/text/records.h"

#define TXN_FORM "{\"compares\": [...], \"then\": [...], \"else\": [...]}"

static int txn_run(cli_t *cli);

const command_t commands_txn[] = {
    {"txn",
     "[FILE] [--fence]",
     "Runs an atomic transaction",
     "FILE, or standard input, contains one JSON object:\n"
     "  {\"compares\": [[\"k\", \"exists\", \"=\", false]],\n"
     "   \"then\": [[\"put\", [\"k\", \"v\"]]],\n"
     "   \"else\": [[\"get\", [\"k\"]]]}\n"
     "Each comparison is [key, target, operator, operand]. The targets are index,\n"
     "created, version, lease, value and exists. The operators are =, !=, < and >. If\n"
     "all comparisons are true, the operations in \"then\" run; otherwise those in\n"
     "\"else\" run. Prints the result as JSON. The exit code is 1 if a comparison was\n"
     "false.\n"
     "A comparison [start, end, target, operator, operand] must be true for every key\n"
     "in that range. The operation [\"txn\", [compares, then, else]] is a nested\n"
     "transaction. All comparisons see the keys as they were before any operation.\n"
     "\n" FENCE_HELP("   "),
     0,
     1,
     {FENCE_FLAG},
     txn_run},
    {0}};

/* False: a kind that no request holds, such as a fraction, or no memory. */
static bool json_add(drax_request_t *request, const json_t *json) {
    void *bytes;
    size_t size, i;
    const char *name;
    json_t *item;
    switch (json_typeof(json)) {
    case JSON_STRING:
        drax_request_key_add(request, json_string_value(json), json_string_length(json));
        return true;
    case JSON_REAL: {
        uint64_t number;
        bool whole = records_number(json, &number);
        drax_request_uint_add(request, number);
        return whole;
    }
    case JSON_TRUE:
    case JSON_FALSE:
        drax_request_bool_add(request, json_is_true(json));
        return true;
    case JSON_NULL:
        drax_request_nil_add(request);
        return true;
    case JSON_ARRAY:
        drax_request_array_add(request, json_array_size(json));
        json_array_foreach(json, i, item) if (!json_add(request, item)) return false;
        return true;
    case JSON_OBJECT:
        if (json_object_get(json, "base64")) {
            if (!json_to_bytes(json, &bytes, &size))
                return false;
            drax_request_value_add(request, bytes, size);
            free(bytes);
            return true;
        }
        drax_request_map_add(request, json_object_size(json));
        json_object_foreach((json_t *) (uintptr_t) json, name, item) {
            drax_request_text_add(request, name);
            if (!json_add(request, item))
                return false;
        }
        return true;
    default:
        return false;
    }
}

static int list_add(drax_request_t *request, const char *name, const json_t *list) {
    if (list && !json_is_array(list))
        return cli_fail(EXIT_USAGE, "\"%s\" must be a list in [ ]; see drax-cli txn --help", name);
    drax_request_array_add(request, json_array_size(list));
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!json_add(request, json_array_get(list, i)))
            return cli_fail(EXIT_USAGE,
                            "%s[%zu]: found a fraction, a negative number or invalid base64; put "
                            "values in quotes",
                            name, i);
    return EXIT_OK;
}

/* Takes the lists out of `txn`; the exit code. */
static int request_fill(drax_request_t *request, json_t *txn) {
    static const char *const names[] = {"compares", "then", "else"};
    int code = EXIT_OK;
    for (size_t i = 0; code == EXIT_OK && i < 3; i++) {
        code = list_add(request, names[i], json_object_get(txn, names[i]));
        (void) json_object_del(txn, names[i]);
    }
    if (code != EXIT_OK || json_object_size(txn) == 0)
        return code;
    return cli_fail(EXIT_USAGE, "\"%s\" is not a field of " TXN_FORM,
                    json_object_iter_key(json_object_iter(txn)));
}

static json_t *txn_load(const cli_t *cli, int *code) {
    input_t input;
    *code = input_open(&input, cli);
    if (*code != EXIT_OK)
        return NULL;
    records_t file = {.file = input.text};
    json_t *txn = records_object(&file);
    json_t *second = txn && input.text != cli->script ? records_object(&file) : NULL;
    if (file.problem[0] || !txn || second) {
        *code =
            cli_fail(input_fault_exit(file.fault),
                     "line %llu: %s; a transaction is " TXN_FORM, (unsigned long long) file.line,
                     file.problem[0] ? file.problem
                     : txn           ? "a second object"
                                     : "nothing");
        json_decref(txn);
        txn = NULL;
    }
    json_decref(second);
    input_close(&input);
    return txn;
}

/* The store does not tell which one it was. */
static int txn_fail(cli_t *cli, int error) {
    if (cli_error_exit(error) != EXIT_NOT || error == DRAX_ERR_LOCK_LOST)
        return cli_call_fail(cli, error);
    return cli_fail(
        EXIT_NOT, "%s: an operation failed, so the transaction changed nothing%s",
        drax_error_name(error),
        error == DRAX_ERR_KEY_NOT_FOUND ? "; add an exists comparison before a get or delete" : "");
}

static int txn_run(cli_t *cli) {
    int code = EXIT_OK;
    json_t *txn = txn_load(cli, &code);
    if (!txn)
        return code;
    drax_request_t *request = drax_request_new("txn", DRAX_WRITE);
    code = request ? request_fill(request, txn) : cli_fail(EXIT_SYSTEM, "out of memory");
    if (code == EXIT_OK) {
        int error = drax_request_call(cli->drax, request, cli->options, cli_result(cli));
        code = error != 0 ? txn_fail(cli, error) : cli_field_print(drax_result_map(cli->result));
        if (code == EXIT_OK && !drax_result_succeeded(cli->result))
            code = EXIT_NOT;
    }
    drax_request_destroy(&request);
    json_decref(txn);
    return code;
}
