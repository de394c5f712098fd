/* search.c: see search.h. */
#include "cli/drax-web/search.h"

#include <assert.h>
#include <ctype.h>
#include <limits.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#define WORDS_MAX 8U /* the last one is the rest of the text */

/* Copies `text` in lower case, and returns the size. Bytes that are not UTF-8 stay as they are. */
static size_t fold(char *out, slice_t text) {
    assert(text.size <= LIMIT_KEY_BYTES);
    size_t size = 0;
    for (size_t at = 0, step; at < text.size; at += step) {
        const char *from = (const char *) text.data + at;
        mbstate_t state = {};
        wchar_t letter;
        step = text.data[at] < 0x80 ? 1 : mbrtowc(&letter, from, text.size - at, &state);
        if (step > 1 && step <= MB_LEN_MAX) {
            /* By way of upper case, because Greek has two small sigmas. */
            size += wcrtomb(out + size, (wchar_t) towlower(towupper((wint_t) letter)), &state);
        } else {
            out[size++] = (char) tolower(text.data[at]);
            step = 1;
        }
    }
    return size;
}

void search_begin(search_t *out, slice_t text) {
    out->size = fold(out->text, text);
    while (out->size && isspace((unsigned char) out->text[out->size - 1]))
        out->size--;
}

bool search_finds(const search_t *self, slice_t key, size_t directory_size) {
    char name[sizeof self->text];
    name[0] = '/';
    const bool path = memchr(self->text, '/', self->size);
    const size_t skip = path ? 0 : directory_size;
    const size_t size = 1 + fold(name + 1, (slice_t){key.data + skip, key.size - skip});
    const char *word = self->text, *end = word + self->size;
    for (size_t count = 1; word < end; count++) {
        while (isspace((unsigned char) *word))
            word++;
        const char *space = count < WORDS_MAX ? memchr(word, ' ', (size_t) (end - word)) : nullptr;
        const char *after = space ? space : end;
        if (!memmem(name, size, word, (size_t) (after - word)))
            return false;
        word = after;
    }
    return true;
}
