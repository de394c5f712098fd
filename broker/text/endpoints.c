/* endpoints.c: normalizes lists of addresses that users type or paste. */
#include <assert.h>
#include <ctype.h>
#include <string.h>

#include "broker/limits.h"
#include "broker/text/text.h"

typedef struct cleaning {
    char *out;
    size_t size;
    bool guess;
    size_t count, ports,
        words; /* all addresses; those with a port; those with no port, dot or scheme */
} cleaning_t;

/* The size in bytes of the separator at the start of `text`, or 0 if there is none. */
static size_t separator_size(const char *text) {
    text_character_t character = text_character(text);
    text_kind_t kind = character.kind;
    if (kind == TEXT_SPACE || kind == TEXT_LINE_END || kind == TEXT_QUOTE)
        return character.size;
    return strspn(text, " \t\r\n,;'\"");
}

static bool ends_with_port(const char *word) {
    const char *colon = strrchr(word, ':');
    return colon && colon[1] && !colon[1 + strspn(colon + 1, "0123456789")];
}

/* Moves the text before the next separator into `out`, which is all zeros. An invisible character
 * separates only between a port and a host name. Returns false if the word does not fit. */
static bool word_take(const char **text, char *out, size_t size) {
    for (size_t used = 0; **text && !separator_size(*text);) {
        text_character_t character = text_character(*text);
        if (used + character.size >= size)
            return false;
        if (character.kind != TEXT_INVISIBLE) {
            memcpy(out + used, *text, character.size);
            used += character.size;
        }
        *text += character.size;
        if (character.kind == TEXT_INVISIBLE && ends_with_port(out) &&
            isalpha((unsigned char) **text))
            break;
    }
    return true;
}

static bool scheme_skip(char **word) {
    static const char *const schemes[] = {"tcp://", "http://", "https://", "drax://"};
    for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++)
        if (strncasecmp(*word, schemes[i], strlen(schemes[i])) == 0) {
            *word += strlen(schemes[i]);
            return true;
        }
    return false;
}

/* Strips a trailing slash, and an unmatched bracket, which belongs to the enclosing list. */
static char *word_trim(char *word) {
    if (word[0] == '[' && !strchr(word, ']'))
        word++;
    char *end = word + strlen(word);
    if (end > word && end[-1] == ']' && !strchr(word, '['))
        *--end = '\0';
    if (end > word + 1 && end[-1] == '/')
        *--end = '\0';
    return word;
}

static const char *address_add(cleaning_t *self, char *word) {
    bool scheme = scheme_skip(&word);
    const char *colon = strchr(strchr(word, ']') ? strchr(word, ']') : word, ':');
    if (strpbrk(word, "/@"))
        return "give only the host and port";
    if (colon && strchr(colon + 1, ':'))
        return "put an IPv6 address in brackets, as in [::1]:" TEXT_PORT;
    if (!word[strspn(word, "0123456789")] || (colon == word && !self->guess))
        return "name the host too: 127.0.0.1 is this machine";
    if (!colon && !self->guess)
        return "add the port, as in :" TEXT_PORT;
    self->ports += colon != NULL;
    self->words += !scheme && !strpbrk(word, ".:") && strcasecmp(word, "localhost") != 0;
    size_t used = strlen(self->out);
    assert(used < self->size);
    int size = snprintf(self->out + used, self->size - used, "%s%s%s%s", self->count++ ? "," : "",
                        colon == word ? "127.0.0.1" : "", word, colon ? "" : ":" TEXT_PORT);
    return (size_t) size < self->size - used ? NULL : "that is too long";
}

const char *text_endpoints_clean(char *out, size_t size, const char *text, bool guess) {
    assert(size > 0);
    cleaning_t self = {.out = out, .size = size, .guess = guess};
    bool listed = strchr(text, ',');
    out[0] = '\0';
    for (; *text; text += separator_size(text)) {
        char buffer[2 * LIMIT_ADDR_BYTES] = "";
        if (!word_take(&text, buffer, sizeof buffer))
            return "that is too long";
        char *word = word_trim(buffer);
        const char *problem = word[0] ? address_add(&self, word) : NULL;
        if (problem)
            return problem;
    }
    /* A bare word could be a file name, a command or a typo. It counts as a host only in a
     * comma-separated list without ports, such as m1,m2,m3. */
    if (self.words && (self.ports || !listed))
        return "if that is a host, add its port, as in :" TEXT_PORT;
    return self.count ? NULL : "give the address of at least one node";
}
