/* character.c: the characters that web pages and word processors put into text, and that a reader
 * does not see or takes for ASCII. */
#include <string.h>

#include "broker/base/utf8.h"
#include "broker/text/text.h"

#define UTF8_BYTES_MAX 4u

/* The first row that matches applies. */
static const struct {
    uint32_t first, last;
    text_kind_t kind;
    const char *name;
} rows[] = {
    {0x0085, 0x0085, TEXT_LINE_END, "line separator"},
    {0x0080, 0x009f, TEXT_INVISIBLE, "control character"},
    {0x00a0, 0x00a0, TEXT_SPACE, "no-break space"},
    {0x00ab, 0x00ab, TEXT_QUOTE, "typographic quote"},
    {0x00ad, 0x00ad, TEXT_INVISIBLE, "soft hyphen"},
    {0x00bb, 0x00bb, TEXT_QUOTE, "typographic quote"},
    {0x034f, 0x034f, TEXT_INVISIBLE, "zero-width character"},
    {0x061c, 0x061c, TEXT_INVISIBLE, "direction mark"},
    {0x1680, 0x1680, TEXT_SPACE, "Unicode space"},
    {0x180e, 0x180e, TEXT_INVISIBLE, "zero-width character"},
    {0x2000, 0x200a, TEXT_SPACE, "Unicode space"},
    {0x200b, 0x200d, TEXT_INVISIBLE, "zero-width character"},
    {0x200e, 0x200f, TEXT_INVISIBLE, "direction mark"},
    {0x2010, 0x2011, TEXT_LOOKALIKE, "typographic hyphen"},
    {0x2012, 0x2015, TEXT_DASH, "typographic dash"},
    {0x2018, 0x201f, TEXT_QUOTE, "typographic quote"},
    {0x2028, 0x2029, TEXT_LINE_END, "line separator"},
    {0x202a, 0x202e, TEXT_INVISIBLE, "direction mark"},
    {0x202f, 0x202f, TEXT_SPACE, "no-break space"},
    {0x2032, 0x2033, TEXT_QUOTE, "typographic quote"},
    {0x2039, 0x203a, TEXT_QUOTE, "typographic quote"},
    {0x2044, 0x2044, TEXT_LOOKALIKE, "typographic slash"},
    {0x205f, 0x205f, TEXT_SPACE, "Unicode space"},
    {0x2060, 0x2064, TEXT_INVISIBLE, "zero-width character"},
    {0x2066, 0x206f, TEXT_INVISIBLE, "direction mark"},
    {0x2212, 0x2212, TEXT_LOOKALIKE, "minus sign"},
    {0x2215, 0x2215, TEXT_LOOKALIKE, "typographic slash"},
    {0x3000, 0x3000, TEXT_SPACE, "Unicode space"},
    {0xfeff, 0xfeff, TEXT_INVISIBLE, "byte-order mark"},
    {0xff0f, 0xff0f, TEXT_LOOKALIKE, "typographic slash"},
    {0xfffc, 0xfffd, TEXT_LOOKALIKE, "replacement character"},
};

/* A byte that is not UTF-8 most likely comes from an editor that saves in Windows-1252. */
static uint32_t byte_decode(uint8_t byte) {
    static const uint32_t marks[] = {0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014};
    const uint8_t first = 0x91;
    if (byte >= first && byte < first + sizeof marks / sizeof *marks)
        return marks[byte - first];
    return byte >= 0x80 && byte < 0xa0 ? UINT32_MAX : byte;
}

text_character_t text_character(const char *text) {
    const uint8_t *bytes = (const uint8_t *) text;
    size_t size = bytes[0] ? utf8_step(bytes, strnlen(text, UTF8_BYTES_MAX)) : 1;
    text_character_t out = {.size = size ? size : 1};
    out.code = size > 1 ? bytes[0] & (0x7fu >> size) : byte_decode(bytes[0]);
    for (size_t i = 1; i < size; i++)
        out.code = out.code << 6 | (bytes[i] & 0x3fu);
    out.kind = bytes[0] < 0x80 ? TEXT_ASCII : TEXT_OTHER;
    for (size_t i = 0; out.kind == TEXT_OTHER && i < sizeof rows / sizeof *rows; i++) {
        if (out.code < rows[i].first || out.code > rows[i].last)
            continue;
        out.kind = rows[i].kind;
        out.name = rows[i].name;
    }
    return out;
}

void text_plain(char *text, size_t size) {
    char *to = text;
    const char *from = text;
    while (from < text + size) {
        text_character_t character = text_character(from);
        if (character.kind == TEXT_SPACE) {
            *to++ = ' ';
        } else if (character.kind != TEXT_INVISIBLE) {
            memmove(to, from, character.size);
            to += character.size;
        }
        from += character.size;
    }
    memmove(to, from, strlen(from) + 1);
}

const char *text_plain_copy(char *out, size_t size, const char *text) {
    size_t length = strlen(text);
    if (length >= size)
        return text;
    memcpy(out, text, length + 1);
    text_plain(out, length);
    for (length = strlen(out); length > 0 && out[length - 1] == ' '; length--)
        out[length - 1] = '\0';
    return out + strspn(out, " ");
}

const char *text_hint(char out[TEXT_HINT_BYTES], const char *text) {
    out[0] = '\0';
    while (*text && !out[0]) {
        text_character_t character = text_character(text);
        if (character.name)
            snprintf(out, TEXT_HINT_BYTES, "; it contains U+%04X (%s)", (unsigned) character.code,
                     character.name);
        text += character.size;
    }
    return out;
}
