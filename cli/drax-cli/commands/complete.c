/* complete.c: see complete.h. What belongs at a place is read from the command's usage. */
#include "cli/drax-cli/commands/complete.h"

#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/interrupt.h"
#include "cli/drax-cli/text/format.h"

/* Keys are looked up for so long and so many at a time; without an answer there are none. */
#define COMPLETE_MS 1000u
#define COMPLETE_KEYS 200u
#define KEY_BYTES 4096u

static int complete_run(cli_t *cli);

const command_t commands_complete[] = {
    {"complete",
     "WORD...",
     "Prints what the last word may become, for shells",
     "The words are those of a command line, after --. Ends with 1 where the name of a\n"
     "file belongs.\n",
     1,
     SIZE_MAX,
     {{0}},
     complete_run},
    {0}};

/* What the words before say. */
typedef struct place {
    const char *first; /* word of the command; NULL: none yet */
    const command_t *command;
    size_t arguments;
    const flag_t *open; /* the flag whose value comes next */
    const char *endpoints;
    const char *word;
    words_t *out;
} place_t;

static bool begins(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static void offer(place_t *self, const char *text, size_t size) {
    char *word = format_plain(text, size) ? strndup(text, size) : NULL;
    bool fresh = word && begins(word, self->word);
    for (size_t i = 0; fresh && i < self->out->count; i++)
        fresh = strcmp(self->out->list[i], word) != 0;
    if (fresh)
        (void) word_add(self->out, word);
    free(word);
}

/* ---- keys ---- */

/* To be behind all keys that begin with `start`. */
static int after_all(drax_options_t *options, const char *start, size_t size) {
    char last[KEY_BYTES];
    memset(last, 0xff, sizeof last);
    memcpy(last, start, size < sizeof last ? size : sizeof last);
    return drax_options_after_set(options, last, sizeof last);
}

/* False: no further page can have any. */
static bool page_offer(place_t *self, const drax_result_t *page, drax_options_t *options) {
    size_t typed = strlen(self->word), size = 0;
    const char *key = "", *slash = NULL;
    for (size_t i = 0; i < drax_result_pair_count(page); i++) {
        key = drax_result_pair_key(page, i, &size);
        if (size < typed || memcmp(key, self->word, typed) != 0)
            return false;
        slash = memchr(key + typed, '/', size - typed);
        size = slash ? (size_t) (slash + 1 - key) : size;
        offer(self, key, size);
    }
    return drax_result_more(page) && (slash ? after_all(options, key, size)
                                            : drax_options_after_set(options, key, size)) == 0;
}

static void keys_offer(place_t *self, drax_t *drax) {
    char before[KEY_BYTES];
    size_t typed = strlen(self->word);
    const char *slash = strrchr(self->word, '/');
    drax_options_t *options = typed <= sizeof before ? drax_options_new() : NULL;
    if (!options)
        return;
    drax_options_keys_only_set(options, true);
    drax_options_stale_set(options, true);
    drax_options_limit_set(options, COMPLETE_KEYS);
    drax_options_timeout_set(options, COMPLETE_MS);
    for (size_t i = 0; i < typed; i++)
        before[i] = (char) (self->word[i] - (i + 1 == typed));
    bool more = !typed || after_all(options, before, typed) == 0;
    uint64_t until_ms = interrupt_now_ms() + COMPLETE_MS;
    while (more && self->out->count < COMPLETE_KEYS && interrupt_now_ms() < until_ms) {
        drax_result_t *page;
        size_t directory = slash ? (size_t) (slash + 1 - self->word) : 0;
        more = drax_list(drax, self->word, directory, options, &page) == 0 &&
               page_offer(self, page, options);
        drax_result_destroy(&page);
    }
    if (more) /* else what these have in common would be taken for that of all */
        offer(self, self->word, typed);
    drax_options_destroy(&options);
}

/* ---- commands and flags ---- */

static void commands_offer(place_t *self) {
    const command_t *command;
    size_t skip = self->first ? strlen(self->first) + 1 : 0;
    for (size_t i = 0; (command = cli_command(i)); i++)
        if (!skip || (begins(command->name, self->first) && command->name[skip - 1] == ' '))
            offer(self, command->name + skip, strcspn(command->name + skip, " "));
    if (!skip)
        offer(self, "help", strlen("help"));
}

static void flags_offer(place_t *self, const flag_t *flags) {
    for (char text[64]; flags && flags->name; flags++)
        offer(self, text, (size_t) snprintf(text, sizeof text, "--%s", flags->name));
}

static bool value_offer(place_t *self) {
    static const char *const outputs[] = {"plain", "json", "table"};
    const char *name = self->open->name;
    for (size_t i = 0; strcmp(name, "output") == 0 && i < sizeof outputs / sizeof *outputs; i++)
        offer(self, outputs[i], strlen(outputs[i]));
    return strcmp(name, "endpoints") != 0 && strcmp(name, "file") != 0 && strcmp(name, "home") != 0;
}

/* The word of the usage that stands for the next argument, and all after it. */
static const char *argument_name(const place_t *self) {
    const char *name = self->command ? self->command->usage : "";
    for (size_t i = 0; i < self->arguments && !begins(name, "KEY..."); i++) {
        name += strcspn(name, " ");
        name += strspn(name, " ");
    }
    return name + strspn(name, "[");
}

static bool argument_offer(place_t *self, drax_t *drax) {
    const char *name = argument_name(self);
    drax_t *named = NULL;
    if (begins(name, "FILE") || begins(name, "HOME") || self->command == commands_backup)
        return false;
    if (!begins(name, "KEY") && !begins(name, "DIR"))
        return true;
    if (!self->endpoints || drax_new(&named, self->endpoints) == 0)
        keys_offer(self, named ? named : drax);
    drax_destroy(&named);
    return true;
}

/* ---- the words before ---- */

static const flag_t *flag_with_value(const flag_t *flags, const char *word) {
    word = strcmp(word, "-o") == 0 ? "--output" : word;
    for (; flags && flags->name && begins(word, "--"); flags++)
        if (flags->kind != FLAG_SWITCH && strcmp(flags->name, word + 2) == 0)
            return flags;
    return NULL;
}

static void name_take(place_t *self, const char *word) {
    bool two_words = false;
    const command_t *longer =
        self->first && !self->arguments ? command_find(self->first, word, &two_words) : NULL;
    if (two_words) {
        self->command = longer;
        self->first = longer->name;
    } else if (self->first) {
        self->arguments++;
    } else if (strcmp(word, "help") != 0) {
        self->command = command_find(word, "", &two_words);
        self->first = word;
    }
}

static void word_take(place_t *self, const char *word) {
    if (self->open) {
        self->endpoints = strcmp(self->open->name, "endpoints") == 0 ? word : self->endpoints;
        self->open = NULL;
    } else if (begins(word, "--endpoints=")) {
        self->endpoints = strchr(word, '=') + 1;
    } else if (word[0] == '-') {
        self->open = flag_with_value(cli_global_flags, word);
        if (!self->open && self->command)
            self->open = flag_with_value(self->command->flags, word);
    } else {
        name_take(self, word);
    }
}

bool complete_word(const cli_t *cli, const char *const *before, size_t count, const char *word,
                   words_t *out) {
    place_t place = {.word = word, .out = out};
    for (size_t i = 0; i < count; i++)
        word_take(&place, before[i]);
    if (place.open)
        return value_offer(&place);
    if (word[0] == '-') {
        flags_offer(&place, place.command ? place.command->flags : NULL);
        flags_offer(&place, cli_global_flags);
        return true;
    }
    if (!place.arguments)
        commands_offer(&place);
    return argument_offer(&place, cli->drax);
}

static int complete_run(cli_t *cli) {
    words_t found = {0};
    size_t last = cli->argument_count - 1;
    bool known = complete_word(cli, cli->arguments, last, cli->arguments[last], &found);
    for (size_t i = 0; i < found.count; i++)
        puts(found.list[i]);
    words_free(&found);
    return known ? EXIT_OK : EXIT_NOT;
}
