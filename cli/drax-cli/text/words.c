#include "cli/drax-cli/text/words.h"

#include <stdlib.h>
#include <string.h>

static bool blank(char c) {
    return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* Reads what is quoted, `at` being after the opening quote; NULL: it does not end. */
static const char *quoted_take(const char *at, char quote, char *out, size_t *size) {
    for (; *at && *at != quote; at++) {
        bool escape = quote == '"' && *at == '\\' && (at[1] == '"' || at[1] == '\\');
        at += escape;
        out[(*size)++] = *at;
    }
    return *at ? at + 1 : NULL;
}

/* Reads one word into `out`, which has room for the rest of the line; NULL: it is not complete. */
static const char *word_take(const char *at, char *out) {
    size_t size = 0;
    while (at && *at && !blank(*at)) {
        if (*at == '\'' || *at == '"') {
            at = quoted_take(at + 1, *at, out, &size);
        } else if (*at == '\\' && at[1] == '\n') {
            at = at[2] ? at + 2 : NULL;
        } else if (*at == '\\') {
            at = at[1] ? at + 1 : NULL;
            if (at)
                out[size++] = *at++;
        } else {
            out[size++] = *at++;
        }
    }
    out[size] = '\0';
    return at;
}

bool word_add(words_t *self, const char *word) {
    char **list = realloc(self->list, (self->count + 2) * sizeof *list);
    if (!list)
        return false;
    self->list = list;
    list[self->count] = strdup(word);
    if (!list[self->count])
        return false;
    list[++self->count] = NULL;
    return true;
}

words_result_t words_split(words_t *out, const char *line) {
    *out = (words_t){NULL, 0};
    words_result_t result = WORDS_OK;
    char *word = malloc(strlen(line) + 1);
    if (!word)
        return WORDS_NO_MEMORY;
    while (result == WORDS_OK) {
        while (blank(*line) || (line[0] == '\\' && line[1] == '\n' && line[2]))
            line++;
        if (*line == '\0' || *line == '#')
            break;
        line = word_take(line, word);
        if (!line)
            result = WORDS_OPEN;
        else if (!word_add(out, word))
            result = WORDS_NO_MEMORY;
    }
    free(word);
    if (result != WORDS_OK)
        words_free(out);
    return result;
}

/* The state after the character at `at`, which is not an escaping backslash. */
static words_state_t state_next(words_state_t state, const char *at) {
    if (state == WORDS_SINGLE || state == WORDS_DOUBLE)
        return *at == (state == WORDS_SINGLE ? '\'' : '"') ? WORDS_WITHIN : state;
    if (*at == '\'' || *at == '"')
        return *at == '"' ? WORDS_DOUBLE : WORDS_SINGLE;
    return blank(*at) ? WORDS_BETWEEN : WORDS_WITHIN;
}

words_state_t words_scan(words_state_t state, const char *line) {
    state = state == WORDS_COMPLETE ? WORDS_BETWEEN : state;
    for (const char *at = line; *at; at++) {
        if (state == WORDS_BETWEEN && *at == '#')
            return WORDS_COMPLETE;
        if (*at != '\\' || state == WORDS_SINGLE)
            state = state_next(state, at);
        else if (!at[1] || (at[1] == '\n' && !at[2]))
            return state;
        else if (*++at != '\n' && state == WORDS_BETWEEN)
            state = WORDS_WITHIN;
    }
    return state == WORDS_SINGLE || state == WORDS_DOUBLE ? state : WORDS_COMPLETE;
}

void words_free(words_t *self) {
    for (size_t i = 0; i < self->count; i++)
        free(self->list[i]);
    free(self->list);
    *self = (words_t){NULL, 0};
}

char *words_quote(const char *word) {
    char *quoted = malloc(2 * strlen(word) + 1), *to = quoted;
    if (!quoted)
        return NULL;
    for (; *word; word++) {
        if (strchr(" \t\n!\"#$&'()*;<>?[\\]^`{|}~", *word))
            *to++ = '\\';
        *to++ = *word;
    }
    *to = '\0';
    return quoted;
}
