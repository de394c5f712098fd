/* verify.c: the verify command. Every member checks its records against its digest, and then the
 * members' digests are compared at one log index.
 *
 * Invariant: a member is reported as ok only if it passed, and if its digest was compared with
 * those of all other members that are reported as ok.
 */
#include <assert.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/commands/progress.h"
#include "cli/drax-cli/text/json.h"
#include "cli/drax-cli/text/request_options.h"
#include "cli/status/collector.h"

#define CALL_TIMEOUT_MS 2000U
#define POLL_MS 50
/* A member that responds, but whose check makes no progress for so long, is given up. */
#define STALLED_MS 60000U
/* A member has so long to reach the log index at which the digests are compared. */
#define CATCH_UP_MS 10000U
#define COMPARE_TRIES 5U

typedef enum {
    RESULT_RUNNING,
    RESULT_PASSED, /* and not compared yet */
    RESULT_OK,
    RESULT_SKIPPED,
    RESULT_DAMAGED,
    RESULT_DIFFERS,
    RESULT_PROBLEM,
    RESULT_DENIED,
    RESULT_UNKNOWN
} result_t;

static const struct {
    const char *name;
    int code;
} results[] = {[RESULT_OK] = {"ok", EXIT_OK},
               [RESULT_SKIPPED] = {"skipped", EXIT_OK},
               [RESULT_DAMAGED] = {"damaged", EXIT_NOT},
               [RESULT_DIFFERS] = {"differs", EXIT_NOT},
               [RESULT_PROBLEM] = {"problem", EXIT_NOT},
               [RESULT_DENIED] = {"unknown", EXIT_DENIED},
               [RESULT_UNKNOWN] = {"unknown", EXIT_UNAVAILABLE}};

typedef struct check {
    const json_t *member; /* of the collector's report */
    drax_t *drax;         /* the collector's */
    result_t result;
    char detail[512];
    json_t *response; /* the member's last one; NULL: the check has not begun */
    uint64_t progress_ms;
} check_t;

typedef struct verification {
    check_t checks[COLLECTOR_MEMBERS];
    size_t count;
} verification_t;

static int verify_run(cli_t *cli);

const command_t commands_verify[] = {
    {"verify",
     "[--progress]",
     "Checks the data of all members, and compares it",
     "Every member reads all the records of its state and checks them against its\n"
     "digest. Then the digests are compared. The cluster keeps serving meanwhile, and\n"
     "a member that finds damage repairs itself from the others.\n"
     "Prints one line per member: id, addr, result and detail. The exit code is 1 if a\n"
     "member is damaged or differs, and otherwise 69 if one could not be checked.\n"
     "\n"
     "  --progress   report progress on standard error even if that is not a terminal\n",
     0,
     0,
     {{"progress", FLAG_SWITCH}},
     verify_run},
    {0}};

/* ---- one member ---- */

__attribute__((format(printf, 3, 4))) static void check_end(check_t *self, result_t result,
                                                            const char *format, ...) {
    assert(result != RESULT_RUNNING && result != RESULT_PASSED);
    va_list arguments;
    va_start(arguments, format);
    (void) vsnprintf(self->detail, sizeof self->detail, format, arguments);
    va_end(arguments);
    self->result = result;
}

/* The read is stale, so that it also works without a quorum. */
static int verify_call(const check_t *self, long long index, json_t **out) {
    drax_request_t *request = drax_request_new("verify", DRAX_READ);
    drax_result_t *result = NULL;
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_uint_add(request, (uint64_t) json_number_at(self->response, "check"));
    drax_request_uint_add(request, (uint64_t) index);
    request_options_add(request, (request_option_t[]){{"stale", .on = true}, {0}});
    int error = drax_request_call(self->drax, request, NULL, &result);
    *out = error ? NULL : json_from_field(drax_result_map(result));
    drax_result_destroy(&result);
    drax_request_destroy(&request);
    return error || *out ? error : DRAX_ERR_NO_MEMORY;
}

/* A node without a usable state answers no reads, but its status says why. If the status shows no
 * problem, the node's storage may only be restarting, so the check goes on. */
static void failure_judge(check_t *self, int error) {
    char detail[256];
    json_t *status = NULL;
    drax_error_detail(self->drax, detail, sizeof detail);
    bool temporary = error == DRAX_ERR_UNAVAILABLE || error == DRAX_ERR_TIMEOUT;
    if (error == DRAX_ERR_PERMISSION_DENIED)
        check_end(self, RESULT_DENIED, "%s", detail);
    else if (!temporary || status_read(self->drax, &status) != 0)
        check_end(self, RESULT_UNKNOWN, "%s", detail[0] ? detail : drax_error_text(error));
    else if (json_at(status, "problem"))
        check_end(self, RESULT_PROBLEM, "%s", json_text_at(status, "problem"));
    json_decref(status);
}

static void response_judge(check_t *self, const json_t *response) {
    const json_t *before = self->response ? self->response : response;
    if (json_text_is(response, "outcome", "damaged"))
        check_end(self, RESULT_DAMAGED, "its state is damaged; see its status and its log");
    else if (json_number_at(response, "repaired_s") != json_number_at(before, "repaired_s"))
        check_end(self, RESULT_DAMAGED, "it found damage, and has repaired it; see its log");
    else if (json_text_is(response, "outcome", "passed"))
        self->result = RESULT_PASSED;
    else if (!json_text_is(response, "outcome", "running"))
        check_end(self, RESULT_UNKNOWN, "its check was interrupted; see its log");
    if (json_number_at(response, "keys_read") != json_number_at(before, "keys_read"))
        self->progress_ms = clock_now_ms();
}

/* Begins the check or asks about it, and asks for the digest at `index`. */
static void check_poll(check_t *self, long long index) {
    json_t *response = NULL;
    int error = verify_call(self, index, &response);
    if (error != 0) {
        (void) json_object_del(self->response, "digest"); /* it is that of another index */
        failure_judge(self, error);
        return;
    }
    response_judge(self, response);
    json_decref(self->response);
    self->response = response;
}

static void check_init(check_t *self, const json_t *member, drax_t *drax) {
    *self = (check_t){.member = member, .drax = drax, .progress_ms = clock_now_ms()};
    if (json_at(member, "shielded"))
        check_end(self, RESULT_SKIPPED,
                  "drax-cli cannot reach it; run verify with its own data directory");
    else if (!json_at(member, "status"))
        check_end(self, RESULT_UNKNOWN, "%s", json_text_at(member, "detail"));
}

/* ---- all members ---- */

static void checks_await(verification_t *self, bool progress_asked) {
    progress_t progress;
    progress_begin(&progress, "checked", 0, progress_asked);
    for (;;) {
        uint64_t read = 0;
        bool running = false;
        progress.total = 0;
        for (check_t *check = self->checks; check < self->checks + self->count; check++) {
            if (check->result == RESULT_RUNNING)
                check_poll(check, 0);
            if (check->result == RESULT_RUNNING && clock_now_ms() > check->progress_ms + STALLED_MS)
                check_end(check, RESULT_UNKNOWN, "its check makes no progress; see its log");
            running |= check->result == RESULT_RUNNING;
            progress.total += (uint64_t) json_number_at(check->response, "keys");
            read += (uint64_t) json_number_at(
                check->response, check->result == RESULT_PASSED ? "keys" : "keys_read");
        }
        if (!running && (progress.terminal || progress.lines))
            progress_end(&progress, read);
        if (!running)
            return;
        progress_show(&progress, read, read);
        (void) poll(NULL, 0, POLL_MS);
    }
}

static long long applied_highest(verification_t *self) {
    long long highest = 0;
    for (check_t *check = self->checks; check < self->checks + self->count; check++) {
        if (check->result == RESULT_PASSED)
            check_poll(check, 0);
        if (check->result == RESULT_PASSED)
            highest = MAX_OF(highest, json_number_at(check->response, "applied"));
    }
    return highest;
}

/* Asks each member until it has reached `index`. Returns false if one was already too far beyond it
 * to know its digest there. */
static bool digests_collect(verification_t *self, long long index) {
    const uint64_t deadline_ms = clock_now_ms() + CATCH_UP_MS;
    for (bool first = true, waiting = true; waiting; first = false) {
        waiting = false;
        for (check_t *check = self->checks; check < self->checks + self->count; check++) {
            if (check->result == RESULT_PASSED && (first || !json_at(check->response, "digest")))
                check_poll(check, index);
            if (check->result != RESULT_PASSED || json_at(check->response, "digest"))
                continue;
            if (json_number_at(check->response, "applied") >= index)
                return false;
            if (clock_now_ms() < deadline_ms)
                waiting = true;
            else
                check_end(check, RESULT_UNKNOWN,
                          "it has passed its check, but is too far behind to be compared");
        }
        if (waiting)
            (void) poll(NULL, 0, POLL_MS);
    }
    return true;
}

/* Whether more than half of the members that can be compared have the digest of `own`. */
static bool in_majority(const verification_t *self, const check_t *own) {
    size_t compared = 0;
    size_t equal = 0;
    for (const check_t *check = self->checks; check < self->checks + self->count; check++) {
        if (check->result != RESULT_PASSED)
            continue;
        compared++;
        equal += json_text_is(check->response, "digest", json_text_at(own->response, "digest"));
    }
    return equal > compared / 2;
}

static void digests_compare(verification_t *self) {
    bool agrees[COLLECTOR_MEMBERS] = {false};
    bool collected = false;
    long long index = 0;
    for (unsigned tries = 0; !collected && tries < COMPARE_TRIES; tries++) {
        index = applied_highest(self);
        collected = digests_collect(self, index);
    }
    for (size_t i = 0; i < self->count; i++)
        agrees[i] = in_majority(self, &self->checks[i]);
    for (size_t i = 0; i < self->count; i++) {
        check_t *check = &self->checks[i];
        assert(check->result != RESULT_PASSED || !collected || json_at(check->response, "digest"));
        if (check->result == RESULT_PASSED && collected)
            check_end(check, agrees[i] ? RESULT_OK : RESULT_DIFFERS, "digest %s at log index %lld",
                      json_text_at(check->response, "digest"), index);
        else if (check->result == RESULT_PASSED)
            check_end(check, RESULT_UNKNOWN,
                      "it has passed its check, but the digests could not be compared; try again");
    }
}

static int results_print(const verification_t *self, const cli_t *cli) {
    static const char *const head[] = {"ID", "ADDR", "RESULT", "DETAIL", NULL};
    int code = EXIT_OK;
    bool printed = true;
    rows_t rows;
    rows_begin(&rows, cli, head);
    for (const check_t *check = self->checks; check < self->checks + self->count; check++) {
        assert(check->result != RESULT_RUNNING && check->result != RESULT_PASSED);
        long long id = json_number_at(check->member, "id");
        const char *addr = json_text_at(check->member, "addr");
        if (code != EXIT_NOT && results[check->result].code != EXIT_OK)
            code = results[check->result].code;
        if (cli->output == OUTPUT_JSON) {
            json_t *detail = json_from_bytes(check->detail, strlen(check->detail));
            printed &= json_line_print(
                stdout, json_pack("{s:I,s:s,s:s,s:o}", "id", id, "addr", addr, "result",
                                  results[check->result].name, "detail", detail));
            continue;
        }
        rows_number(&rows, (uint64_t) id);
        rows_text(&rows, addr);
        rows_text(&rows, results[check->result].name);
        rows_text(&rows, check->detail);
    }
    int failure = rows_end(&rows, printed ? EXIT_OK : cli_fail(EXIT_SYSTEM, "out of memory"));
    return failure != EXIT_OK ? failure : code;
}

static int members_verify(const cli_t *cli, collector_t *collector, const json_t *report) {
    const json_t *members = json_at(report, "members");
    verification_t self = {.count = json_array_size(members)};
    if (self.count == 0 && json_at(report, "status.problem"))
        return cli_fail(EXIT_NOT, "%s", json_text_at(report, "status.problem"));
    if (self.count == 0 || self.count > COLLECTOR_MEMBERS)
        return cli_fail(EXIT_UNAVAILABLE, "the node does not know its cluster's members yet");
    for (size_t i = 0; i < self.count; i++)
        check_init(&self.checks[i], json_array_get(members, i), collector_client(collector, i));
    checks_await(&self, cli->given[0]);
    digests_compare(&self);
    int code = results_print(&self, cli);
    for (size_t i = 0; i < self.count; i++)
        json_decref(self.checks[i].response);
    return code;
}

static int verify_run(cli_t *cli) {
    uint64_t timeout_ms = cli->timeout_given ? cli->timeout_ms : CALL_TIMEOUT_MS;
    collector_t *collector = collector_new(cli->drax);
    json_t *report = NULL;
    int error = collector ? collector_report(collector, timeout_ms, &report) : DRAX_ERR_NO_MEMORY;
    int code = error ? cli_call_fail(cli, error) : members_verify(cli, collector, report);
    json_decref(report);
    collector_destroy(&collector);
    return code;
}
