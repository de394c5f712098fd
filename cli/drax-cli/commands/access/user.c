/* user.c: the user commands and whoami.
 *
 * New credentials are written to disk before their public key is sent to the cluster, and are kept
 * unless the cluster has definitely refused them. So the cluster never has a public key whose
 * secret key was lost.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/outfile.h"
#include "broker/base/web_user.h"
#include "broker/text/zpl.h"
#include "cli/drax-cli/commands/access/password.h"
#include "cli/drax-cli/commands/io/rows.h"
#include "cli/drax-cli/default_node.h"
#include "cli/drax-cli/text/json.h"
#include "cli/status/collector.h"

#define RIGHTS_USAGE                                                                               \
    "[--read DIR]... [--write DIR]... [--read-prefix P]... [--write-prefix P]... [--compact] "     \
    "[--backup] [--admin] [--role ROLE]... [--public-key KEY]..."
#define RIGHTS_FLAGS                                                                               \
    {"read", FLAG_TEXT}, {"write", FLAG_TEXT}, {"read-prefix", FLAG_TEXT},                         \
        {"write-prefix", FLAG_TEXT}, {"compact", FLAG_SWITCH}, {"backup", FLAG_SWITCH},            \
        {"admin", FLAG_SWITCH}, {"role", FLAG_TEXT}, {                                             \
        "public-key", FLAG_TEXT                                                                    \
    }
#define RIGHTS_HELP                                                                                \
    "  --read DIR         read access to the key DIR and all keys under DIR/\n"                    \
    "  --write DIR        read and write access to the same keys\n"                                \
    "  --all              allow / as DIR or P, which can be the whole store\n"                     \
    "  --read-prefix P    read access to all keys that start with P\n"                             \
    "  --write-prefix P   read and write access to the same keys\n"                                \
    "  --compact          the right to compact the history of all keys\n"                          \
    "  --backup           the right to take backups, which contain all keys\n"                     \
    "  --admin            full access, including members, snapshots and users\n"                   \
    "  --role ROLE        the rights of a role\n"                                                  \
    "  --public-key KEY   a public key generated elsewhere, in hexadecimal or Z85\n"
#define FILE_HELP                                                                                  \
    "  --file FILE        write the credentials to FILE instead of NAME.drax; - means\n"           \
    "                     standard output\n"
#define LINES_HELP                                                                                 \
    "Each line has the user name and one of: admin, compact, backup, read DIR,\n"                  \
    "write DIR, read-prefix P, write-prefix P, role ROLE, password, key KEY or none.\n"            \
    "The fields are separated by tabs.\n"

typedef int user_call_fn(drax_t *self, const char *name, const drax_options_t *options,
                         drax_result_t **out);

static int whoami_run(cli_t *cli);
static int list_run(cli_t *cli);
static int get_run(cli_t *cli);
static int add_run(cli_t *cli);
static int grant_run(cli_t *cli);
static int revoke_run(cli_t *cli);
static int rekey_run(cli_t *cli);
static int remove_run(cli_t *cli);
static int password_run(cli_t *cli);
static int passwd_run(cli_t *cli);

const command_t commands_user[] = {
    {"whoami", "", "Prints your user name and permissions", LINES_HELP, 0, 0, {{0}}, whoami_run},
    {"user list", "", "Lists the users and their permissions", LINES_HELP, 0, 0, {{0}}, list_run},
    {"user get",
     "NAME",
     "Prints a user's permissions and public keys",
     LINES_HELP,
     1,
     1,
     {{0}},
     get_run},
    {"user add",
     "NAME " RIGHTS_USAGE " [--all] [--file FILE]",
     "Adds a user and writes its credentials file",
     "Prints the name of the credentials file. Clients give that file in place of the\n"
     "endpoints, for example --endpoints ./NAME.drax. With --public-key, no file is\n"
     "written.\n"
     "\n" RIGHTS_HELP FILE_HELP,
     1,
     1,
     {RIGHTS_FLAGS, {"all", FLAG_SWITCH}, {"file", FLAG_TEXT}},
     add_run},
    {"user grant",
     "NAME " RIGHTS_USAGE " [--all]",
     "Grants permissions to a user",
     RIGHTS_HELP,
     1,
     1,
     {RIGHTS_FLAGS, {"all", FLAG_SWITCH}},
     grant_run},
    {"user revoke",
     "NAME [DIR...] " RIGHTS_USAGE,
     "Revokes a user's permissions or public keys",
     "The command is refused if a wider grant would still cover DIR or P.\n"
     "\n"
     "  --read DIR         revoke all grants on DIR and below, like DIR without a flag\n"
     "  --write DIR        revoke write access on DIR and below, but keep read access\n"
     "  --read-prefix P    revoke all grants on keys that start with P\n"
     "  --write-prefix P   revoke write access to those keys, but keep read access\n"
     "  --compact          revoke the right to compact\n"
     "  --backup           revoke the right to take backups\n"
     "  --admin            revoke administrator access\n"
     "  --role ROLE        take a role from the user; only this revokes its rights\n"
     "  --public-key KEY   revoke one of the user's public keys\n",
     1,
     SIZE_MAX,
     {RIGHTS_FLAGS},
     revoke_run},
    {"user rekey",
     "NAME [--keep] [--public-key KEY]... [--file FILE]",
     "Rotates a user's credentials",
     "The user's previous credentials stop working. An existing credentials file keeps\n"
     "its owner and mode, and its old contents are saved as FILE.old.\n"
     "\n"
     "  --keep             keep the previous credentials valid until you run\n"
     "                     user revoke --public-key\n"
     "  --public-key KEY   use a public key generated elsewhere; no file is written\n" FILE_HELP,
     1,
     1,
     {{"keep", FLAG_SWITCH}, {"public-key", FLAG_TEXT}, {"file", FLAG_TEXT}},
     rekey_run},
    {"user remove", "NAME", "Removes a user", "", 1, 1, {{0}}, remove_run},
    {"user password",
     "FILE",
     "Prints a user's password for the etcd API",
     "FILE is the user's credentials file. The password is its secret key, so protect\n"
     "it like the file. It stops working when you run user rekey.\n",
     1,
     1,
     {{0}},
     password_run},
    {"user passwd",
     "NAME [--remove]",
     "Sets a password of your choice for the etcd API",
     "Asks for the password, or reads it from the first line of standard input. The\n"
     "previous chosen password and its tokens stop working. The credentials file, and\n"
     "the password that user password prints, keep working.\n"
     "\n"
     "  --remove           remove the chosen password\n",
     1,
     1,
     {{"remove", FLAG_SWITCH}},
     passwd_run},
    {0}};

/* ---- printing ---- */

static const char *const head[] = {"NAME", "HAS", "WHAT", NULL};

static void row_add(rows_t *rows, const drax_field_t *user, const char *has,
                    const drax_field_t *what) {
    rows_field(rows, drax_field_find(user, "name"), "-");
    rows_text(rows, has);
    rows_field(rows, what, "");
}

static void grant_print(rows_t *rows, const drax_field_t *user, const drax_field_t *grant) {
    const drax_field_t *prefix = drax_field_find(grant, "prefix");
    size_t size;
    const char *right = drax_field_bytes(drax_field_find(grant, "right"), &size);
    char has[32];
    snprintf(has, sizeof has, "%.*s%s", (int) size, right ? right : "", prefix ? "-prefix" : "");
    row_add(rows, user, has, prefix ? prefix : drax_field_find(grant, "directory"));
}

static int user_print(const cli_t *cli, rows_t *rows, const drax_field_t *user, bool with_keys) {
    const drax_field_t *grants = drax_field_find(user, "grants"),
                       *keys = drax_field_find(user, "keys");
    const drax_field_t *roles = drax_field_find(user, "roles");
    bool admin = drax_field_bool(drax_field_find(user, "admin"));
    bool compact = drax_field_bool(drax_field_find(user, "compact"));
    bool backup = drax_field_bool(drax_field_find(user, "backup"));
    if (cli->output == OUTPUT_JSON)
        return cli_field_print(user);
    if (admin || (!compact && !backup && !drax_field_count(grants) && !drax_field_count(roles)))
        row_add(rows, user, admin ? "admin" : "none", NULL);
    if (compact)
        row_add(rows, user, "compact", NULL);
    if (backup)
        row_add(rows, user, "backup", NULL);
    for (size_t i = 0; i < drax_field_count(grants); i++)
        grant_print(rows, user, drax_field_at(grants, i));
    for (size_t i = 0; i < drax_field_count(roles); i++)
        row_add(rows, user, "role", drax_field_at(roles, i));
    if (with_keys && drax_field_bool(drax_field_find(user, "password")))
        row_add(rows, user, "password", NULL);
    for (size_t i = 0; with_keys && i < drax_field_count(keys); i++)
        row_add(rows, user, "key", drax_field_at(keys, i));
    return EXIT_OK;
}

static int result_print(cli_t *cli, int error, bool with_keys) {
    rows_t rows;
    if (error != 0)
        return cli_call_fail(cli, error);
    rows_begin(&rows, cli, head);
    int code = user_print(cli, &rows, drax_result_map(cli->result), with_keys);
    return rows_end(&rows, code);
}

static int whoami_run(cli_t *cli) {
    int error = drax_whoami(cli->drax, NULL, cli_result(cli));
    return result_print(cli, error, false);
}

static int get_run(cli_t *cli) {
    int error = drax_user_get(cli->drax, cli->arguments[0], NULL, cli_result(cli));
    return result_print(cli, error, true);
}

static int listed_print(const cli_t *cli, rows_t *rows, const drax_field_t *user) {
    return user_print(cli, rows, user, false);
}

static int list_run(cli_t *cli) {
    return rows_list(cli, head, drax_user_list, "users", listed_print);
}

/* ---- reading the command line ---- */

/* The last value of a flag, "" for a switch, or NULL if the flag was not given. */
static const char *flag_value(const cli_t *cli, const char *name) {
    for (size_t i = 0; cli->command->flags[i].name; i++)
        if (cli->given[i] && strcmp(cli->command->flags[i].name, name) == 0)
            return cli->command->flags[i].kind == FLAG_SWITCH ? "" : cli->text[i];
    return NULL;
}

/* If the credentials go to standard output, nothing else may be printed there. */
static bool output_taken(const cli_t *cli) {
    const char *file = flag_value(cli, "file");
    return file && outfile_is_standard_output(file);
}

static int option_add(drax_options_t *options, const char *flag, const char *text) {
    static const struct {
        const char *flag;
        int (*add)(drax_options_t *options, const void *path, size_t path_size);
    } grants[] = {{"read", drax_options_read_add},
                  {"write", drax_options_write_add},
                  {"read-prefix", drax_options_read_prefix_add},
                  {"write-prefix", drax_options_write_prefix_add}};
    int error = strcmp(flag, "public-key") == 0 ? drax_options_public_key_add(options, text) : 0;
    if (strcmp(flag, "role") == 0)
        error = drax_options_role_add(options, text);
    for (size_t i = 0; i < sizeof grants / sizeof *grants; i++)
        if (strcmp(flag, grants[i].flag) == 0)
            error = grants[i].add(options, text, strlen(text));
    if (error == DRAX_ERR_USAGE)
        return cli_fail(EXIT_USAGE,
                        "--public-key needs 64 hexadecimal digits, or 40 characters of Z85");
    return error ? cli_fail(EXIT_SYSTEM, "out of memory") : EXIT_OK;
}

/* Logins are also off in a cluster without authentication, which may have no etcd port at all. */
static void logins_warn(const cli_t *cli) {
    json_t *status;
    if (status_read(cli->drax, &status) == 0 && json_text_is(status, "etcd_logins", "off") &&
        (json_text_is(status, "keys", "on") || json_at(status, "vitals.etcd")))
        cli_fail(EXIT_OK, "warning: the etcd port's logins are off, so users and rights do not "
                          "count there: every etcd client that can connect is an administrator "
                          "(see reference/SECURITY.md)");
    json_decref(status);
}

/* As in --write "$APP/", if the variable is not set. In data from etcd, the prefix / is every key
 * too. */
static bool grants_all_unasked(const cli_t *cli) {
    for (size_t i = 0; cli->command->run != revoke_run && i < cli->text_count; i++) {
        const char *flag = cli->command->flags[cli->texts[i].flag].name;
        const bool grant = strncmp(flag, "read", 4) == 0 || strncmp(flag, "write", 5) == 0;
        if (grant && strcmp(cli->texts[i].text, "/") == 0)
            return !flag_value(cli, "all");
    }
    return false;
}

/* Makes `call` with the options from the command line, plus `public_key` unless that is NULL. */
static int change(cli_t *cli, user_call_fn *call, const char *public_key) {
    if (grants_all_unasked(cli))
        return cli_fail(EXIT_USAGE,
                        "a grant of / can cover the whole store; if you mean that, add --all");
    drax_options_t *options = cli->options;
    drax_options_admin_set(options, flag_value(cli, "admin") != NULL);
    drax_options_compact_set(options, flag_value(cli, "compact") != NULL);
    drax_options_backup_set(options, flag_value(cli, "backup") != NULL);
    int code = public_key ? option_add(options, "public-key", public_key) : EXIT_OK;
    for (size_t i = 0; code == EXIT_OK && i < cli->text_count; i++)
        code =
            option_add(options, cli->command->flags[cli->texts[i].flag].name, cli->texts[i].text);
    for (size_t i = 1; code == EXIT_OK && i < cli->argument_count; i++)
        code = option_add(options, "read", cli->arguments[i]);
    if (code != EXIT_OK)
        return code;
    int error = call(cli->drax, cli->arguments[0], options, cli_result(cli));
    if (error == 0)
        logins_warn(cli);
    return error == 0 && output_taken(cli) ? EXIT_OK : cli_report(cli, error, NULL);
}

static int rights_change(cli_t *cli, user_call_fn *call) {
    if (cli->text_count || cli->argument_count > 1 || flag_value(cli, "admin") ||
        flag_value(cli, "compact") || flag_value(cli, "backup"))
        return change(cli, call, NULL);
    return cli_fail(EXIT_USAGE, "give at least one permission or public key; usage: drax-cli %s %s",
                    cli->command->name, cli->command->usage);
}

/* The web UI's user needs no credentials, so its first grant creates it. */
static int grant_call(drax_t *drax, const char *name, const drax_options_t *options,
                      drax_result_t **out) {
    int error = drax_user_grant(drax, name, options, out);
    bool first = error == DRAX_ERR_KEY_NOT_FOUND && strcmp(name, WEB_USER) == 0;
    return first ? drax_user_add(drax, name, options, out) : error;
}

static int grant_run(cli_t *cli) {
    return rights_change(cli, grant_call);
}

static int revoke_run(cli_t *cli) {
    return rights_change(cli, drax_user_revoke);
}

static int remove_run(cli_t *cli) {
    return change(cli, drax_user_remove, NULL);
}

static int password_run(cli_t *cli) {
    char password[DRAX_PASSWORD_BYTES], detail[1024];
    int error = drax_credentials_password(cli->arguments[0], password, detail, sizeof detail);
    if (error != 0)
        return cli_file_fail(error, detail);
    if (cli->output == OUTPUT_JSON)
        printf("{\"password\":\"%s\"}\n", password);
    else
        puts(password);
    return EXIT_OK;
}

static int passwd_run(cli_t *cli) {
    char hash[BCRYPT_HASH_BYTES] = "";
    int code = flag_value(cli, "remove") ? EXIT_OK : password_hash_read(cli, hash);
    if (code != EXIT_OK)
        return code;
    int error = hash[0] ? drax_options_password_hash_set(cli->options, hash) : 0;
    if (error == 0)
        error = drax_user_password(cli->drax, cli->arguments[0], cli->options, cli_result(cli));
    return cli_report(cli, error, NULL);
}

/* ---- commands that create credentials ---- */

typedef struct path {
    char text[PATH_MAX + 16];
} path_t;

/* The path of the credentials file, in a form that --endpoints accepts. */
static path_t file_path(const cli_t *cli, const char *suffix) {
    char stem[NAME_MAX + 1];
    format_file_stem(stem, sizeof stem, cli->arguments[0]);
    const char *file = flag_value(cli, "file"), *name = file ? file : stem;
    bool bare = !file || (file[0] != '/' && strncmp(file, "./", 2) != 0 && !output_taken(cli));
    path_t path;
    snprintf(path.text, sizeof path.text, "%s%.*s%s%s", bare ? "./" : "", PATH_MAX, name,
             file ? "" : ".drax", suffix);
    return path;
}

/* Whether the path is standard output, a FIFO or a device, where nothing can be taken back. */
static bool is_stream(const char *path) {
    struct stat status;
    return outfile_is_standard_output(path) ||
           (stat(path, &status) == 0 && !S_ISREG(status.st_mode));
}

static bool is_cluster_secret(const char *path) {
    char *text;
    mode_t mode;
    bool found = false;
    bool readable = zpl_load(path, &text, &mode) == NULL;
    for (zpl_t at = {.rest = text}; readable && !found && zpl_next(&at);)
        found = strcmp(at.name, "node") == 0;
    free(text);
    return found;
}

static int credentials_give(cli_t *cli, user_call_fn *call, const char *file) {
    char public_key[DRAX_PUBLIC_KEY_BYTES], detail[1024];
    int error = drax_credentials_new(cli->drax, file, public_key, detail, sizeof detail);
    if (error == DRAX_ERR_UNAVAILABLE || error == DRAX_ERR_PERMISSION_DENIED)
        return cli_fail(cli_error_exit(error), "%s%s", detail, default_node_advice(cli, detail));
    if (error != 0)
        return cli_file_fail(error, detail);
    int code = change(cli, call, public_key);
    if (code == EXIT_TIMEOUT || code == EXIT_SYSTEM || code == EXIT_PROTOCOL)
        return cli_fail(
            code, "%s was kept, because the cluster may have accepted these credentials", file);
    if (code != EXIT_OK && !is_stream(file))
        (void) unlink(file);
    return code;
}

static int file_print(const cli_t *cli, int code) {
    const path_t file = file_path(cli, "");
    if (code == EXIT_OK && cli->output != OUTPUT_JSON && !outfile_is_standard_output(file.text))
        puts(file.text);
    return code;
}

static int public_key_change(cli_t *cli, user_call_fn *call) {
    if (flag_value(cli, "file"))
        return cli_fail(EXIT_USAGE,
                        "--file cannot be used with --public-key, because no file is written");
    return change(cli, call, NULL);
}

static int add_run(cli_t *cli) {
    if (strcmp(cli->arguments[0], WEB_USER) == 0)
        cli_fail(EXIT_OK, "warning: the web UI (--http) shows everything that this user can read "
                          "to anyone who reaches it");
    if (flag_value(cli, "public-key"))
        return public_key_change(cli, drax_user_add);
    return file_print(cli, credentials_give(cli, drax_user_add, file_path(cli, "").text));
}

/* Copies instead of renaming, so that `file` keeps its owner and mode, and is never missing. */
static bool credentials_replace(const char *file, const char *fresh, const char *old) {
    bool exists = access(file, F_OK) == 0;
    if (exists && ((unlink(old) != 0 && errno != ENOENT) || !outfile_copy(file, old, OUTFILE_NEW)))
        return false;
    return outfile_copy(fresh, file, OUTFILE_SECRET) && unlink(fresh) == 0;
}

static int rekey_run(cli_t *cli) {
    user_call_fn *call = flag_value(cli, "keep") ? drax_user_grant : drax_user_rekey;
    const path_t file = file_path(cli, ""), fresh = file_path(cli, ".new"),
                 old = file_path(cli, ".old");
    if (flag_value(cli, "public-key"))
        return public_key_change(cli, call);
    if (is_stream(file.text))
        return file_print(cli, credentials_give(cli, call, file.text));
    if (is_cluster_secret(file.text))
        return cli_fail(EXIT_USAGE, "%s is a cluster secret file, not a user's credentials",
                        file.text);
    int code = credentials_give(cli, call, fresh.text);
    if (code != EXIT_OK)
        return code;
    if (!credentials_replace(file.text, fresh.text, old.text))
        return cli_fail(EXIT_IO, "the new credentials remain in %s: %s", fresh.text,
                        outfile_problem(errno));
    return file_print(cli, EXIT_OK);
}
