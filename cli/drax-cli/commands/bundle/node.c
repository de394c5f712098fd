/* node.c: see node.h. */
#include "cli/drax-cli/commands/bundle/node.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/text/zpl.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/bundle/node_file.h"
#include "cli/drax-cli/commands/bundle/settings.h"
#include "cli/status/collector.h"
#include "cli/status/json_path.h"

#define PUBLIC_KEY_SIZE 40u /* in Z85 */

/* ---- cluster secret files (broker/keys/keys.h) ---- */

/* Whether `listener` has the pair of this name that `caller` uses, which is its first. */
static bool pair_accepted(const char *caller, const char *listener, const char *name) {
    char *used = settings_value(caller, name), *known = settings_value(listener, name);
    bool accepted =
        strlen(used) > PUBLIC_KEY_SIZE && memmem(known, strlen(known), used, PUBLIC_KEY_SIZE);
    free(used);
    free(known);
    return accepted;
}

static bool secrets_accepted(const char *caller, const char *listener) {
    return pair_accepted(caller, listener, "node") && pair_accepted(caller, listener, "server");
}

bool secrets_compatible(const char *first_path, const char *second_path) {
    char *a = NULL, *b = NULL;
    mode_t mode;
    bool compatible = !zpl_load(first_path, &a, &mode) && !zpl_load(second_path, &b, &mode) &&
                      secrets_accepted(a, b) && secrets_accepted(b, a);
    free(a);
    free(b);
    return compatible;
}

/* Whether `next` has a pair of this name that `earlier` has too, but `current` does not. */
static bool pair_returns(const char *earlier, const char *current, const char *next,
                         const char *name) {
    char *before = settings_value(earlier, name), *now = settings_value(current, name);
    char *pairs = settings_value(next, name), *rest = NULL;
    bool returns = false;
    for (char *pair = strtok_r(pairs, ",", &rest); pair; pair = strtok_r(NULL, ",", &rest))
        returns |= strstr(before, pair) && !strstr(now, pair);
    free(before);
    free(now);
    free(pairs);
    return returns;
}

static bool secrets_equal(const char *a, const char *b) {
    return settings_value_equal(a, b, "node") && settings_value_equal(a, b, "server");
}

bool secrets_return(const char *earlier_path, const char *current_path, const char *next_path) {
    char *earlier = NULL, *current = NULL, *next = NULL;
    mode_t mode;
    bool returns = !zpl_load(earlier_path, &earlier, &mode) &&
                   !zpl_load(current_path, &current, &mode) && !zpl_load(next_path, &next, &mode) &&
                   !secrets_equal(current, next) &&
                   (secrets_equal(earlier, next) || pair_returns(earlier, current, next, "node") ||
                    pair_returns(earlier, current, next, "server"));
    free(earlier);
    free(current);
    free(next);
    return returns;
}

/* ---- certificates ---- */

typedef bool match_t(X509 *first, X509 *second);

static bool key_same(X509 *first, X509 *second) {
    return EVP_PKEY_eq(X509_get0_pubkey(first), X509_get0_pubkey(second)) == 1;
}

static bool certificate_same(X509 *first, X509 *second) {
    return X509_cmp(first, second) == 0;
}

static bool signed_by(X509 *certificate, X509 *authority) {
    EVP_PKEY *key = X509_get0_pubkey(authority);
    return key && X509_verify(certificate, key) == 1;
}

static bool match_listed(X509 *certificate, const char *path, match_t *match) {
    BIO *file = BIO_new_file(path, "r");
    bool listed = false;
    for (X509 *each; file && (each = PEM_read_bio_X509(file, NULL, NULL, NULL)); X509_free(each))
        listed |= match(certificate, each);
    BIO_free(file);
    return listed;
}

/* Whether the first file has certificates, and none of them has a match in the second. */
static bool none_matches(const char *old_path, const char *new_path, match_t *match) {
    BIO *file = BIO_new_file(old_path, "r");
    bool any = false, kept = false;
    for (X509 *each; file && (each = PEM_read_bio_X509(file, NULL, NULL, NULL)); X509_free(each)) {
        any = true;
        kept |= match_listed(each, new_path, match);
    }
    BIO_free(file);
    ERR_clear_error();
    return any && !kept;
}

bool authorities_replaced(const char *old_path, const char *new_path) {
    return none_matches(old_path, new_path, key_same);
}

bool issuer_replaced(const char *old_path, const char *new_path, const char *authorities_path) {
    return none_matches(old_path, new_path, certificate_same) &&
           none_matches(old_path, authorities_path, signed_by);
}

bool certificate_expired(const char *path) {
    BIO *file = BIO_new_file(path, "r");
    X509 *first = file ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    bool expired = first && X509_cmp_current_time(X509_get0_notAfter(first)) < 0;
    X509_free(first);
    BIO_free(file);
    return expired;
}

/* ---- other programs ---- */

/* The environment without the DRAX_ variables, which the service does not get from this shell. The
 * caller frees the array. */
static char **environment_new(void) {
    size_t count = 0, kept = 0;
    while (environ[count])
        count++;
    char **variables = (char **) calloc(count + 1, sizeof *variables);
    for (size_t i = 0; variables && i < count; i++)
        if (strncmp(environ[i], "DRAX_", strlen("DRAX_")) != 0)
            variables[kept++] = environ[i];
    return variables;
}

/* Returns 0 or an errno value. */
static int program_start(pid_t *pid, const char *const *argv, int output, int errors) {
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (error)
        return error;
    char **variables = environment_new();
    error = variables ? posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO) : ENOMEM;
    if (!error && errors != STDERR_FILENO)
        error = posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
    if (!error) /* the cast is safe, because exec changes no argument */
        error =
            posix_spawnp(pid, argv[0], &actions, NULL, (char *const *) (uintptr_t) argv, variables);
    free((void *) variables);
    (void) posix_spawn_file_actions_destroy(&actions);
    return error;
}

typedef enum { PROGRAM_SUCCEEDED, PROGRAM_FAILED, PROGRAM_NOT_RUN } outcome_t;

/* Runs a program, whose standard output goes to `output`, and its standard error to `errors`. */
static outcome_t program_run(const char *const *argv, int output, int errors) {
    pid_t pid;
    int status = 0;
    fflush(stdout);
    int error = program_start(&pid, argv, output, errors);
    if (!error && waitpid(pid, &status, 0) != pid)
        error = errno;
    if (!error)
        return WIFEXITED(status) && WEXITSTATUS(status) == 0 ? PROGRAM_SUCCEEDED : PROGRAM_FAILED;
    cli_fail(EXIT_SYSTEM, "cannot run %s: %s", argv[0], strerror(error));
    return PROGRAM_NOT_RUN;
}

/* Copies the value from the line of `summary` that begins with `start`. */
static bool row_read(const char *summary, const char *start, char *out, size_t size) {
    const char *value = strstr(summary, start);
    if (!value)
        return false;
    value += strlen(start);
    value += strspn(value, " ");
    return (size_t) snprintf(out, size, "%.*s", (int) strcspn(value, "\n"), value) < size;
}

int node_configuration_check(node_t *self, const char *const *argv) {
    char summary[2 * PATH_MAX] = "\n";
    int output = memfd_create("summary", MFD_CLOEXEC);
    if (output < 0)
        return cli_fail(EXIT_SYSTEM, "cannot run %s: %s", argv[0], strerror(errno));
    int errors = memfd_create("messages", MFD_CLOEXEC);
    const outcome_t outcome = program_run(argv, output, errors < 0 ? STDERR_FILENO : errors);
    if (errors >= 0) {
        ssize_t size = pread(errors, self->messages, sizeof self->messages - 1, 0);
        self->messages[size > 0 ? size : 0] = '\0';
        (void) close(errors);
    }
    bool valid = outcome == PROGRAM_SUCCEEDED &&
                 pread(output, summary + 1, sizeof summary - 2, 0) > 0 &&
                 row_read(summary, "\nhome ", self->home, sizeof self->home) &&
                 row_read(summary, "\nadvertise ", self->advertise, sizeof self->advertise);
    (void) close(output);
    if (valid)
        return EXIT_OK;
    if (outcome == PROGRAM_NOT_RUN)
        return cli_fail(EXIT_SYSTEM, "nothing was changed; is drax-server installed, and is draxd "
                                     "in the PATH?");
    return EXIT_CONFIG;
}

int node_service_run(const char *verb, const char *service) {
    const char *const argv[] = {"systemctl", verb, "--no-block", service, NULL};
    if (program_run(argv, STDERR_FILENO, STDERR_FILENO) == PROGRAM_SUCCEEDED)
        return EXIT_OK;
    return cli_fail(EXIT_SYSTEM,
                    "the files are installed, but systemctl %s %s failed; without systemd, use "
                    "--service none",
                    verb, service);
}

void node_unit_enable(const char *unit) {
    const char *const argv[] = {"systemctl",  "enable", "--quiet", "--now",
                                "--no-block", unit,     NULL};
    if (program_run(argv, STDERR_FILENO, STDERR_FILENO) != PROGRAM_SUCCEEDED)
        cli_fail(EXIT_OK, "warning: cannot enable %s, so it may not start after a reboot", unit);
}

/* ---- the node's state ---- */

static bool entry_missing(const char *home, const char *name) {
    return access(path_join(home, name).text, F_OK) != 0 && errno == ENOENT;
}

static node_state_t state_of(const json_t *status) {
    /* A node that was bootstrapped without secrets would stay unauthenticated with them. */
    if (json_is_true(json_at(status, "unused")) && !json_text_is(status, "keys", "none"))
        return NODE_EMPTY;
    const json_t *members = json_at(status, "members");
    bool alone = json_array_size(members) == 1 &&
                 json_number_at(json_array_get(members, 0), "id") == json_number_at(status, "node");
    return alone ? NODE_SINGLE : NODE_MEMBER;
}

int node_ask(node_t *self, uint64_t timeout_ms) {
    self->state = NODE_EMPTY;
    if (entry_missing(self->home, "journal") && entry_missing(self->home, "state"))
        return EXIT_OK;
    drax_t *drax = NULL;
    json_t *status = NULL;
    int error = drax_new(&drax, self->home);
    if (error == 0)
        error = drax_timeout_set(drax, timeout_ms);
    if (error == 0)
        error = status_read(drax, &status);
    self->state = error ? NODE_SILENT : state_of(status);
    self->moves = !error && !json_text_is(status, "addr", self->advertise);
    json_decref(status);
    drax_destroy(&drax);
    if (error == DRAX_ERR_NO_MEMORY || error == DRAX_ERR_SYSTEM)
        return cli_fail(EXIT_SYSTEM, "%s", drax_error_text(error));
    return EXIT_OK;
}
