/* doctor.c: the doctor command. It queries the members and prints what doctor/ finds. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/text/etcd_terms.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/unwritten.h"
#include "cli/drax-cli/default_node.h"
#include "cli/drax-cli/doctor/doctor.h"
#include "cli/drax-cli/text/format.h"
#include "cli/drax-cli/text/json.h"

#define MEMBER_TIMEOUT_MS 2000u
#define FINDING_BYTES 8192u

static int doctor_run(cli_t *cli);

const command_t commands_doctor[] = {
    {"doctor",
     "",
     "Diagnoses cluster problems and suggests fixes",
     "Queries every member twice and changes nothing. Prints one line per finding, and\n"
     "exits with code 1 if there are any. It checks ports in both directions,\n"
     "authentication, disks, memory, clocks, replication lag, state digests, releases,\n"
     "settings, the number of voters, and the daily backups.\n",
     0,
     0,
     {{0}},
     doctor_run},
    {0}};

static void backups_examine(drax_t *drax, doctor_t *doctor) {
    backups_t backups = {0};
    long long cluster = json_number_at(doctor->report, "status.cluster");
    /* Not every user may read the keys. */
    if (backups_read(&backups, drax, cluster, time(NULL), true) == 0)
        doctor_backups_judge(doctor, &backups);
}

static int examine(const cli_t *cli, drax_t *drax, doctor_t *doctor) {
    uint64_t timeout_ms = cli->timeout_given ? cli->timeout_ms : MEMBER_TIMEOUT_MS;
    json_t *before = NULL, *report = NULL;
    collector_t *collector = collector_new(drax);
    int error = collector ? collector_report(collector, timeout_ms, &before) : DRAX_ERR_NO_MEMORY;
    char split[COLLECTOR_SPLIT_BYTES];
    if (error == 0 && collector_split(collector, timeout_ms, split, sizeof split))
        doctor_find(doctor, "clusters", NULL,
                    "%s. Clients that use both see different data. Stop the node that is in the "
                    "wrong cluster, and let it join with an empty data directory and %s",
                    split, doctor_join_flags(doctor));
    if (error == 0) {
        (void) poll(NULL, 0, DOCTOR_PAUSE_MS);
        error = collector_report(collector, timeout_ms, &report);
    }
    if (error == 0) {
        doctor->before = before;
        doctor->report = report;
        doctor_judge(doctor);
        backups_examine(drax, doctor);
    }
    json_decref(before);
    json_decref(report);
    collector_destroy(&collector);
    return error;
}

/* Returns a client for `peer`, or NULL if that node is not in a cluster. */
static drax_t *peer_open(const char *keys, const char *peer) {
    char *endpoints = cli_endpoints(keys[0] ? keys : NULL, peer);
    drax_t *drax = NULL;
    json_t *status = NULL;
    if (endpoints && drax_new(&drax, endpoints) == 0 &&
        drax_timeout_set(drax, MEMBER_TIMEOUT_MS) == 0)
        (void) status_read(drax, &status);
    if (!json_number_at(status, "cluster"))
        drax_destroy(&drax);
    json_decref(status);
    free(endpoints);
    return drax;
}

/* A node that reports no cluster knows no members, so its --peer list is examined. */
static int peers_examine(const cli_t *cli, const json_t *status, doctor_t *doctor) {
    char *peers = strdup(json_text_at(status, "peers"));
    drax_t *member = NULL;
    if (status_lacks_ids(status))
        doctor_find(doctor, "problem", status, "%s", status_lacks_ids_reason(status));
    else if (json_at(status, "voters"))
        doctor_find(doctor, "joining", status,
                    "the node has not joined a cluster yet. A new fleet needs at least %lld nodes "
                    "at %s, with the same cluster secret file. The node's log has the details",
                    json_number_at(status, "voters"), json_text_at(status, "peers"));
    else
        doctor_find(
            doctor, "joining", status,
            "the node has not joined a cluster yet. Start all of %s with the same --peer list "
            "and cluster secret file. The node's log shows what it is waiting for",
            json_text_at(status, "peers"));
    for (char *rest = peers; rest && !member;)
        member = peer_open(status_credentials(cli->drax, status), strsep(&rest, ","));
    int error = member ? examine(cli, member, doctor) : 0;
    drax_destroy(&member);
    free(peers);
    return error;
}

/* To be a client instance is no problem, so it is a finding only if the instance is not ready. */
static void client_examine(const json_t *status, doctor_t *doctor) {
    if (!json_at(status, "client_of"))
        return;
    if (json_at(status, "client_of.member"))
        cli_fail(EXIT_OK, "this node is a client instance that uses the member %s",
                 json_text_at(status, "client_of.member"));
    if (!json_at(status, "client_of.leader"))
        doctor_find(doctor, "client", status,
                    "the node is a client instance, and no member with a leader answers. If the "
                    "cluster was restored, start this node with an empty data directory");
    else if (json_is_false(json_at(status, "ready")))
        doctor_find(
            doctor, "client", status, "%s",
            json_text_at(status, json_at(status, "explanation") ? "explanation" : "standing"));
}

static void failure_find(const cli_t *cli, int error, doctor_t *doctor) {
    char detail[512];
    drax_error_detail(cli->drax, detail, sizeof detail);
    const char *advice = default_node_chosen(cli) ? default_node_advice(cli, detail) : "";
    if (error == DRAX_ERR_PERMISSION_DENIED)
        doctor_find(doctor, "key", NULL, "%s%s", detail, advice);
    else
        doctor_find(doctor, "down", NULL,
                    "%s%s. Start every node that still has its data directory, or try another node "
                    "with --endpoints",
                    detail[0] ? detail : drax_error_text(error), advice);
}

static void text_print(const char *before, const json_t *text) {
    if (!text)
        return;
    fputs(before, stdout);
    /* Part of a text can come from a user, and must not pass for another finding or a command. */
    for (const char *at = json_string_value(text); *at;) {
        size_t size = strcspn(at, "\n");
        format_harmless(stdout, at, size);
        at += size;
        if (*at)
            printf("\\x%02x", *at++);
    }
}

static void finding_print(const json_t *finding) {
    const json_t *commands = json_at(finding, "commands");
    text_print("", json_at(finding, "finding"));
    text_print(": ", json_at(finding, "node"));
    text_print(": ", json_at(finding, "text"));
    for (size_t i = 0; i < json_array_size(commands); i++)
        text_print("\n    ", json_array_get(commands, i));
    putchar('\n');
}

/* The findings name draxd's flags, which `etcd` refuses. */
static void finding_reword(doctor_t *doctor, json_t *finding) {
    char text[FINDING_BYTES];
    etcd_terms(text, sizeof text, json_text_at(finding, "text"));
    doctor->incomplete |= json_object_set_new(finding, "text", json_string(text)) != 0;
}

static int doctor_run(cli_t *cli) {
    doctor_t doctor = {.now_s = time(NULL), .findings = json_array()};
    json_t *status;
    int error = status_read(cli->drax, &status);
    doctor.as_etcd = json_is_true(json_at(status, "as_etcd"));
    client_examine(status, &doctor);
    if (error == 0)
        error = json_number_at(status, "cluster") ? examine(cli, cli->drax, &doctor)
                                                  : peers_examine(cli, status, &doctor);
    if (error != 0)
        failure_find(cli, error, &doctor);
    else
        default_node_unused_warn(cli);
    size_t count = json_array_size(doctor.findings);
    for (size_t i = 0; i < count; i++) {
        json_t *finding = json_array_get(doctor.findings, i);
        if (doctor.as_etcd)
            finding_reword(&doctor, finding);
        if (cli->output == OUTPUT_JSON)
            doctor.incomplete |= !json_line_print(stdout, json_incref(finding));
        else
            finding_print(finding);
    }
    if (!count && !doctor.incomplete && cli->output != OUTPUT_JSON && isatty(STDOUT_FILENO))
        puts("healthy: no problems found");
    json_decref(status);
    json_decref(doctor.findings);
    return doctor.incomplete ? cli_fail(EXIT_SYSTEM, "out of memory") : count ? EXIT_NOT : EXIT_OK;
}
