/* bundle.c: the bundle commands. A bundle is a directory with everything that the nodes of one
 * cluster need. It is also a directory of `cert new`.
 *
 *   drax.conf  drax.key  ca.crt  ca.key  server-HOST.crt  server-HOST.key  [backup.*]
 *
 * Invariants
 *  1. No secret is ever replaced, and only `bundle new` creates a cluster secret file.
 *  2. drax.conf is written last. So a host that it lists has all its files, and a command that was
 *     interrupted can be run again.
 *  3. drax.conf lists at least two hosts. A node bootstraps a cluster only if all listed nodes are
 *     up and empty, so a node that replaces another cannot bootstrap a second one.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/drax-cli/commands/access/cert.h"
#include "cli/drax-cli/commands/bundle/hosts.h"
#include "cli/drax-cli/commands/bundle/install.h"
#include "cli/drax-cli/commands/bundle/node.h"
#include "cli/drax-cli/commands/bundle/node_file.h"
#include "cli/drax-cli/commands/bundle/settings.h"
#include "cli/drax-cli/commands/io/output.h"
#include "cli/drax-cli/text/json.h"

#define HOST_HELP                                                                                  \
    "HOST is the name or IP address under which the other nodes and the clients reach\n"           \
    "a machine. Further names for its certificate follow after commas, as in\n"                    \
    "m1,m1.example.org,10.0.0.1.\n"

enum { NEW_KEY };

static int new_run(cli_t *cli);
static int add_run(cli_t *cli);
static int remove_run(cli_t *cli);
static int pack_run(cli_t *cli);

const command_t commands_bundle[] = {
    {"bundle new",
     "DIR HOST HOST... [--key FILE]",
     "Creates a cluster's configuration and secrets",
     "Writes the settings (drax.conf), the cluster secret file (drax.key), a\n"
     "certificate authority and a certificate for each node into DIR. Files that exist\n"
     "are kept. Keep DIR secret and safe: it gives full access to the cluster, and you\n"
     "need it to add or replace a node.\n"
     "\n" HOST_HELP "The nodes use the ports 2379 to 2382. With HOST:PORT, they use PORT - 1 to\n"
     "PORT + 2, which must be the same for all nodes.\n"
     "\n"
     "  --key FILE   copy this cluster secret file, to keep an existing cluster or a\n"
     "               single node with its data\n",
     2,
     SIZE_MAX,
     {[NEW_KEY] = {"key", FLAG_TEXT}},
     new_run},
    {"bundle add",
     "DIR HOST...",
     "Adds nodes to a bundle",
     "Creates their certificates, and adds them to the setting peer. Then install the\n"
     "bundle on all nodes. The new nodes join the cluster when they start.\n"
     "\n" HOST_HELP,
     2,
     SIZE_MAX,
     {{0}},
     add_run},
    {"bundle remove",
     "DIR HOST...",
     "Removes nodes from a bundle",
     "Removes them from the setting peer. It does not change the cluster, so run\n"
     "member remove too. Then install the bundle on the remaining nodes.\n",
     2,
     SIZE_MAX,
     {{0}},
     remove_run},
    {"bundle pack",
     "DIR HOST [FILE]",
     "Packs one node's files for bundle install",
     "Writes the settings, the cluster secret file, ca.crt, the node's certificate and\n"
     "private key, and the files named backup.* to FILE or to standard output. The\n"
     "authority's private key and the keys of other nodes and of users are left out.\n"
     "\n"
     "  drax-cli bundle pack DIR m1 | ssh m1 drax-cli bundle install -\n",
     2,
     3,
     {{0}},
     pack_run},
    {"bundle install",
     "FILE [--service NAME|none] [--config FILE]",
     "Sets up this machine's node from bundle pack",
     "Run it as root. A FILE of - means standard input. It checks the configuration,\n"
     "and writes the files to /etc/drax. Settings in drax.conf that the bundle lacks\n"
     "stay. Any other file that it changes is kept as NAME.old-N.\n"
     "\n"
     "A node that was never written to is restarted, and becomes a member. A member\n"
     "reloads its secrets and certificates; if a setting has changed, the command\n"
     "tells you to restart it. A node of another cluster, or one with data of its own,\n"
     "is refused with exit code 1. No data is ever deleted. If the command starts the\n"
     "node, it also enables its unit and drax-backup.timer.\n"
     "\n"
     "  --service NAME   the node's systemd unit (default drax); with none, start or\n"
     "                   reload the node yourself\n"
     "  --config FILE    the node's configuration file, beside which the other files\n"
     "                   go (default /etc/drax/drax.conf); needs --service\n",
     1,
     1,
     {[INSTALL_CONFIG] = {"config", FLAG_TEXT}, [INSTALL_SERVICE] = {"service", FLAG_TEXT}},
     bundle_install_run},
    {0}};

typedef struct bundle {
    const char *directory;
    path_t settings_path;
    int fd;         /* locked, so that two commands do not edit drax.conf at the same time */
    char *settings; /* the text of drax.conf; NULL if there is none yet */
    hosts_t hosts;  /* those in drax.conf */
} bundle_t;

/* ---- the directory; these functions report their failures and return an exit code ---- */

static bool is_missing(const char *path) {
    return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) != 0 && errno == ENOENT;
}

static int bundle_open(bundle_t *self, const char *directory, bool create) {
    self->directory = directory;
    self->settings_path = path_join(directory, FILE_SETTINGS);
    int code = cert_directory_open(directory, create, &self->fd);
    if (code != EXIT_OK)
        return code;
    if (is_missing(self->settings_path.text))
        return create ? EXIT_OK
                      : cli_fail(EXIT_IO,
                                 "%s is not a bundle, because it has no " FILE_SETTINGS
                                 "; see drax-cli help bundle new",
                                 directory);
    code = settings_text_load(self->settings_path.text, &self->settings);
    return code == EXIT_OK ? hosts_read(&self->hosts, self->settings, self->settings_path.text)
                           : code;
}

static int bundle_close(bundle_t *self, int code) {
    if (self->fd >= 0)
        (void) close(self->fd);
    free(self->settings);
    return code;
}

/* Takes `text` over. */
static int settings_save(const bundle_t *self, char *text) {
    outfile_t output;
    int code = output_begin(&output, self->settings_path.text, OUTFILE_PUBLIC);
    if (code == EXIT_OK) {
        fputs(text, output.file);
        code = output_end(&output, EXIT_OK);
    }
    if (code == EXIT_OK)
        puts(self->settings_path.text);
    free(text);
    return code;
}

static int peers_save(const bundle_t *self) {
    char *peers = hosts_format(&self->hosts);
    int code = settings_save(self, settings_replace(self->settings, "peer", peers));
    free(peers);
    return code;
}

/* ---- hosts on the command line: HOST[:PORT][,NAME...] ---- */

static const char *other_names(const char *argument) {
    return argument + strcspn(argument, ",");
}

static int argument_parse(host_t *out, const char *argument) {
    const char *others = other_names(argument);
    if (host_parse(out, argument, (size_t) (others - argument)) &&
        (!others[0] || certificate_names_valid(CERTIFICATE_SERVER, others + 1)))
        return EXIT_OK;
    return cli_fail(EXIT_USAGE, "'%s' is not a host name or an IP address, as in m1 or m1,10.0.0.1",
                    argument);
}

/* Adds the hosts of the command line, except those that are listed already. */
static int hosts_extend(hosts_t *self, const cli_t *cli) {
    for (size_t i = 1; i < cli->argument_count; i++) {
        host_t host;
        int code = argument_parse(&host, cli->arguments[i]);
        if (code != EXIT_OK)
            return code;
        if (!host.port)
            host.port = self->count ? self->items[0].port : HOST_PORT_DEFAULT;
        if (self->count && host.port != self->items[0].port)
            return cli_fail(EXIT_USAGE, "all nodes of a bundle use the same port, here %u",
                            self->items[0].port);
        if (hosts_find(self, host.name))
            continue;
        if (self->count == HOSTS_MAX)
            return cli_fail(EXIT_USAGE, "a cluster has at most %d nodes", HOSTS_MAX);
        self->items[self->count++] = host;
    }
    return EXIT_OK;
}

/* The hosts of the command line must be listed. */
static int certificates_create(bundle_t *self, const cli_t *cli) {
    int code = EXIT_OK;
    for (size_t i = 1; code == EXIT_OK && i < cli->argument_count; i++) {
        host_t host;
        code = argument_parse(&host, cli->arguments[i]);
        if (code != EXIT_OK)
            break;
        text_builder_t names;
        fprintf(text_begin(&names), "%s%s", hosts_find(&self->hosts, host.name)->name,
                other_names(cli->arguments[i]));
        code = cert_server_ensure(self->directory, self->fd, text_end(&names));
        free(names.text);
    }
    return code;
}

/* ---- bundle new ---- */

static char *settings_first(const hosts_t *hosts) {
    char *peers = hosts_format(hosts);
    const char *any = strchr(peers, '[') ? "[::]" : "0.0.0.0";
    text_builder_t builder;
    fprintf(text_begin(&builder),
            "# The settings of all nodes. They have the same names as the flags in draxd(8).\n"
            "\n"
            "# The nodes. Change this line with \"drax-cli bundle add\" and \"bundle remove\".\n"
            "peer = %s\n"
            "\n"
            "# The etcd API. It uses TLS, and its clients must log in.\n"
            "etcd = %s:%u\n"
            "\n"
            "# Metrics, health checks and the web UI. This port has no authentication.\n"
            "http = %s:%u\n",
            peers, any, hosts->items[0].port - 1, any, hosts->items[0].port + 2);
    free(peers);
    return text_end(&builder);
}

static int secrets_copy(const char *from, const char *path) {
    if (faccessat(AT_FDCWD, from, R_OK, AT_EACCESS) != 0)
        return cli_fail(EXIT_CONFIG, "cannot read %s: %s", from, strerror(errno));
    if (!secrets_compatible(from, from))
        return cli_fail(EXIT_CONFIG, "%s is not a cluster secret file, such as a node's drax.key",
                        from);
    if (!is_missing(path))
        return secrets_compatible(from, path)
                   ? EXIT_OK
                   : cli_fail(EXIT_NOT, "%s exists, and has other secrets than %s", path, from);
    if (!outfile_copy(from, path, OUTFILE_NEW))
        return cli_fail(EXIT_IO, "cannot copy %s to %s: %s", from, path, outfile_problem(errno));
    puts(path);
    return EXIT_OK;
}

static int secrets_create(const bundle_t *self, const char *from) {
    const path_t path = path_join(self->directory, FILE_SECRETS);
    char detail[1024];
    if (from)
        return secrets_copy(from, path.text);
    if (!is_missing(path.text))
        return EXIT_OK;
    if (self->settings) /* nodes may be running with the lost file */
        return cli_fail(EXIT_CONFIG, "%s is missing; copy it from a node with --key FILE",
                        path.text);
    int code = cli_file_fail(drax_key_new(path.text, detail, sizeof detail), detail);
    if (code == EXIT_OK)
        puts(path.text);
    return code;
}

static bool hosts_same(hosts_t *a, const hosts_t *b) {
    for (size_t i = 0; i < b->count; i++) {
        const host_t *host = hosts_find(a, b->items[i].name);
        if (!host || host->port != b->items[i].port)
            return false;
    }
    return a->count == b->count;
}

static int bundle_fill(bundle_t *self, const cli_t *cli, const hosts_t *hosts) {
    if (!self->settings)
        self->hosts = *hosts;
    if (!hosts_same(&self->hosts, hosts))
        return cli_fail(EXIT_NOT,
                        "%s is a bundle for other nodes; change it with bundle add and bundle "
                        "remove, or choose another directory for a new cluster",
                        self->directory);
    int code = secrets_create(self, cli->given[NEW_KEY] ? cli->text[NEW_KEY] : NULL);
    if (code == EXIT_OK)
        code = certificates_create(self, cli);
    return code == EXIT_OK && !self->settings ? settings_save(self, settings_first(hosts)) : code;
}

static int new_run(cli_t *cli) {
    hosts_t hosts = {0};
    int code = hosts_extend(&hosts, cli);
    if (code != EXIT_OK)
        return code;
    if (hosts.count < 2 || hosts.count != cli->argument_count - 1)
        return cli_fail(EXIT_USAGE, "name two or more different hosts, separated by spaces, for "
                                    "example: drax-cli bundle new cluster m1 m2 m3");
    bundle_t self = {.fd = -1};
    code = bundle_open(&self, cli->arguments[0], true);
    if (code == EXIT_OK)
        code = bundle_fill(&self, cli, &hosts);
    /* This is also what three hosts without DIR give. */
    if (code == EXIT_OK && hosts.count == 2)
        cli_fail(EXIT_OK,
                 "warning: the bundle in the directory %s has only two nodes, %s and %s, which "
                 "tolerate no failure",
                 self.directory, hosts.items[0].name, hosts.items[1].name);
    if (code == EXIT_OK && hosts.items[0].port == HOST_PORT_DEFAULT - 1)
        cli_fail(EXIT_OK,
                 "warning: the etcd API will be on port %u, because the PORT in HOST:PORT is "
                 "Drax's own port. To get the etcd API on %u, create a bundle without ports",
                 hosts.items[0].port - 1, hosts.items[0].port);
    return bundle_close(&self, code);
}

/* ---- bundle add and bundle remove ---- */

static int add_run(cli_t *cli) {
    bundle_t self = {.fd = -1};
    int code = bundle_open(&self, cli->arguments[0], false);
    size_t before = self.hosts.count;
    if (code == EXIT_OK)
        code = hosts_extend(&self.hosts, cli);
    if (code == EXIT_OK)
        code = certificates_create(&self, cli);
    if (code == EXIT_OK && self.hosts.count != before)
        code = peers_save(&self);
    return bundle_close(&self, code);
}

static int host_find(bundle_t *self, const char *argument, host_t **out) {
    host_t host;
    int code = argument_parse(&host, argument);
    if (code != EXIT_OK)
        return code;
    *out = hosts_find(&self->hosts, host.name);
    if (*out)
        return EXIT_OK;
    char *peers = hosts_format(&self->hosts);
    cli_fail(EXIT_NOT, "%s is not a node of the bundle %s, which has %s", host.name,
             self->directory, peers);
    free(peers);
    return EXIT_NOT;
}

static int remove_run(cli_t *cli) {
    bundle_t self = {.fd = -1};
    int code = bundle_open(&self, cli->arguments[0], false);
    for (size_t i = 1; code == EXIT_OK && i < cli->argument_count; i++) {
        host_t *host = NULL;
        code = host_find(&self, cli->arguments[i], &host);
        if (!host)
            break;
        const host_t *last = &self.hosts.items[--self.hosts.count];
        memmove(host, host + 1, (size_t) (last - host) * sizeof *host);
    }
    if (code == EXIT_OK && self.hosts.count < 2)
        code = cli_fail(EXIT_USAGE, "a bundle needs two or more nodes; add the new nodes first");
    return bundle_close(&self, code == EXIT_OK ? peers_save(&self) : code);
}

/* ---- bundle pack ---- */

static int settings_check(const bundle_t *self) {
    static const char *const names[] = {"home", "key", "etcd-cert", "etcd-key", "etcd-ca"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (settings_have(self->settings, names[i]))
            return cli_fail(EXIT_CONFIG,
                            "%s must not set %s, because that is a path on each machine",
                            self->settings_path.text, names[i]);
    return EXIT_OK;
}

static int node_file_save(const bundle_t *self, const host_t *host, const char *name) {
    char address[HOST_ADDRESS_BYTES];
    json_t *packed;
    outfile_t output;
    host_address(host, address);
    int code = node_file_pack(&packed, self->directory, host->name, address, self->settings);
    if (code == EXIT_OK)
        code = output_begin(&output, name, OUTFILE_NEW);
    if (code == EXIT_OK)
        code = output_end(&output, cli_json_print(output.file, json_incref(packed)));
    json_decref(packed);
    return code;
}

static int pack_run(cli_t *cli) {
    const char *name = cli->argument_count > 2 ? cli->arguments[2] : "-";
    if (outfile_is_standard_output(name) && isatty(STDOUT_FILENO))
        return cli_fail(EXIT_USAGE, "the output has secrets, so pipe it to bundle install, or "
                                    "name a FILE; see drax-cli help bundle pack");
    bundle_t self = {.fd = -1};
    host_t *host = NULL;
    int code = bundle_open(&self, cli->arguments[0], false);
    if (code == EXIT_OK)
        code = settings_check(&self);
    if (code == EXIT_OK)
        code = host_find(&self, cli->arguments[1], &host);
    return bundle_close(&self, host ? node_file_save(&self, host, name) : code);
}
