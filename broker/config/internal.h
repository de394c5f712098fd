/* internal.h: what the files that make up config.h share; nobody else includes it.
 *
 * config.c        the order of the sources, and defaults
 * table.c  the rows of table.h, and how each type is parsed and printed
 * value.c  finds a setting by name, and stores a value
 * help.c   the help text
 * flags.c  the command line
 * file.c   the file
 * path.c   paths with characters that were pasted by mistake
 * environment.c  unknown and mistyped variables
 * print.c        the settings as flags, and those that all members should share
 * etcd_flags.c   the table of etcd's flags
 * etcd_translation.c  from their values to settings
 * fleet.c  the rules for `voters`, and the address of a node that follows a name
 * own.c    which of the peers this node is, and whether they can reach it
 */
#ifndef DRAX_BROKER_CONFIG_PARTS_H
#define DRAX_BROKER_CONFIG_PARTS_H

#include <string.h>

#include "broker/config/config.h"
#include "broker/text/text.h"

#define SETTING_EXPECTED_BYTES 128u
#define SETTING_NUMBER_BYTES 32u
#define SETTING_NEEDS_MAX 2

/* A row of table.h. Its attributes begin at `least`. Numbers are bytes or milliseconds. */
typedef struct setting_row {
    setting_t setting;
    const char *name, *variable, *help;
    const struct setting_type *type;
    size_t offset, size; /* of its field */

    uint64_t least, most;   /* the range of a number; 0: no limit on that side */
    const char *example;    /* of a number, for messages */
    const char *zero;       /* 0 is accepted too, and means this */
    const char *word;       /* accepted too: as a number it is UINT32_MAX, and as a path "" */
    const char *choices[2]; /* the words for false and true, unless they are off and on */

    uint64_t default_value;   /* of a number or a choice */
    uint64_t etcd_default;    /* replaces that default on a node with --etcd, unless it is 0 */
    const char *default_text; /* of any other type */

    const struct setting_row *needs[SETTING_NEEDS_MAX]; /* it is refused without these */
    const char *what;         /* describes it when a setting that needs it is refused */
    const char *not_embedded; /* why an embedded node refuses it */
    bool same_on_all;         /* drax-cli doctor reports members that differ in it */
    bool empty_variable;      /* an empty variable means "none", and overrides the file */
} setting_row_t;

/* The field is text before FORM_NUMBER, and a number from there on. */
typedef enum { FORM_TEXT, FORM_PATH, FORM_ADDRESSES, FORM_NUMBER, FORM_CHOICE, FORM_LEVEL } form_t;

typedef struct setting_type {
    form_t form;
    const char *placeholder; /* for the value, in the help */
    /* Stores `text`, or returns false and fills `expected`, which has SETTING_EXPECTED_BYTES. */
    bool (*parse)(const setting_row_t *row, settings_t *settings, const char *text, char *expected);
    const char *noun; /* how `expected` begins */
    bool (*read)(const char *text, uint64_t *number);
    const struct unit *printed, *shown; /* a number's units for programs, and for people */
    bool in_seconds;                    /* the field counts seconds */
} setting_type_t;

const setting_row_t *setting_row(setting_t setting);

static inline void *setting_field(const setting_row_t *row, settings_t *settings) {
    return (char *) settings + row->offset;
}

static inline bool setting_is_word(const setting_row_t *row, const char *text) {
    return row->word && strcmp(text, row->word) == 0;
}

/* For a field that is a number. Setting it checks nothing. */
uint64_t setting_number(const setting_row_t *row, const settings_t *settings);
void setting_number_set(const setting_row_t *row, settings_t *settings, uint64_t number);
/* Returns such a value as the help shows it, which may be in `out`. */
const char *setting_number_shown(const setting_row_t *row, uint64_t number,
                                 char out[SETTING_NUMBER_BYTES]);
/* Describes the values of a FORM_NUMBER, as in "a size from 1MiB to 8GiB". */
void setting_range(const setting_row_t *row, char out[SETTING_EXPECTED_BYTES]);

/* Where a value comes from; a higher one wins. */
typedef enum { ORIGIN_DEFAULT, ORIGIN_FILE, ORIGIN_ENVIRONMENT, ORIGIN_FLAG } origin_t;

typedef struct loading {
    settings_t *settings;
    origin_t origins[SETTING_END];
    bool looks_up;      /* names, to find this node among the peers */
    bool stopped;       /* the node is not going to run, so it needs no address */
    bool embedded;      /* it looks up only the name that it follows */
    bool etcd_https;    /* an etcd address was written with https:// */
    bool advertise_auto; /* the host name is advertised if nothing else can be */
    const char *config; /* the value of --config, borrowed from argv; NULL when not given */
    char *detail;
    size_t detail_size;
} loading_t;

int setting_find(const char *name);          /* a setting_t of draxd, or -1 */
int setting_find_embedded(const char *name); /* any setting_t, or -1 */
/* The name of the setting that the unknown `name` resembles most, or NULL. */
const char *setting_nearest(const char *name);

/* Checks `value` and stores it, unless a higher origin has been stored before; higher ones must
 * come first. `where` names the source for the detail line. DRAX_EUSAGE when `origin` is a flag,
 * else DRAX_ECONFIG. Of one origin, peers add up and of all else the last value counts. */
int setting_store(loading_t *self, setting_t setting, origin_t origin, const char *where,
                  const char *value);

/* No control characters and not empty: what every value must be. */
bool setting_printable(const char *value);

/* Whether `path` has a character that is probably a mistake, in a part that does not exist. If so,
 * `out` gets the character's number and name. */
bool path_mistyped(const char *path, char out[TEXT_HINT_BYTES]);

/* Refuses a variable whose name would be that of an unset setting, but for spaces or invisible
 * characters. 0 or DRAX_ECONFIG. */
int environment_names_check(loading_t *self);
/* Refuses a misspelled DRAX_HOME, DRAX_PEER or DRAX_KEY, unless that setting has another source. */
int environment_essentials_check(loading_t *self);

#define ETCD_PREFIX "ETCD_"
#define ETCD_ADVICE_BYTES 160u

/* If `word` is a flag of etcd, the name of one, or its variable, writes what to do instead. */
bool etcd_advice(const char *word, char out[ETCD_ADVICE_BYTES]);

loading_t loading_begin(settings_t *settings, char *detail, size_t detail_size);
/* After the flags: reads the environment and the file, and fills in the defaults. */
int loading_finish(loading_t *self);

/* Fills the detail line and returns `code`. */
int loading_fail(loading_t *self, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* What a setting that fits with the others badly is called: a bad flag, or a bad configuration. */
int loading_code(const loading_t *self, setting_t setting);

/* Reads argv into `self`: settings with ORIGIN_FLAG, config, command, ready_fd. Stops at --help and
 * --version. 0 or DRAX_EUSAGE. */
int flags_read(loading_t *self, int argc, char *const *argv);

/* The one of settings->peers that is on this machine, and has `port` unless that is 0; NULL: none
 * is, or several are. */
typedef struct own {
    const char *peer; /* borrowed */
    bool loopback;    /* here its name stands for an address that no other machine reaches */
    bool unknown;     /* none is, and that may change: names cannot be looked up, or no network */
    /* If no peer is on this machine: its address on the route to them, or "" without a route. */
    char source[LIMIT_ADDR_BYTES];
} own_t;

own_t own_find(const settings_t *settings, unsigned port);

/* Refuses `voters` where it cannot work. 0, DRAX_EUSAGE or DRAX_ECONFIG. */
int fleet_check(loading_t *self);
/* For a node that follows a name: puts its own address into `addr` or `advertise`, where these lack
 * it. `chooses`: it also listens there unasked. 0, DRAX_ENOTFOUND with `unplaced`, or as for
 * fleet_check if the store stays open. */
int fleet_place(loading_t *self, bool chooses);
/* Whether the store will serve without authentication, although it has `key`. Any other store that
 * has none enables it before it listens, or refuses to start. */
bool store_stays_open(const settings_t *settings);
/* Once the addresses are known: completes the waits, which are 0 without `voters`. */
void fleet_waits_default(loading_t *self);

/* Reads the ZPL file at `path`: settings with ORIGIN_FILE. 0 or DRAX_ECONFIG. */
int file_read(loading_t *self, const char *path);

#endif
