/* complete.c: see complete.h. The kind of each argument is taken from the command's usage
 * string. */
#include "cli/drax-cli/commands/complete.h"

#include <stdlib.h>
#include <string.h>

#include "broker/base/clock.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/text/format.h"

/* The limits on the time and the number of keys for one completion. If no node responds, no keys
 * are offered. */
#define COMPLETE_MS 1000u
#define COMPLETE_KEYS 200u

static int complete_run(cli_t *cli);

const command_t commands_complete[] = {
    {"complete",
     "WORD...",
     "Prints completions for bash and zsh",
     "Give the words of a command line after --. Prints the possible completions of\n"
     "the last word. The exit code is 1 if that word should be a file name.\n",
     1,
     SIZE_MAX,
     {{0}},
     complete_run},
    {0}};

/* The state of one completion, most of which comes from the preceding words. */
typedef struct completion {
    const char *first; /* the first word of the command, or NULL */
    const command_t *command;
    size_t arguments;
    const flag_t *open; /* the flag whose value comes next */
    const char *endpoints;
    const char *word;
    words_t *out;
} completion_t;

static bool begins(const char *text, const char *start) {
    return strncmp(text, start, strlen(start)) == 0;
}

static void offer(completion_t *self, const char *text, size_t size) {
    char *word = format_plain(text, size) ? strndup(text, size) : NULL;
    bool fresh = word && begins(word, self->word);
    for (size_t i = 0; fresh && i < self->out->count; i++)
        fresh = strcmp(self->out->list[i], word) != 0;
    if (fresh)
        (void) word_add(self->out, word);
    free(word);
}

/* ---- keys ---- */

static void page_offer(completion_t *self, pages_t *pages) {
    size_t typed = strlen(self->word), size;
    for (size_t i = 0; i < pages->count; i++) {
        const char *key = drax_result_pair_key(pages->page, i, &size);
        const char *slash = memchr(key + typed, '/', size - typed);
        size = slash ? (size_t) (slash + 1 - key) : size;
        offer(self, key, size);
        if (slash && i + 1 == pages->count)
            pages_skip(pages, key, size);
    }
}

static void keys_offer(completion_t *self, drax_t *drax) {
    pages_t pages = {.drax = drax,
                     .prefix = self->word,
                     .page_limit = COMPLETE_KEYS,
                     .keys_only = true,
                     .stale = true};
    const drax_result_t *page;
    uint64_t until_ms = clock_now_ms() + COMPLETE_MS;
    /* Safe, because the shell sets it again for each command. */
    (void) drax_timeout_set(drax, COMPLETE_MS);
    while (self->out->count < COMPLETE_KEYS && clock_now_ms() < until_ms &&
           pages_next(&pages, &page) == 0 && page)
        page_offer(self, &pages);
    if (pages.more) /* otherwise the shell would complete to the common prefix of only these keys */
        offer(self, self->word, strlen(self->word));
    pages_end(&pages);
}

/* ---- commands and flags ---- */

static void commands_offer(completion_t *self) {
    const command_t *command;
    size_t skip = self->first ? strlen(self->first) + 1 : 0;
    for (size_t i = 0; (command = cli_command(i)); i++)
        if (!skip || (begins(command->name, self->first) && command->name[skip - 1] == ' '))
            offer(self, command->name + skip, strcspn(command->name + skip, " "));
    if (!skip)
        offer(self, "help", strlen("help"));
}

static void flags_offer(completion_t *self, const flag_t *flags) {
    for (char text[64]; flags && flags->name; flags++)
        offer(self, text, (size_t) snprintf(text, sizeof text, "--%s", flags->name));
}

static bool value_offer(completion_t *self) {
    static const char *const outputs[] = {"plain", "json", "table"};
    const char *name = self->open->name;
    for (size_t i = 0; strcmp(name, "output") == 0 && i < sizeof outputs / sizeof *outputs; i++)
        offer(self, outputs[i], strlen(outputs[i]));
    return strcmp(name, "endpoints") != 0 && strcmp(name, "file") != 0 && strcmp(name, "home") != 0;
}

/* Returns the rest of the usage string, starting at the name of the next argument. */
static const char *argument_name(const completion_t *self) {
    const char *name = self->command ? self->command->usage : "";
    for (size_t i = 0; i < self->arguments && !begins(name, "[KEY..."); i++) {
        name += strcspn(name, " ");
        name += strspn(name, " ");
    }
    return name + strspn(name, "[");
}

static bool argument_offer(completion_t *self, drax_t *drax) {
    const char *name = argument_name(self);
    drax_t *named = NULL;
    if (begins(name, "FILE") || begins(name, "HOME") || self->command == commands_backup ||
        self->command == commands_cert)
        return false;
    if (!begins(name, "KEY") && !begins(name, "DIR"))
        return true;
    if (!self->endpoints || drax_new(&named, self->endpoints) == 0)
        keys_offer(self, named ? named : drax);
    drax_destroy(&named);
    return true;
}

/* ---- the preceding words ---- */

static const flag_t *flag_with_value(const flag_t *flags, const char *word) {
    word = strcmp(word, "-o") == 0 ? "--output" : word;
    for (; flags && flags->name && begins(word, "--"); flags++)
        if (flags->kind != FLAG_SWITCH && strcmp(flags->name, word + 2) == 0)
            return flags;
    return NULL;
}

static void name_take(completion_t *self, const char *word) {
    named_t longer =
        self->first && !self->arguments ? alias_command(self->first, word) : (named_t){0};
    if (longer.command && longer.words == 2) {
        self->command = longer.command;
        self->first = longer.command->name;
    } else if (self->first) {
        self->arguments++;
    } else if (strcmp(word, "help") != 0) {
        self->command = alias_command(word, "").command;
        self->first = word;
    }
}

static void word_take(completion_t *self, const char *word) {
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
    completion_t completion = {.word = word, .out = out};
    for (size_t i = 0; i < count; i++)
        word_take(&completion, before[i]);
    if (completion.open)
        return value_offer(&completion);
    if (word[0] == '-') {
        flags_offer(&completion, completion.command ? completion.command->flags : NULL);
        flags_offer(&completion, cli_global_flags);
        return true;
    }
    if (!completion.arguments)
        commands_offer(&completion);
    return argument_offer(&completion, cli->drax);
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
