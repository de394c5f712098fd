/* members.c: the commands that query every member: status --all and health. */
#include "broker/base/minmax.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/text/json.h"
#include "cli/status/collector.h"
#include "cli/status/verdict.h"

/* The timeout for each member's status. */
#define MEMBER_TIMEOUT_MS 1000u

/* Prints one member, and returns an exit code. */
typedef int member_fn(const cli_t *cli, rows_t *rows, const json_t *report, json_t *member);

static int health_run(cli_t *cli);
static int version_run(cli_t *cli);

const command_t commands_health[] = {
    {"health",
     "[--all]",
     "Checks that the cluster serves requests",
     "Tries a read that needs a quorum, and prints healthy. doctor checks more.\n"
     "\n"
     "  --all   print one line per member; the exit code is 1 unless all are healthy\n",
     0,
     0,
     {{"all", FLAG_SWITCH}},
     health_run},
    {"version",
     "",
     "Prints the version of drax-cli",
     "The status command shows the versions of the nodes.\n",
     0,
     0,
     {{0}},
     version_run},
    {0}};

static uint64_t member_timeout_ms(const cli_t *cli) {
    return MIN_OF(cli->timeout_ms, MEMBER_TIMEOUT_MS);
}

static int report_make(cli_t *cli, json_t **out) {
    uint64_t timeout_ms = member_timeout_ms(cli);
    collector_t *collector = collector_new(cli->drax);
    int error = collector ? collector_report(collector, timeout_ms, out) : DRAX_ERR_NO_MEMORY;
    collector_destroy(&collector);
    return error;
}

/* This goes to standard error, because scripts parse the tables. */
static void fleet_print(const json_t *report) {
    const json_t *members = json_at(report, "members");
    const verdict_t verdict = verdict_of_cluster(report);
    if (!verdict.wanted)
        return;
    cli_fail(EXIT_OK, "voters: %d wanted, %d responding", verdict.wanted, verdict.running);
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (verdict_of_learner(member))
            cli_fail(EXIT_OK, "learner %lld at %s: %s", json_number_at(member, "id"),
                     json_text_at(member, "addr"), verdict_of_learner(member));
    }
}

bool cli_is_fleet(cli_t *cli) {
    drax_result_t *status;
    drax_options_timeout_set(cli->options, member_timeout_ms(cli));
    bool fleet = drax_status(cli->drax, cli->options, &status) == 0 &&
                 drax_field_find(drax_result_map(status), "voters");
    drax_result_destroy(&status);
    return fleet;
}

void cli_fleet_describe(cli_t *cli) {
    json_t *report = NULL;
    if (report_make(cli, &report) == 0)
        fleet_print(report);
    json_decref(report);
}

/* `verdict` gets the verdict on what was printed, unless it is NULL. */
static int members_print(cli_t *cli, const char *const *head, member_fn *print,
                         verdict_t *verdict) {
    json_t *report;
    rows_t rows;
    int error = report_make(cli, &report);
    if (error != 0)
        return cli_call_fail(cli, error);
    const json_t *members = json_at(report, "members");
    int code = EXIT_OK;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; i < json_array_size(members); i++) {
        int own = print(cli, &rows, report, json_array_get(members, i));
        code = MAX_OF(own, code);
    }
    int printed = rows_end(&rows, EXIT_OK);
    fleet_print(report);
    if (json_at(report, "status.warning"))
        cli_fail(EXIT_OK, "warning: %s", json_text_at(report, "status.warning"));
    if (verdict)
        *verdict = verdict_of_cluster(report);
    json_decref(report);
    return MAX_OF(printed, code);
}

static void cell_add(rows_t *rows, const json_t *member, const char *path, const char *otherwise) {
    const json_t *field = json_at(member, path);
    if (json_is_integer(field))
        rows_number(rows, (uint64_t) json_integer_value(field));
    else
        rows_text(rows, field ? json_text_at(member, path) : otherwise);
}

static int member_row(const cli_t *cli, rows_t *rows, const json_t *report, json_t *member) {
    static const char *const paths[] = {"status.term", "status.revision", "status.commit",
                                        "status.applied", "status.version"};
    json_t *status = json_object_get(member, "status");
    if (cli->output == OUTPUT_JSON)
        return cli_json_print(
            stdout, status ? json_incref(status)
                           : json_pack("{s:I,s:s,s:s,s:s}", "node", json_number_at(member, "id"),
                                       "addr", json_text_at(member, "addr"), "role", "unreachable",
                                       "error", json_text_at(member, "detail")));
    cell_add(rows, member, "id", "-");
    cell_add(rows, member, "addr", "-");
    cell_add(rows, member, "status.role", "unreachable");
    cell_add(rows, member, "role", "-");
    /* Prefers the member's own status, because the first node may not know the leader yet. */
    bool leads = status ? json_text_is(status, "role", "leader")
                        : json_number_at(member, "id") == json_number_at(report, "status.leader");
    rows_text(rows, leads ? "*" : "");
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        cell_add(rows, member, paths[i], "-");
    return EXIT_OK;
}

int cli_status_all(cli_t *cli) {
    static const char *const head[] = {"ID",       "ADDR",   "ROLE",    "MEMBER",  "LEADER", "TERM",
                                       "REVISION", "COMMIT", "APPLIED", "VERSION", NULL};
    return members_print(cli, head, member_row, NULL);
}

static int health_row(const cli_t *cli, rows_t *rows, const json_t *report, json_t *member) {
    const char *addr = json_text_at(member, "addr"), *health = verdict_of_member(member).word;
    (void) report;
    if (cli->output == OUTPUT_JSON)
        return cli_json_print(stdout, json_pack("{s:s,s:s}", "addr", addr, "health", health));
    rows_text(rows, addr);
    rows_text(rows, health);
    return EXIT_OK;
}

static int health_all(cli_t *cli) {
    static const char *const head[] = {"ADDR", "HEALTH", NULL};
    verdict_t verdict = {0};
    int code = members_print(cli, head, health_row, &verdict);
    if (code != EXIT_OK)
        return code;
    if (!verdict.members)
        return cli_fail(EXIT_NOT, "the node knows no members: run drax-cli doctor");
    return verdict.unhealthy ? EXIT_NOT : EXIT_OK;
}

static int health_run(cli_t *cli) {
    char text[COLLECTOR_SPLIT_BYTES];
    collector_t *collector = collector_new(cli->drax);
    bool split = collector && collector_split(collector, member_timeout_ms(cli), text, sizeof text);
    collector_destroy(&collector);
    if (split)
        return cli_fail(EXIT_NOT, "%s", text);
    if (cli->given[0])
        return health_all(cli);
    /* Another member must not answer in its place. */
    drax_options_discovery_set(cli->options, false);
    int error = drax_member_list(cli->drax, cli->options, NULL);
    if (error != 0)
        return cli_call_fail(cli, error);
    json_t *status = nullptr; /* a paused fleet still lists its members */
    const bool paused =
        status_read(cli->drax, &status) == 0 && status_standing(status) == STANDING_PAUSED;
    json_decref(status);
    if (paused)
        return cli_fail(EXIT_UNAVAILABLE, "%s", STANDING_PAUSED_TEXT);
    puts(cli->output == OUTPUT_JSON ? "{\"health\": \"healthy\"}" : "healthy");
    return EXIT_OK;
}

static int version_run(cli_t *cli) {
    printf(cli->output == OUTPUT_JSON ? "{\"version\": \"%s\"}\n" : "drax-cli %s\n",
           drax_version());
    return EXIT_OK;
}
