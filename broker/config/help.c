/* help.c: the texts of draxd --help and --version. The part about settings comes from table.h. */
#include <ctype.h>
#include <string.h>

#include "broker/config/etcd_flags.h"
#include "broker/config/internal.h"

#define WIDTH 80
#define INDENT 6
#define VARIABLE_COLUMN 33

static const char before_settings[] =
    "Usage: draxd [run|storage|raft|gateway|actors|accept-loss INDEX] [FLAG]...\n"
    "       draxd check-config|endpoint|set-aside|confirm-restore [FLAG]...\n"
    "       draxd etcd [FLAG OF ETCD]...\n"
    "Runs a node of Drax, a replicated key/value store.\n"
    "\n"
    "Commands:\n"
    "  run       run a complete node: start the three actors below, and restart any\n"
    "            that fails (default)\n"
    "  etcd      run a node with the flags and variables of etcd 3.4 to 3.6, instead\n"
    "            of the flags below. draxd also does this under the name etcd\n"
    "  storage   run only the storage actor (write-ahead log and state)\n"
    "  raft      run only the raft actor (consensus with the peers)\n"
    "  gateway   run only the gateway actor (client connections)\n"
    "  actors    run all three actors as threads, without a supervisor\n"
    "  accept-loss INDEX\n"
    "            accept that the disk of a stopped node has lost log entries\n"
    "  confirm-restore\n"
    "            mark a stopped node's restore as intended, so that it serves even if\n"
    "            its former cluster still lists it as a member\n"
    "  check-config\n"
    "            check the settings and the files that they name, and print the main\n"
    "            settings, without starting a node or changing anything\n"
    "  endpoint  print the value of drax-cli --endpoints that reaches this node\n"
    "  set-aside move a stopped node's data into a new subdirectory, old-N, so that\n"
    "            the data directory counts as empty\n"
    "\n"
    "Flags, each with its environment variable:\n";

static const char after_settings[] =
    "  --config FILE                  DRAX_CONFIG\n"
    "      A configuration file in ZPL format, with lines such as home = DIR.\n"
    "  --data-dir DIR\n"
    "      An alias for --home on the command line.\n"
    "  --ready-fd N\n"
    "      When the node is ready, write a newline to file descriptor N and close it.\n"
    "  --help\n"
    "      Print this text and exit.\n"
    "  --version\n"
    "      Print the version and exit.\n"
    "\n"
    "A flag overrides its environment variable, which overrides the file.\n"
    "SIGHUP reloads the cluster secret file and the certificates.\n"
    "\n"
    "Exit codes:\n"
    "   0  stopped on request\n"
    "  64  invalid flag\n"
    "  69  a port or the data directory is in use\n"
    "  70  not enough memory, file descriptors or processes\n"
    "  73  the data directory cannot be created or used\n"
    "  78  invalid environment variable, configuration file, cluster secret file or\n"
    "      certificate; etcd's data in the data directory; a loopback address in a\n"
    "      cluster on several machines; or too small a memory limit\n";

static const char as_etcd[] =
    "Usage: etcd [FLAG]...\n"
    "       draxd etcd [FLAG]...\n"
    "This is Drax in the place of etcd. It takes the flags, the ETCD_ variables and\n"
    "the configuration file of etcd 3.4 to 3.6. AS-ETCD.md is the manual.\n"
    "\n"
    "The store is the folder DATA_DIR/member/snap/db, which etcd cannot read. The\n"
    "first start converts the data of a single etcd.\n"
    "\n"
    "Drax's own settings are variables, all of which draxd --help lists:\n"
    "  DRAX_KEY=FILE\n"
    "      The cluster secret file, from drax-cli key new FILE. It replaces the peer\n"
    "      certificates, so give the same file to all members.\n"
    "  DRAX_RAFT_ADDR=HOST:PORT\n"
    "      The second peer port. Default: the one after etcd's peer port.\n"
    "  DRAX_RAFT_ADVERTISE=HOST:PORT\n"
    "      Where the other members reach that port, if it is published as another.\n"
    "  DRAX_ACTORS=processes\n"
    "      Run storage, raft and the gateway as three processes instead of threads.\n"
    "\n"
    "drax-cli --endpoints DATA_DIR doctor checks a running member.\n";

/* Prints `text` indented, and breaks its lines at spaces. */
static void paragraph_print(FILE *out, const char *text) {
    while (*text) {
        size_t size = strlen(text), room = WIDTH - INDENT;
        const char *space = size > room ? memrchr(text, ' ', room + 1) : NULL;
        if (space)
            size = (size_t) (space - text);
        fprintf(out, "%*s%.*s\n", INDENT, "", (int) size, text);
        text += space ? size + 1 : size;
    }
}

static void default_print(FILE *out, const setting_row_t *row) {
    char number[SETTING_NUMBER_BYTES];
    const char *text = row->default_text;
    if (!text && row->type->form >= FORM_NUMBER)
        text = setting_number_shown(row, row->default_value, number);
    if (!text || strstr(row->help, "Default:"))
        return;
    fprintf(out, "%*sDefault: %s", INDENT, "", text);
    if (row->etcd_default)
        fprintf(out, ", or %s with --etcd", setting_number_shown(row, row->etcd_default, number));
    fputs(".\n", out);
}

static void setting_print(FILE *out, const setting_row_t *row) {
    int used = fprintf(out, "  --%s ", row->name);
    used += row->choices[0] ? fprintf(out, "%s|%s ", row->choices[0], row->choices[1])
                            : fprintf(out, "%s ", row->type->placeholder);
    fprintf(out, "%*s%s\n", used < VARIABLE_COLUMN ? VARIABLE_COLUMN - used : 0, "", row->variable);
    paragraph_print(out, row->help);
    if (row->type->form == FORM_NUMBER) {
        char range[SETTING_EXPECTED_BYTES];
        setting_range(row, range);
        fprintf(out, "%*s%c%s.\n", INDENT, "", toupper((unsigned char) range[0]), range + 1);
    }
    default_print(out, row);
}

void settings_help(FILE *out) {
    fputs(before_settings, out);
    for (setting_t setting = 0; setting < SETTING_COUNT; setting++)
        setting_print(out, setting_row(setting));
    fputs(after_settings, out);
}

void settings_etcd_help(FILE *out) {
    char flags[2048];
    fputs(as_etcd, out);
    fputs("\nFlags that Drax reads:\n", out);
    etcd_flags_list(false, flags, sizeof flags);
    paragraph_print(out, flags);
    fputs("\nFlags that are refused if they ask for something that Drax lacks:\n", out);
    etcd_flags_list(true, flags, sizeof flags);
    paragraph_print(out, flags);
    fputs("\netcd's other flags are ignored, and the log names them at each start.\n", out);
}

const char *settings_version(void) {
    return "draxd (Drax) " DRAX_VERSION "\n";
}
