/* flag.c: lists the flags of earlier releases, whose abbreviations take precedence; see flag.h. */
#include "broker/text/flag.h"

#include <assert.h>
#include <getopt.h>
#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#include "broker/base/minmax.h"

#define LOAD_FLAGS "clients connections count duration key-size pipeline rate "
#define RIGHTS_FLAGS "read write admin public-key "

typedef struct released {
    const char *command; /* a command, or a program whose flags apply to all of its commands */
    const char *flags;
} released_t;

/* The flags that each release added. These tables never change, and a NULL command ends each. */
static const released_t release_0_1[] = {
    {"draxd", "home addr raft-addr advertise raft-advertise peer config max-request log-level "
              "ready-fd help version"},
    {"drax-cli", "endpoints timeout output help version"},
    {"get", "index"},
    {"put", "ttl lease"},
    {"ls", "keys limit"},
    {"cas", "index create"},
    {"cad", "index"},
    {"watch", "tree from"},
    {"lock", "ttl wait"},
    {"elect", "ttl wait observe"},
    {"import", "progress"},
    {"export", "progress"},
    {"snapshot restore", "skip"},
    {"bench put", LOAD_FLAGS "keys value-size prefill"},
    {"bench get", LOAD_FLAGS "keys value-size prefill stale"},
    {"bench mixed", LOAD_FLAGS "keys value-size prefill stale reads"},
    {"bench watch", LOAD_FLAGS "value-size watchers"},
    {"bench lock", LOAD_FLAGS "keys"},
    {0},
};

static const released_t release_0_2[] = {
    {"draxd", "key http http-host actors"},
    {"get", "keys limit prefix values stale raw"},
    {"ls", "prefix values stale start before"},
    {"count", "prefix"},
    {"del", "prefix"},
    {"watch", "prefix"},
    {"history", "tree from"},
    {"lease keepalive", "forever once"},
    {"status", "all"},
    {"health", "all"},
    {"user add", RIGHTS_FLAGS "file"},
    {"user grant", RIGHTS_FLAGS},
    {"user revoke", RIGHTS_FLAGS},
    {"user rekey", "keep public-key file"},
    {"export", "full"},
    {"snapshot save", "home"},
    {"backup", "keep"},
    {0},
};

static const released_t *const releases[] = {release_0_1, release_0_2, NULL};

/* An abbreviated flag as it was typed, and the released flags that it matches. */
typedef struct typed {
    const char *name;
    size_t size;
    const struct option *options;
    const struct option *found; /* the last match */
    size_t count;               /* the number of matches */
} typed_t;

static const struct option *old_flag(const char *program, const char *command, const char *word,
                                     const struct option *options);
static void flags_search(typed_t *self, const char *flags);
static const struct option *option_named(const struct option *options, const char *name,
                                         size_t size);

int flag_next(const char *program, const char *command, int argc, char *const *argv,
              const char *letters, const struct option *options) {
    assert(letters[0] == '+' || letters[0] == '-');
    struct option only[2] = {{0}};
    int at = MAX_OF(optind, 1); /* 0 makes getopt_long start again */
    const struct option *found = at < argc ? old_flag(program, command, argv[at], options) : NULL;
    if (found)
        only[0] = *found;
    return getopt_long(argc, argv, letters, found ? only : options, NULL);
}

/* Applies rule 2 of flag.h. Returns NULL if another rule decides. */
static const struct option *old_flag(const char *program, const char *command, const char *word,
                                     const struct option *options) {
    if (strncmp(word, "--", 2) != 0)
        return NULL;
    typed_t typed = {.name = word + 2, .size = strcspn(word + 2, "="), .options = options};
    if (typed.size == 0 || option_named(options, typed.name, typed.size))
        return NULL;
    for (size_t i = 0; typed.count == 0 && releases[i]; i++)
        for (const released_t *row = releases[i]; row->command; row++)
            if (strcmp(row->command, program) == 0 || strcmp(row->command, command) == 0)
                flags_search(&typed, row->flags);
    return typed.count == 1 ? typed.found : NULL;
}

/* `flags` is a space-separated list of names. */
static void flags_search(typed_t *self, const char *flags) {
    while (*flags) {
        size_t size = strcspn(flags, " ");
        if (size >= self->size && memcmp(flags, self->name, self->size) == 0) {
            self->found = option_named(self->options, flags, size);
            self->count++;
        }
        flags += size + strspn(flags + size, " ");
    }
}

static const struct option *option_named(const struct option *options, const char *name,
                                         size_t size) {
    for (; options->name; options++)
        if (strlen(options->name) == size && memcmp(options->name, name, size) == 0)
            return options;
    return NULL;
}
