/* format.c: numbers, durations, escapes and base64. */
#include "cli/drax-cli/text/format.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/base64.h"
#include "broker/base/utf8.h"
#include "broker/text/text.h"

static bool is_digit(char c) {
    return c >= '0' && c <= '9';
}

/* Reads digits at *text; false when there is none, or they exceed FORMAT_NUMBER_MAX. */
static bool digits_read(const char **text, uint64_t *out) {
    const char *at = *text;
    *out = 0;
    for (; is_digit(*at); at++) {
        *out = *out * 10 + (uint64_t) (*at - '0');
        if (*out > FORMAT_NUMBER_MAX)
            return false;
    }
    bool any = at != *text;
    *text = at;
    return any;
}

bool format_number_parse(const char *text, uint64_t *out) {
    return digits_read(&text, out) && *text == '\0';
}

bool format_duration_parse(const char *text, uint64_t *out_ms) {
    return text_duration_parse(text, out_ms);
}

/* As utf8_step, and 0 also for C0, DEL and C1, and for U+2028 to U+202E and U+2066 to U+2069. */
static size_t plain_step(const uint8_t *at, size_t left) {
    size_t step = utf8_step(at, left);
    bool control = at[0] < 0x20 || at[0] == 0x7f || (step == 2 && at[0] == 0xc2 && at[1] < 0xa0);
    unsigned rest = step == 3 && at[0] == 0xe2 ? (unsigned) at[1] << 8 | at[2] : 0;
    bool turns = (rest >= 0x80a8 && rest <= 0x80ae) || (rest >= 0x81a6 && rest <= 0x81a9);
    return control || turns ? 0 : step;
}

static size_t plain_span(const uint8_t *bytes, size_t size) {
    size_t at = 0;
    for (size_t step; at < size && (step = plain_step(bytes + at, size - at));)
        at += step;
    return at;
}

bool format_plain(const void *data, size_t size) {
    return plain_span(data, size) == size;
}

void format_harmless(FILE *out, const void *data, size_t size) {
    const uint8_t *bytes = data;
    for (size_t at = 0; at < size; at++) {
        size_t span = plain_span(bytes + at, size - at);
        fwrite(bytes + at, 1, span, out);
        at += span;
        if (at < size)
            fprintf(out, bytes[at] == '\t' || bytes[at] == '\n' ? "%c" : "\\x%02x", bytes[at]);
    }
}

/* With `all`, and for a terminal, also all that is not plain. */
static void escaped_write(FILE *out, const uint8_t *bytes, size_t size, bool all) {
    int strict = all ? 1 : -1; /* not known until it is needed */
    for (size_t at = 0; at < size;) {
        size_t step = plain_step(bytes + at, size - at);
        if (bytes[at] == '\t' || bytes[at] == '\n' || bytes[at] == '\\') {
            fputs(bytes[at] == '\t' ? "\\t" : bytes[at] == '\n' ? "\\n" : "\\\\", out);
            at++;
            continue;
        }
        if (step == 0 && strict < 0)
            strict = isatty(fileno(out));
        if (step == 0 && !strict)
            step = utf8_step(bytes + at, size - at);
        if (step == 0)
            fprintf(out, "\\x%02x", bytes[at++]);
        else
            fwrite(bytes + at, 1, step, out);
        at += step;
    }
}

void format_escaped(FILE *out, const void *data, size_t size) {
    escaped_write(out, data, size, false);
}

void format_json(FILE *out, const char *json, size_t size) {
    const uint8_t *bytes = (const uint8_t *) json;
    if (format_plain(json, size) || !isatty(fileno(out))) {
        fwrite(json, 1, size, out);
        return;
    }
    for (size_t at = 0, step; at < size && (step = utf8_step(bytes + at, size - at)); at += step) {
        unsigned last = bytes[at + step - 1];
        if (plain_step(bytes + at, step))
            fwrite(bytes + at, 1, step, out);
        else
            fprintf(out, "\\u%04x",
                    step < 3 ? last : 0x2000 | (bytes[at + 1] & 1u) << 6 | (last & 0x3f));
    }
}

char *format_escaped_new(const void *data, size_t size) {
    char *text = NULL;
    size_t length = 0;
    FILE *out = open_memstream(&text, &length);
    if (!out)
        return NULL;
    escaped_write(out, data, size, true);
    bool failed = ferror(out) != 0;
    if (fclose(out) == 0 && !failed)
        return text;
    free(text);
    return NULL;
}

char *format_base64_encode(const void *data, size_t size) {
    char *text = size <= SIZE_MAX / 2 ? malloc(base64_size(size) + 1) : NULL;
    if (!text)
        return NULL;
    base64_encode((slice_t){data, size}, (uint8_t *) text);
    text[base64_size(size)] = '\0';
    return text;
}

void *format_base64_decode(const char *text, size_t size, size_t *out_size) {
    slice_t digits = {(const uint8_t *) text, size};
    uint8_t *bytes = base64_is_canonical(digits) ? calloc(size / 4 * 3 + 1, 1) : NULL;
    if (bytes)
        (void) base64_decode(digits, bytes, out_size);
    return bytes;
}

void format_file_stem(char *out, size_t size, const char *name) {
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    size_t at = 0;
    for (size_t i = 0; name[i] && at + sizeof "%HH" <= size; i++) {
        if (strchr(plain, name[i]) || (i && strchr("._-@", name[i])))
            out[at++] = name[i];
        else
            at += (size_t) snprintf(out + at, size - at, "%%%02X", (unsigned char) name[i]);
    }
    out[at] = '\0';
}
