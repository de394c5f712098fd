/* cluster.c: member, leader, status. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/text/text.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

#define ADDRESS_BYTES 300

static int member_list_run(cli_t *cli);
static int member_add_run(cli_t *cli);
static int member_remove_run(cli_t *cli);
static int member_promote_run(cli_t *cli);
static int leader_run(cli_t *cli);
static int leader_transfer_run(cli_t *cli);
static int upgrade_finish_run(cli_t *cli);
static int status_run(cli_t *cli);

const command_t commands_cluster[] = {
    {"member list",
     "",
     "Lists the members: id, role, addr, raft_addr",
     "",
     0,
     0,
     {{0}},
     member_list_run},
    {"member add",
     "ADDR RAFT_ADDR",
     "Adds a member and prints its id",
     "ADDR and RAFT_ADDR are the HOST:PORT addresses that the new node advertises to\n"
     "clients and to peers. A node that is started with --peer joins automatically and\n"
     "does not need this command.\n",
     2,
     2,
     {{0}},
     member_add_run},
    {"member remove",
     "ID | ADDR [--force]",
     "Removes a member",
     "ADDR is the member's client or raft address, as member list prints it.\n"
     "The removal of a voter is refused if the remaining voters that are up would not\n"
     "form a quorum. Remove dead members first.\n"
     "\n"
     "  --force   skip this check. The cluster then stops serving until a quorum of\n"
     "            the remaining voters is up, and the removal cannot be undone\n",
     1,
     1,
     {{"force", FLAG_SWITCH}},
     member_remove_run},
    {"member promote",
     "ID | ADDR",
     "Promotes a learner to a voter",
     "",
     1,
     1,
     {{0}},
     member_promote_run},
    {"leader", "", "Prints the leader's id and address", "", 0, 0, {{0}}, leader_run},
    {"leader transfer",
     "[ID]",
     "Transfers leadership; prints the new leader's id",
     "Without ID, the current leader chooses the transfer target. A member's address\n"
     "can be given instead of its id.\n",
     0,
     1,
     {{0}},
     leader_transfer_run},
    {"upgrade finish",
     "",
     "Finishes an upgrade and enables new features",
     "Run this after all nodes run the new release. It raises the cluster version,\n"
     "which enables the new features, and prints that version. Afterwards you cannot\n"
     "downgrade to the previous release. The field upgrade_due of `status` shows\n"
     "whether this command is needed.\n",
     0,
     0,
     {{0}},
     upgrade_finish_run},
    {"status",
     "[--all]",
     "Prints the status of one node, or of all",
     "With -o plain, prints the status of the node that answers, one field per line:\n"
     "name, tab, value. Each member has a line with the word member, its id, role,\n"
     "addr and raft_addr. The leader also reports what each learner is waiting for.\n"
     "With -o table, queries every member at its advertised address and prints one row\n"
     "per member. That is the default on a terminal.\n"
     "\n"
     "  --all   query every member in the other formats too, one line per member\n",
     0,
     0,
     {{"all", FLAG_SWITCH}},
     status_run},
    {0}};

static const drax_field_t *members_of(const drax_result_t *result) {
    return drax_field_find(drax_result_map(result), "members");
}

/* A field as text in a line with tabs; nothing for nil. */
static void field_print(const drax_field_t *field) {
    size_t size;
    const void *bytes;
    switch (drax_field_kind(field)) {
    case DRAX_FIELD_NIL:
        break;
    case DRAX_FIELD_BOOL:
        fputs(drax_field_bool(field) ? "true" : "false", stdout);
        break;
    case DRAX_FIELD_BYTES:
        bytes = drax_field_bytes(field, &size);
        format_escaped(stdout, bytes, size);
        break;
    case DRAX_FIELD_INTEGER:
        printf("%" PRIu64, drax_field_uint(field));
        break;
    default:
        (void) json_print(stdout, json_from_field(field));
        break;
    }
}

static void member_print(const drax_field_t *member) {
    static const char *const names[] = {"id", "role", "addr", "raft_addr"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (i > 0)
            fputc('\t', stdout);
        field_print(drax_field_find(member, names[i]));
    }
    const drax_field_t *waits_for = drax_field_find(member, "waits_for");
    if (waits_for) {
        fputc('\t', stdout);
        field_print(waits_for);
    }
    fputc('\n', stdout);
}

static void cell_add(table_t *table, const drax_field_t *field) {
    size_t size;
    const void *bytes = drax_field_bytes(field, &size);
    if (drax_field_kind(field) == DRAX_FIELD_BYTES)
        table_bytes(table, bytes, size);
    else if (drax_field_kind(field) == DRAX_FIELD_INTEGER)
        table_number(table, drax_field_uint(field));
    else
        table_text(table, "-");
}

static int table_finish(table_t *table) {
    bool ok = table_print(table, stdout);
    table_end(table);
    return ok ? EXIT_OK : cli_fail(EXIT_SYSTEM, "out of memory");
}

static int member_table(const drax_field_t *members) {
    static const char *const head[] = {"ID", "ROLE", "ADDR", "RAFT ADDR"};
    static const char *const names[] = {"id", "role", "addr", "raft_addr"};
    table_t table;
    table_begin(&table, 4);
    for (size_t i = 0; i < 4; i++)
        table_text(&table, head[i]);
    for (size_t i = 0; i < drax_field_count(members); i++)
        for (size_t at = 0; at < 4; at++)
            cell_add(&table, drax_field_find(drax_field_at(members, i), names[at]));
    return table_finish(&table);
}

static int member_list_run(cli_t *cli) {
    drax_result_t *result;
    int error = drax_member_list(cli->drax, NULL, &result);
    if (error != 0)
        return cli_call_fail(cli, error);
    const drax_field_t *members = members_of(result);
    int code = EXIT_OK;
    if (cli->output == OUTPUT_JSON)
        code = cli_json_print(result);
    else if (cli->output == OUTPUT_TABLE)
        code = member_table(members);
    else
        for (size_t i = 0; i < drax_field_count(members); i++)
            member_print(drax_field_at(members, i));
    drax_result_destroy(&result);
    return code;
}

/* Ends a command that prints one field of its result, or nothing when `name` is NULL. */
static int field_finish(cli_t *cli, int error, drax_result_t **result, const char *name) {
    if (error != 0)
        return cli_call_fail(cli, error);
    int code = EXIT_OK;
    if (cli->output == OUTPUT_JSON) {
        code = cli_json_print(*result);
    } else if (name) {
        field_print(drax_field_find(drax_result_map(*result), name));
        fputc('\n', stdout);
    }
    drax_result_destroy(result);
    return code;
}

static int member_add_run(cli_t *cli) {
    drax_result_t *result;
    int error = drax_member_add(cli->drax, cli->arguments[0], cli->arguments[1], NULL, &result);
    return field_finish(cli, error, &result, "id");
}

static bool text_is(const drax_field_t *field, const char *text) {
    size_t size;
    const char *own = drax_field_bytes(field, &size);
    return own && size == strlen(text) && strncasecmp(own, text, size) == 0;
}

static int address_find(cli_t *cli, const char *address, uint64_t *id) {
    drax_result_t *result;
    size_t found = 0;
    int error = drax_member_list(cli->drax, NULL, &result);
    if (error != 0)
        return cli_call_fail(cli, error);
    for (size_t i = 0; i < drax_field_count(members_of(result)); i++) {
        const drax_field_t *member = drax_field_at(members_of(result), i);
        if (!text_is(drax_field_find(member, "addr"), address) &&
            !text_is(drax_field_find(member, "raft_addr"), address))
            continue;
        *id = drax_field_uint(drax_field_find(member, "id"));
        found++;
    }
    drax_result_destroy(&result);
    if (found > 1)
        return cli_fail(EXIT_USAGE, "%zu members have the address %s; give an id from member list",
                        found, address);
    return found ? EXIT_OK
                 : cli_fail(EXIT_NOT, "no member has the address %s; see member list", address);
}

/* Finds the member that the first argument names by its id or address. Returns an exit code. */
static int member_named(cli_t *cli, uint64_t *id) {
    const char *text = cli->arguments[0];
    char address[ADDRESS_BYTES];
    if (format_number_parse(text, id) && *id > 0)
        return EXIT_OK;
    if (!strpbrk(text, ":.") || text_endpoints_clean(address, sizeof address, text, true))
        return cli_fail(EXIT_USAGE, "'%s' is not a member id or a HOST:PORT address", text);
    return address_find(cli, address, id);
}

static int member_remove_forced(drax_t *drax, uint64_t id, drax_result_t **out) {
    drax_request_t *request = drax_request_new("member_remove", DRAX_ONCE);
    *out = NULL;
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_uint_add(request, id);
    drax_request_map_add(request, 1);
    drax_request_text_add(request, "force");
    drax_request_bool_add(request, true);
    int error = drax_request_call(drax, request, NULL, out);
    drax_request_destroy(&request);
    return error;
}

static int member_remove_run(cli_t *cli) {
    drax_result_t *result;
    uint64_t id = 0;
    int code = member_named(cli, &id);
    if (code != EXIT_OK)
        return code;
    int error = cli->given[0] ? member_remove_forced(cli->drax, id, &result)
                              : drax_member_remove(cli->drax, id, NULL, &result);
    return field_finish(cli, error, &result, NULL);
}

static int member_promote_run(cli_t *cli) {
    drax_result_t *result;
    uint64_t id = 0;
    int code = member_named(cli, &id);
    if (code != EXIT_OK)
        return code;
    int error = drax_member_promote(cli->drax, id, NULL, &result);
    return field_finish(cli, error, &result, NULL);
}

static int leader_transfer_run(cli_t *cli) {
    drax_result_t *result;
    uint64_t id = 0;
    int code = cli->argument_count > 0 ? member_named(cli, &id) : EXIT_OK;
    if (code != EXIT_OK)
        return code;
    int error = drax_leader_transfer(cli->drax, id, NULL, &result);
    return field_finish(cli, error, &result, "leader");
}

static int upgrade_finish_run(cli_t *cli) {
    drax_result_t *result;
    int error = drax_upgrade_finish(cli->drax, NULL, &result);
    return field_finish(cli, error, &result, "level");
}

static const drax_field_t *member_find(const drax_field_t *members, uint64_t id) {
    for (size_t i = 0; i < drax_field_count(members); i++) {
        const drax_field_t *member = drax_field_at(members, i);
        if (drax_field_uint(drax_field_find(member, "id")) == id)
            return member;
    }
    return NULL;
}

static int leader_run(cli_t *cli) {
    drax_result_t *result;
    int error = drax_status(cli->drax, NULL, &result);
    if (error != 0)
        return cli_call_fail(cli, error);
    uint64_t leader = drax_field_uint(drax_field_find(drax_result_map(result), "leader"));
    const drax_field_t *member = member_find(members_of(result), leader);
    int code = EXIT_OK;
    if (leader == 0) {
        code = cli_fail(EXIT_UNAVAILABLE, "no leader");
    } else if (cli->output == OUTPUT_JSON) {
        json_t *object =
            member ? json_from_field((member)) : json_pack("{s:I}", "id", (json_int_t) leader);
        if (!json_line_print(stdout, object))
            code = cli_fail(EXIT_SYSTEM, "out of memory");
    } else {
        printf("%" PRIu64 "\t", leader);
        field_print(drax_field_find(member, "addr"));
        fputc('\n', stdout);
    }
    drax_result_destroy(&result);
    return code;
}

static void status_print(const drax_result_t *status) {
    const drax_field_t *map = drax_result_map(status), *members = members_of(status);
    for (size_t i = 0; i < drax_field_count(map); i++) {
        const drax_field_t *value = drax_field_at(map, i);
        if (value == members)
            continue;
        field_print(drax_field_name(map, i));
        fputc('\t', stdout);
        field_print(value);
        fputc('\n', stdout);
    }
    for (size_t i = 0; i < drax_field_count(members); i++) {
        fputs("member\t", stdout);
        member_print(drax_field_at(members, i));
    }
}

static void verified_print(uint64_t verified_s) {
    char when[32];
    struct tm utc;
    if (verified_s && gmtime_r(&(time_t){(time_t) verified_s}, &utc) &&
        strftime(when, sizeof when, "%Y-%m-%d %H:%M UTC", &utc))
        printf("verified: %s\n", when);
}

/* The table, and below it the fields of the status that ask the operator to do something. */
static int overview_print(cli_t *cli, const drax_result_t *status) {
    static const char *const names[] = {"problem", "loss", "no_space", "upgrade_due"};
    cli->output = OUTPUT_TABLE;
    int code = cli_status_all(cli);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const drax_field_t *field = drax_field_find(drax_result_map(status), names[i]);
        bool text = drax_field_kind(field) == DRAX_FIELD_BYTES && !text_is(field, "none");
        if (!text && !drax_field_bool(field))
            continue;
        printf("%s: ", names[i]);
        field_print(field);
        fputc('\n', stdout);
    }
    verified_print(drax_field_uint(drax_field_find(drax_result_map(status), "verified_s")));
    return code;
}

static int status_run(cli_t *cli) {
    drax_result_t *status;
    bool overview = !cli->output_given && isatty(STDOUT_FILENO);
    if ((cli->given[0] && !overview) || cli->output == OUTPUT_TABLE)
        return cli_status_all(cli);
    int error = drax_status(cli->drax, NULL, &status);
    if (error != 0)
        return cli_call_fail(cli, error);
    int code = EXIT_OK;
    if (cli->output == OUTPUT_JSON)
        code = cli_json_print(status);
    else if (overview && drax_field_count(members_of(status))) /* a joining node knows none */
        code = overview_print(cli, status);
    else
        status_print(status);
    drax_result_destroy(&status);
    return code;
}
