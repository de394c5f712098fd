#include "cli/drax-cli/commands/edit.h"

#include <errno.h>
#include <histedit.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/outfile.h"
#include "broker/base/utf8.h"
#include "broker/text/text.h"
#include "cli/drax-cli/commands/complete.h"
#include "cli/drax-cli/text/format.h"

#define HISTORY_LINES 1000

struct edit {
    cli_t *cli;
    FILE *script;
    EditLine *editor; /* NULL: there is a script */
    History *history;
    bool more;
    bool dropped; /* the line, by Ctrl-C */
    char *file; /* of the history; NULL: none */
    char *line; /* without an editor: the last one, and its room */
    size_t room, lines;
};

static edit_t *owner(EditLine *editor) {
    edit_t *self = NULL;
    (void) el_get(editor, EL_CLIENTDATA, &self);
    return self;
}

static char *prompt(EditLine *editor) {
    static char first[] = "drax> ", more[] = "...   ";
    return owner(editor)->more ? more : first;
}

/* ---- completion ---- */

/* The bytes of the whole characters that all have in common. */
static size_t common_size(const words_t *found) {
    const char *first = found->list[0];
    size_t size = strlen(first);
    for (size_t i = 1; i < found->count; i++)
        while (size > 0 && (strncmp(first, found->list[i], size) != 0 || !utf8_valid(first, size)))
            size--;
    return size;
}

static void choices_print(const words_t *found, const char *word) {
    size_t skip = strrchr(word, '/') ? (size_t) (strrchr(word, '/') + 1 - word) : 0, widest = 0;
    for (size_t i = 0; i < found->count; i++)
        widest = strlen(found->list[i] + skip) > widest ? strlen(found->list[i] + skip) : widest;
    size_t room = format_columns(stdout), columns = (room == SIZE_MAX ? 80 : room) / (widest + 2);
    table_t table;
    table_begin(&table, columns ? columns : 1);
    for (size_t i = 0; i < found->count || i % table.columns; i++)
        table_text(&table, i < found->count ? found->list[i] + skip : "");
    putchar('\n');
    (void) table_print(&table, stdout);
    table_end(&table);
}

/* Types what is certain; where nothing is, shows the choices. */
static unsigned char found_use(EditLine *editor, words_t *found, const char *word) {
    size_t size = common_size(found), typed = strlen(word);
    char *first = found->list[0];
    if (size <= typed && (found->count > 1 || size == 0)) {
        choices_print(found, word);
        return CC_REDISPLAY;
    }
    first[size] = '\0';
    char *rest = words_quote(first + typed);
    if (rest)
        (void) el_insertstr(editor, rest);
    if (rest && found->count == 1 && first[size - 1] != '/')
        (void) el_insertstr(editor, " ");
    free(rest);
    return CC_REFRESH;
}

static unsigned char complete(EditLine *editor, int key) {
    const LineInfo *line = el_line(editor);
    words_t typed, found = {0};
    char *text;
    unsigned char outcome = CC_ERROR; /* beeps */
    (void) key;
    /* The quotes make a word of one that is not begun yet. */
    if (asprintf(&text, "%.*s''", (int) (line->cursor - line->buffer), line->buffer) < 0)
        return outcome;
    if (words_split(&typed, text) == WORDS_OK && typed.count > 0) {
        const char *word = typed.list[typed.count - 1];
        (void) complete_word(owner(editor)->cli, (const char *const *) typed.list, typed.count - 1,
                             word, &found);
        outcome = found.count ? found_use(editor, &found, word) : outcome;
        words_free(&typed);
    }
    words_free(&found);
    free(text);
    return outcome;
}

/* ---- life ---- */

static char *history_file(void) {
    const char *name = getenv("DRAX_HISTORY"), *home = getenv("HOME");
    char *file = NULL;
    if (name)
        return name[0] ? strdup(name) : NULL;
    return home && home[0] && asprintf(&file, "%s/.drax_history", home) > 0 ? file : NULL;
}

static void on_interrupt(int number) {
    (void) number; /* it has ended the read of a line */
}

static unsigned char drop(EditLine *editor, int key) {
    (void) key;
    owner(editor)->dropped = true;
    return CC_EOF;
}

static bool editor_open(edit_t *self) {
    HistEvent event;
    /* Not ignored: the commands of a lock would inherit that. watch and lock read it. */
    (void) sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL);
    self->editor = el_init("drax-cli", stdin, stdout, stderr);
    self->history = history_init();
    if (!self->editor || !self->history)
        return false;
    (void) el_set(self->editor, EL_CLIENTDATA, self);
    (void) el_set(self->editor, EL_PROMPT, prompt);
    (void) el_set(self->editor, EL_EDITOR, "emacs");
    (void) el_set(self->editor, EL_SIGNAL,
                  1); /* a stopped or resized terminal is set right again */
    (void) el_set(self->editor, EL_HIST, history, self->history);
    (void) el_set(self->editor, EL_ADDFN, "drax-complete", "Complete a command or key", complete);
    (void) el_set(self->editor, EL_BIND, "\t", "drax-complete", NULL);
    /* A key while a line is edited: as a signal it would be lost unless it came within a read. */
    (void) el_set(self->editor, EL_SETTY, "-d", "-intr", "intr=", NULL);
    (void) el_set(self->editor, EL_ADDFN, "drax-drop", "Discard the line", drop);
    (void) el_set(self->editor, EL_BIND, "^C", "drax-drop", NULL);
    (void) history(self->history, &event, H_SETSIZE, HISTORY_LINES);
    (void) history(self->history, &event, H_SETUNIQUE, 1);
    self->file = history_file();
    if (self->file)
        (void) history(self->history, &event, H_LOAD,
                       self->file); /* the first time there is none */
    return true;
}

edit_t *edit_new(cli_t *cli, FILE *script) {
    edit_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->cli = cli;
    self->script = script;
    if (!script && !editor_open(self))
        edit_destroy(&self);
    return self;
}

static void history_save(const edit_t *self) {
    HistEvent event;
    outfile_t output;
    if (!self->file || !outfile_open(&output, self->file, 0))
        return;
    if (history(self->history, &event, H_SAVE_FP, output.file) < 0)
        outfile_abort(&output);
    else
        (void) outfile_commit(&output);
}

void edit_destroy(edit_t **self_p) {
    edit_t *self = *self_p;
    *self_p = NULL;
    if (self->history) {
        history_save(self);
        history_end(self->history);
    }
    if (self->editor)
        el_end(self->editor);
    free(self->file);
    free(self->line);
    free(self);
}

static edit_result_t script_line(edit_t *self, const char **out) {
    ssize_t size = getline(&self->line, &self->room, self->script);
    *out = self->line;
    self->lines++;
    if (size < 0 && errno == ENOMEM && !feof(self->script)) /* which need not set ferror */
        return EDIT_NO_MEMORY;
    if (ferror(self->script) || (size > 0 && strlen(self->line) < (size_t) size)) {
        cli_fail(EXIT_IO, "line %zu cannot be read: %s", self->lines,
                 ferror(self->script) ? text_file_problem(errno) : "it contains a NUL byte");
        return EDIT_FAILED;
    }
    if (size > 0 && !utf8_valid(self->line, (size_t) size))
        cli_fail(EXIT_OK, "warning: line %zu is not valid UTF-8; its bytes are used unchanged",
                 self->lines);
    return size < 0 ? EDIT_END : EDIT_LINE;
}

edit_result_t edit_line(edit_t *self, bool more, const char **out) {
    int count;
    self->more = more;
    self->dropped = false;
    if (!self->editor)
        return script_line(self, out);
    *out = el_gets(self->editor, &count);
    if (*out)
        return EDIT_LINE;
    if (count < 0 && errno == ENOMEM)
        return EDIT_NO_MEMORY;
    bool dropped = self->dropped || (count < 0 && errno == EINTR);
    putchar('\n');
    return dropped ? EDIT_DROPPED : EDIT_END;
}

void edit_remember(edit_t *self, const char *command) {
    HistEvent event;
    if (self->history)
        (void) history(self->history, &event, H_ENTER, command);
}
