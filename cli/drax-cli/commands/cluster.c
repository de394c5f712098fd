/* cluster.c: member, leader, status. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/text/text.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-cli/text/request_options.h"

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
     "In a fleet, it also reports the wanted number of voters, and which learners are\n"
     "spares, on standard error.\n",
     0,
     0,
     {{0}},
     member_list_run},
    {"member add",
     "ADDR RAFT_ADDR",
     "Adds a member and prints its id",
     "ADDR and RAFT_ADDR are the HOST:PORT addresses that the new node advertises to\n"
     "clients and to peers. A node that is started with --peer joins automatically and\n"
     "does not need this command. In drop-in mode, use etcdctl member add, and\n"
     "start the new member with the whole --initial-cluster and\n"
     "--initial-cluster-state existing.\n",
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
     "A fleet (draxd --voters) removes stopped members automatically, and a removed\n"
     "node that is running joins again.\n"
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
     "Raises the cluster version to the leader's newest, which enables\n"
     "its features, and prints that version. Releases that lack the version cannot\n"
     "run afterwards. A leader of this release raises the version by itself, so you\n"
     "need this command only if the field upgrade_due of `status` stays true.\n",
     0,
     0,
     {{0}},
     upgrade_finish_run},
    {"status",
     "[--all]",
     "Prints the status of one node, or of all",
     "With -o plain, prints the status of the node that answers, one field per line:\n"
     "name, tab, value. Each member has a line with the word member, its id, role,\n"
     "addr and raft_addr. The leader also reports what each learner is waiting for,\n"
     "or that it is a spare.\n"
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
    } else if (drax_field_find(member, "spare")) {
        fputs("\tspare", stdout);
    }
    fputc('\n', stdout);
}

static int member_table(const cli_t *cli, const drax_field_t *members) {
    static const char *const head[] = {"ID", "ROLE", "ADDR", "RAFT ADDR", NULL};
    static const char *const names[] = {"id", "role", "addr", "raft_addr"};
    rows_t rows;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; i < drax_field_count(members); i++)
        for (size_t at = 0; head[at]; at++)
            rows_field(&rows, drax_field_find(drax_field_at(members, i), names[at]), "-");
    return rows_end(&rows, EXIT_OK);
}

static int member_list_run(cli_t *cli) {
    int error = drax_member_list(cli->drax, NULL, cli_result(cli));
    int code = error == 0 && cli->output != OUTPUT_JSON ? member_table(cli, members_of(cli->result))
                                                        : cli_report(cli, error, NULL);
    if (code == EXIT_OK && cli_is_fleet(cli))
        cli_fleet_describe(cli);
    return code;
}

/* Ends a command that prints one field of its result. */
static int field_finish(cli_t *cli, int error, const char *name) {
    if (error != 0 || cli->output == OUTPUT_JSON)
        return cli_report(cli, error, NULL);
    field_print(drax_field_find(drax_result_map(cli->result), name));
    fputc('\n', stdout);
    return EXIT_OK;
}

static int member_add_run(cli_t *cli) {
    int error =
        drax_member_add(cli->drax, cli->arguments[0], cli->arguments[1], NULL, cli_result(cli));
    return field_finish(cli, error, "id");
}

static bool text_is(const drax_field_t *field, const char *text) {
    size_t size;
    const char *own = drax_field_bytes(field, &size);
    return own && size == strlen(text) && strncasecmp(own, text, size) == 0;
}

static int address_find(cli_t *cli, const char *address, uint64_t *id) {
    size_t found = 0;
    int error = drax_member_list(cli->drax, NULL, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    for (size_t i = 0; i < drax_field_count(members_of(cli->result)); i++) {
        const drax_field_t *member = drax_field_at(members_of(cli->result), i);
        if (!text_is(drax_field_find(member, "addr"), address) &&
            !text_is(drax_field_find(member, "raft_addr"), address))
            continue;
        *id = drax_field_uint(drax_field_find(member, "id"));
        found++;
    }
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
        return cli_fail(EXIT_USAGE,
                        "'%s' is not a HOST:PORT address or a member id, which is decimal here and "
                        "hexadecimal in etcdctl; see member list",
                        text);
    return address_find(cli, address, id);
}

static int member_remove_forced(drax_t *drax, uint64_t id, drax_result_t **out) {
    drax_request_t *request = drax_request_new("member_remove", DRAX_ONCE);
    *out = NULL;
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_uint_add(request, id);
    request_options_add(request, (request_option_t[]){{"force", .on = true}, {0}});
    int error = drax_request_call(drax, request, NULL, out);
    drax_request_destroy(&request);
    return error;
}

static int member_remove_run(cli_t *cli) {
    uint64_t id = 0;
    int code = member_named(cli, &id);
    if (code != EXIT_OK)
        return code;
    int error = cli->given[0] ? member_remove_forced(cli->drax, id, cli_result(cli))
                              : drax_member_remove(cli->drax, id, NULL, cli_result(cli));
    if (error == 0 && cli_is_fleet(cli))
        cli_fail(EXIT_OK, "warning: in a fleet, a removed node joins again unless it is stopped");
    return cli_report(cli, error, NULL);
}

static int member_promote_run(cli_t *cli) {
    uint64_t id = 0;
    int code = member_named(cli, &id);
    if (code != EXIT_OK)
        return code;
    int error = drax_member_promote(cli->drax, id, NULL, cli_result(cli));
    return cli_report(cli, error, NULL);
}

static int leader_transfer_run(cli_t *cli) {
    uint64_t id = 0;
    int code = cli->argument_count > 0 ? member_named(cli, &id) : EXIT_OK;
    if (code != EXIT_OK)
        return code;
    int error = drax_leader_transfer(cli->drax, id, NULL, cli_result(cli));
    return field_finish(cli, error, "leader");
}

static int upgrade_finish_run(cli_t *cli) {
    int error = drax_upgrade_finish(cli->drax, NULL, cli_result(cli));
    return field_finish(cli, error, "level");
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
    int error = drax_status(cli->drax, NULL, cli_result(cli));
    if (error != 0)
        return cli_call_fail(cli, error);
    const drax_field_t *status = drax_result_map(cli->result);
    const drax_field_t *client_of = drax_field_find(status, "client_of");
    const drax_field_t *cluster = client_of ? client_of : status;
    uint64_t leader = drax_field_uint(drax_field_find(cluster, "leader"));
    const drax_field_t *member = member_find(drax_field_find(cluster, "members"), leader);
    if (leader == 0)
        return cli_fail(EXIT_UNAVAILABLE, "no leader");
    if (cli->output == OUTPUT_JSON)
        return member ? cli_field_print(member)
                      : cli_json_print(stdout, json_pack("{s:I}", "id", (json_int_t) leader));
    printf("%" PRIu64 "\t", leader);
    field_print(drax_field_find(member, "addr"));
    fputc('\n', stdout);
    return EXIT_OK;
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
    bool overview = !cli->output_given && isatty(STDOUT_FILENO);
    if ((cli->given[0] && !overview) || cli->output == OUTPUT_TABLE)
        return cli_status_all(cli);
    int error = drax_status(cli->drax, NULL, cli_result(cli));
    /* A node that is joining knows no members. */
    if (error == 0 && overview && drax_field_count(members_of(cli->result)))
        return overview_print(cli, cli->result);
    return cli_report(cli, error, status_print);
}
