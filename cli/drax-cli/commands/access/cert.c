/* cert.c: the command `cert new`, which keeps a small certificate authority in a directory.
 *
 *   ca.crt  ca.key  server-NAME.crt  server-NAME.key  user-NAME.crt  user-NAME.key
 *
 * Invariants
 *  1. A private key is never replaced. So a renewal changes one file, and a node that reloads at
 *     that moment cannot see a certificate and a key that do not match.
 *  2. A certificate is replaced only with --renew, and only the first one of its file. The others
 *     are its chain, or further authorities in ca.crt. They stay unless its authority changes.
 *  3. A file appears completely or not at all, and a key appears before its certificate. So the
 *     command can be run again after a failure.
 */
#include "cli/drax-cli/commands/access/cert.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/x509/chain.h"
#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/commands/io/output.h"
#include "cli/drax-cli/text/format.h"

#define PEM_END "-----END CERTIFICATE-----"
#define DAYS_DEFAULT 365
#define DAYS_CA 3650
#define DAYS_MAX 36500
#define LOCK_RETRY_US 20000
#define FILE_STEM_BYTES 200 /* how much of a host name fits into a file name */

enum { OPTION_SERVER, OPTION_USER, OPTION_DAYS, OPTION_RENEW };

static int new_run(cli_t *cli);

const command_t commands_cert[] = {
    {"cert new",
     "DIR [--server NAME[,...]]... [--user NAME]... [--days N] [--renew]",
     "Creates TLS certificates for the etcd API",
     "Creates a certificate authority in DIR, unless there is one (ca.crt, ca.key),\n"
     "and signs the certificates that you ask for. Prints the files that it wrote.\n"
     "Keep ca.key secret: anyone who can read it can log in as any user.\n"
     "\n"
     "  --server NAME[,...]  write server-NAME.crt and .key for a node; list all host\n"
     "                       names and IP addresses that clients connect to\n"
     "  --user NAME          write user-NAME.crt and .key, with which a client logs in\n"
     "                       as this Drax user (see user add)\n"
     "  --days N             how long the certificates are valid (default 365; the\n"
     "                       authority is valid for at least ten years)\n"
     "  --renew              replace existing certificates, but keep their keys;\n"
     "                       without --server and --user, renew everything in DIR\n",
     1,
     1,
     {[OPTION_SERVER] = {"server", FLAG_TEXT},
      [OPTION_USER] = {"user", FLAG_TEXT},
      [OPTION_DAYS] = {"days", FLAG_NUMBER},
      [OPTION_RENEW] = {"renew", FLAG_SWITCH}},
     new_run},
    {0}};

typedef struct folder {
    const char *path;
    int fd; /* locked, so that two commands do not write at the same time */
    authority_t authority;
    int days;
    bool renew;
} folder_t;

/* ---- files; these functions report their failures and return an exit code ---- */

static int file_fail(const folder_t *self, const char *verb, const char *name) {
    return cli_fail(EXIT_IO, "cannot %s %s/%s: %s", verb, self->path, name, strerror(errno));
}

static int openssl_fail(const folder_t *self, const char *name) {
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return cli_fail(EXIT_SYSTEM, "cannot create %s/%s: %s", self->path, name,
                    reason ? reason : "out of memory");
}

static bool file_exists(const folder_t *self, const char *name) {
    return faccessat(self->fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* Reads a certificate or a key, depending on which of the two pointers is not NULL. */
static int file_read(const folder_t *self, const char *name, X509 **certificate, EVP_PKEY **key) {
    assert(!certificate != !key);
    int fd = openat(self->fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_fail(self, "read", name);
    BIO *in = BIO_new_fd(fd, BIO_NOCLOSE);
    bool found = in && (key ? PEM_read_bio_PrivateKey(in, key, NULL, NULL) != NULL
                            : PEM_read_bio_X509(in, certificate, NULL, NULL) != NULL);
    BIO_free(in);
    (void) close(fd);
    return found ? EXIT_OK
                 : cli_fail(EXIT_CONFIG, "%s/%s is not a %s in PEM format", self->path, name,
                            key ? "private key" : "certificate");
}

/* OpenSSL silently skips a certificate whose first line is damaged, so this counts last lines. */
static size_t ends_count(FILE *in) {
    size_t count = 0;
    for (char line[128]; fgets(line, sizeof line, in);)
        count += strncmp(line, PEM_END, strlen(PEM_END)) == 0;
    return count;
}

/* As others_copy, for the open file. */
static int rest_copy(const folder_t *self, const char *name, FILE *in, FILE *out) {
    size_t expected = ends_count(in), count = 0;
    bool ours = false;
    if (fseek(in, 0, SEEK_SET) != 0)
        return file_fail(self, "read", name);
    for (X509 *next; (next = PEM_read_X509(in, NULL, NULL, NULL)); count++) {
        if (count == 0)
            ours = X509_verify(next, self->authority.key) == 1;
        bool failed = count > 0 && ours && !PEM_write_X509(out, next);
        X509_free(next);
        if (failed)
            return openssl_fail(self, name);
    }
    if (ferror(in))
        return file_fail(self, "read", name);
    if (chain_file_ended() && count >= expected)
        return EXIT_OK;
    return cli_fail(EXIT_CONFIG,
                    "%s/%s was not renewed, because a certificate in it is damaged; correct the "
                    "file, or move it away",
                    self->path, name);
}

/* Copies all but the first certificate of the file `name`, if our authority signed the first. */
static int others_copy(const folder_t *self, const char *name, FILE *out) {
    int fd = openat(self->fd, name, O_RDONLY | O_CLOEXEC);
    FILE *in = fd < 0 ? NULL : fdopen(fd, "r");
    if (!in) {
        int code = errno == ENOENT ? EXIT_OK : file_fail(self, "read", name);
        if (fd >= 0)
            (void) close(fd);
        return code;
    }
    int code = rest_copy(self, name, in, out);
    (void) fclose(in);
    return code;
}

/* Writes a certificate or a key, depending on which of the two is not NULL. */
static int file_write(const folder_t *self, const char *name, X509 *certificate, EVP_PKEY *key) {
    assert(!certificate != !key);
    char path[PATH_MAX + NAME_MAX + 2];
    outfile_t output;
    snprintf(path, sizeof path, "%s/%s", self->path, name);
    int code = output_begin(&output, path, key ? OUTFILE_NEW : OUTFILE_PUBLIC);
    if (code != EXIT_OK)
        return code;
    bool written = key ? PEM_write_PrivateKey(output.file, key, NULL, NULL, 0, NULL, NULL)
                       : PEM_write_X509(output.file, certificate);
    code = written ? EXIT_OK : openssl_fail(self, name);
    if (code == EXIT_OK && certificate)
        code = others_copy(self, name, output.file);
    code = output_end(&output, code);
    if (code == EXIT_OK)
        puts(path);
    return code;
}

/* Reads the key, or creates it if it is missing. The caller frees `*out`, also after a failure. */
static int key_open(const folder_t *self, const char *name, EVP_PKEY **out) {
    if (file_exists(self, name))
        return file_read(self, name, NULL, out);
    *out = certificate_key_new();
    return *out ? file_write(self, name, NULL, *out) : openssl_fail(self, name);
}

/* `certificate` is NULL if it could not be created. */
static int sign_and_write(const folder_t *self, const char *name, X509 *certificate) {
    bool own = certificate == self->authority.certificate;
    int days = own ? MAX_OF(self->days, DAYS_CA) : self->days;
    if (!certificate || !certificate_sign(certificate, &self->authority, days))
        return openssl_fail(self, name);
    return file_write(self, name, certificate, NULL);
}

/* ---- the authority ---- */

static int authority_create(folder_t *self) {
    authority_t *authority = &self->authority;
    int code = key_open(self, "ca.key", &authority->key);
    if (code != EXIT_OK)
        return code;
    authority->certificate = certificate_new(CERTIFICATE_CA, NULL, authority->key, NULL);
    return sign_and_write(self, "ca.crt", authority->certificate);
}

static int authority_read(folder_t *self) {
    authority_t *authority = &self->authority;
    int code = file_read(self, "ca.crt", &authority->certificate, NULL);
    if (code == EXIT_OK && !file_exists(self, "ca.key") && errno == ENOENT)
        return cli_fail(
            EXIT_IO,
            "cannot sign a certificate, because %s has no ca.key. Copy the private key "
            "of ca.crt there, or create the certificate with that authority's own tools",
            self->path);
    if (code == EXIT_OK)
        code = file_read(self, "ca.key", NULL, &authority->key);
    if (code == EXIT_OK && X509_check_private_key(authority->certificate, authority->key) != 1)
        return cli_fail(EXIT_CONFIG,
                        "%s/ca.key is not the key of ca.crt; if that file has several authorities, "
                        "the one that signs must come first, and ca.key must be its key",
                        self->path);
    return code;
}

/* Refuses an authority that has expired, and warns if it shortens the new certificates. */
static int authority_check(const folder_t *self) {
    int days = 0, seconds = 0;
    (void) ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(self->authority.certificate));
    if (days <= 0 && seconds <= 0)
        return cli_fail(EXIT_CONFIG, "%s/ca.crt has expired; run drax-cli cert new %s --renew",
                        self->path, self->path);
    if (days + 1 < self->days)
        cli_fail(EXIT_OK, "warning: %s/ca.crt expires in %d days, and so do the new certificates",
                 self->path, days);
    return EXIT_OK;
}

static int authority_open(folder_t *self) {
    int code = file_exists(self, "ca.crt") ? authority_read(self) : authority_create(self);
    return code == EXIT_OK ? authority_check(self) : code;
}

static void authority_close(folder_t *self) {
    X509_free(self->authority.certificate);
    EVP_PKEY_free(self->authority.key);
}

/* ---- the certificates that the command line names ---- */

static certificate_role_t role_of(const cli_t *cli, size_t at) {
    return cli->texts[at].flag == OPTION_SERVER ? CERTIFICATE_SERVER : CERTIFICATE_USER;
}

void cert_file_name(char out[NAME_MAX + 1], certificate_role_t role, const char *names,
                    const char *suffix) {
    char stem[FILE_STEM_BYTES];
    if (role == CERTIFICATE_USER) {
        format_file_stem(stem, sizeof stem, names);
        names = stem;
    }
    size_t size = strcspn(names, ",");
    snprintf(out, NAME_MAX + 1, "%s-%.*s.%s", role == CERTIFICATE_SERVER ? "server" : "user",
             (int) MIN_OF(size, FILE_STEM_BYTES), names, suffix);
}

static int issue(const folder_t *self, certificate_role_t role, const char *names) {
    char name[NAME_MAX + 1], key_name[NAME_MAX + 1];
    cert_file_name(name, role, names, "crt");
    cert_file_name(key_name, role, names, "key");
    if (!self->renew && file_exists(self, name))
        return cli_fail(EXIT_NOT, "%s/%s exists and was kept; add --renew to replace it",
                        self->path, name);
    EVP_PKEY *key = NULL;
    int code = key_open(self, key_name, &key);
    if (code == EXIT_OK) {
        X509 *certificate = certificate_new(role, names, key, self->authority.certificate);
        code = sign_and_write(self, name, certificate);
        X509_free(certificate);
    }
    EVP_PKEY_free(key);
    return code;
}

/* A certificate that exists already does not stop the others. */
static int named_issue(folder_t *self, const cli_t *cli) {
    bool untrusted = !file_exists(self, "ca.crt") && !cli->given[OPTION_SERVER];
    int code = authority_open(self);
    if (code == EXIT_OK && untrusted)
        cli_fail(EXIT_OK,
                 "warning: created a new certificate authority in %s, which no node trusts yet. "
                 "For an existing cluster, give the directory that has its ca.crt and ca.key",
                 self->path);
    for (size_t i = 0; i < cli->text_count && code <= EXIT_NOT; i++) {
        int own = issue(self, role_of(cli, i), cli->texts[i].text);
        code = MAX_OF(own, code);
    }
    return code;
}

static int kept_check(const folder_t *self, const char *name, const char *names) {
    X509 *certificate = NULL;
    int code = file_read(self, name, &certificate, NULL);
    if (code == EXIT_OK && !certificate_has_hosts(certificate, names))
        cli_fail(EXIT_OK,
                 "warning: %s/%s was kept, but is not valid for all of %s; to replace it, run "
                 "drax-cli cert new %s --server %s --renew",
                 self->path, name, names, self->path, names);
    X509_free(certificate);
    return code;
}

/* An existing certificate needs no authority, so it may come from one that is kept elsewhere. */
int cert_server_ensure(const char *path, int fd, const char *names) {
    folder_t self = {.path = path, .fd = fd, .days = DAYS_DEFAULT};
    char name[NAME_MAX + 1];
    cert_file_name(name, CERTIFICATE_SERVER, names, "crt");
    if (file_exists(&self, name))
        return kept_check(&self, name, names);
    int code = authority_open(&self);
    if (code == EXIT_OK)
        code = issue(&self, CERTIFICATE_SERVER, names);
    authority_close(&self);
    return code;
}

/* ---- renewing the whole directory ---- */

static int is_issued(const struct dirent *entry) {
    return fnmatch("server-*.crt", entry->d_name, 0) == 0 ||
           fnmatch("user-*.crt", entry->d_name, 0) == 0;
}

/* The signature is checked, or whoever can put a file here would get any certificate signed. */
static int file_renew(const folder_t *self, const char *name) {
    X509 *certificate = NULL;
    int code = file_read(self, name, &certificate, NULL);
    if (code == EXIT_OK && X509_verify(certificate, self->authority.key) != 1)
        code = cli_fail(EXIT_NOT, "%s/%s was not renewed, because another authority signed it",
                        self->path, name);
    if (code == EXIT_OK)
        code = sign_and_write(self, name, certificate);
    X509_free(certificate);
    return code;
}

/* The authority keeps its name and key, so old copies of ca.crt accept the new certificates. */
static int all_renew(folder_t *self) {
    int code = authority_read(self);
    if (code == EXIT_OK && X509_self_signed(self->authority.certificate, 1) == 1)
        code = sign_and_write(self, "ca.crt", self->authority.certificate);
    if (code == EXIT_OK)
        code = authority_check(self);
    if (code != EXIT_OK)
        return code;
    struct dirent **entries;
    int count = scandirat(self->fd, ".", &entries, is_issued, alphasort);
    if (count < 0)
        return file_fail(self, "list", "");
    for (int i = 0; i < count; i++) {
        int own = file_renew(self, entries[i]->d_name);
        code = MAX_OF(own, code);
        free(entries[i]);
    }
    free((void *) entries);
    return code;
}

/* ---- the command ---- */

static int flags_check(const cli_t *cli) {
    uint64_t days = cli->number[OPTION_DAYS];
    if (cli->given[OPTION_DAYS] && (days < 1 || days > DAYS_MAX))
        return cli_fail(EXIT_USAGE, "--days must be from 1 to %d", DAYS_MAX);
    if (!cli->text_count && !cli->given[OPTION_RENEW])
        return cli_fail(EXIT_USAGE, "give --server, --user or --renew; usage: drax-cli %s %s",
                        cli->command->name, cli->command->usage);
    for (size_t i = 0; i < cli->text_count; i++)
        if (!certificate_names_valid(role_of(cli, i), cli->texts[i].text))
            return cli_fail(EXIT_USAGE, "%s, not '%s'",
                            role_of(cli, i) == CERTIFICATE_SERVER
                                ? "--server needs host names or IP addresses, separated by commas "
                                  "and without ports or brackets"
                                : "--user needs one user name of up to 64 bytes, without a comma "
                                  "or a slash, and without @ at its start",
                            cli->texts[i].text);
    return EXIT_OK;
}

/* A running node holds a shared flock on its data directory, so an exclusive one would never come.
 * A directory can have fcntl's locks only for reading, so a command takes one, and gives way if
 * another command has one too. */
void cert_directory_lock(int fd) {
    while (fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0) {
        struct flock other = {.l_type = F_WRLCK};
        if (fcntl(fd, F_OFD_GETLK, &other) != 0 || other.l_type == F_UNLCK)
            return;
        (void) fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK});
        (void) usleep(arc4random_uniform(LOCK_RETRY_US));
    }
}

int cert_directory_open(const char *path, bool create, int *fd) {
    if (create && mkdir(path, 0700) != 0 && errno != EEXIST)
        return cli_fail(EXIT_IO, "cannot create %s: %s", path, strerror(errno));
    *fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0)
        return cli_fail(EXIT_IO, "cannot open %s: %s", path, strerror(errno));
    cert_directory_lock(*fd);
    return EXIT_OK;
}

static int new_run(cli_t *cli) {
    int code = flags_check(cli);
    if (code != EXIT_OK)
        return code;
    folder_t self = {
        .path = cli->arguments[0],
        .days = cli->given[OPTION_DAYS] ? (int) cli->number[OPTION_DAYS] : DAYS_DEFAULT,
        .renew = cli->given[OPTION_RENEW],
    };
    code = cert_directory_open(self.path, cli->text_count > 0, &self.fd);
    if (code != EXIT_OK)
        return code;
    assert(self.fd >= 0);
    code = cli->text_count ? named_issue(&self, cli) : all_renew(&self);
    authority_close(&self);
    (void) close(self.fd);
    return code;
}
