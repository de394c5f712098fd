/* table.c: aligns cells in columns by their display width, and fits the table to the terminal. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <wchar.h>

#include "broker/base/array.h"
#include "broker/base/minmax.h"
#include "cli/drax-cli/text/format.h"

#define GAP 2u
/* A column is not narrowed below the width of an IPv4 address with its port, or a third of the
 * terminal if that is less. */
#define COLUMN_MIN 21u
/* In an uncut table, a wider cell does not widen its column. */
#define COLUMN_PADDED_MAX 40u

void table_begin(table_t *self, size_t columns) {
    assert(columns > 0);
    *self = (table_t){.columns = columns};
}

/* Takes ownership of `text`. */
static void table_add(table_t *self, char *text) {
    if (!text || !ARRAY_RESERVE(self->cells, self->capacity, self->count + 1)) {
        self->failed = true;
        free(text);
        return;
    }
    self->cells[self->count++] = text;
}

void table_text(table_t *self, const char *text) {
    table_add(self, strdup(text));
}

void table_number(table_t *self, uint64_t number) {
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, number);
    table_text(self, text);
}

void table_bytes(table_t *self, const void *data, size_t size) {
    table_add(self, format_escaped_new(data, size));
}

/* Returns how many bytes of `text` fit into `*width` columns, and sets `*width` to their display
 * width. */
static size_t text_fit(const char *text, size_t *width) {
    size_t size = 0, taken = 0;
    while (text[size]) {
        wchar_t character;
        size_t step = 1;
        while (((unsigned char) text[size + step] & 0xc0) == 0x80)
            step++;
        bool known = mbrtowc(&character, text + size, step, &(mbstate_t){0}) == step;
        size_t columns = known && wcwidth(character) >= 0 ? (size_t) wcwidth(character) : 1;
        if (taken + columns > *width)
            break;
        taken += columns;
        size += step;
    }
    *width = taken;
    return size;
}

static size_t text_width(const char *text) {
    size_t width = SIZE_MAX;
    (void) text_fit(text, &width);
    return width;
}

size_t format_columns(FILE *out) {
    struct winsize window;
    return ioctl(fileno(out), TIOCGWINSZ, &window) == 0 && window.ws_col ? window.ws_col : SIZE_MAX;
}

static size_t column_width(const table_t *self, size_t column) {
    size_t widest = 0;
    for (size_t at = column; at < self->count; at += self->columns) {
        size_t width = text_width(self->cells[at]);
        if (!self->uncut || width <= COLUMN_PADDED_MAX)
            widest = MAX_OF(widest, width);
    }
    return widest;
}

/* Narrows the widest columns until the table fits, and drops the last columns if that is not
 * enough. Returns the number of columns that remain. */
static size_t widths_fit(size_t *widths, size_t count, size_t room) {
    assert(count > 0 && room > 0);
    size_t least = MIN_OF(room / 3 + 1, COLUMN_MIN);
    for (;;) {
        size_t sum = GAP * (count - 1), *widest = widths;
        for (size_t i = 0; i < count; i++) {
            sum += widths[i];
            widest = widths[i] > *widest ? &widths[i] : widest;
        }
        if (sum <= room)
            return count;
        if (*widest > least)
            *widest = MIN_OF(*widest - 1, room);
        else
            count--;
    }
}

static void cell_print(FILE *out, const char *text, size_t width, bool last) {
    bool cut = text_width(text) > width;
    size_t taken = width - cut;
    fwrite(text, 1, text_fit(text, &taken), out);
    fputs(cut ? "\u2026" : "", out);
    if (last)
        fputc('\n', out);
    else
        fprintf(out, "%*s", (int) (width - taken - cut + GAP), "");
}

bool table_print(const table_t *self, FILE *out) {
    assert(self->columns > 0);
    size_t *widths = self->failed ? NULL : calloc(self->columns, sizeof *widths);
    if (!widths)
        return false;
    for (size_t i = 0; i < self->columns; i++)
        widths[i] = column_width(self, i);
    size_t shown = widths_fit(widths, self->columns, self->uncut ? SIZE_MAX : format_columns(out));
    for (size_t at = 0; at < self->count; at++) {
        size_t column = at % self->columns;
        size_t needed = self->uncut ? text_width(self->cells[at]) : 0;
        if (column < shown)
            cell_print(out, self->cells[at], MAX_OF(widths[column], needed), column + 1 == shown);
    }
    free(widths);
    return true;
}

void table_end(table_t *self) {
    for (size_t i = 0; i < self->count; i++)
        free(self->cells[i]);
    free(self->cells);
    *self = (table_t){.columns = self->columns};
}
