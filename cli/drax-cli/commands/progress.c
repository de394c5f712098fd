/* progress.c: a bar on a terminal, lines elsewhere. Nothing depends on whether standard error takes
 * them. */
#include "cli/drax-cli/commands/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "cli/drax-cli/text/format.h"

#define TERMINAL_MS 100
#define LINES_MS 1000
#define BAR_CELLS 30
#define BAR_CELLS_LEAST 5
#define BAR_BESIDE 9 /* its brackets, and the percentage */
#define LINE_BYTES 128

void progress_begin(progress_t *self, const char *verb, uint64_t total, bool asked) {
    *self = (progress_t){.verb = verb, .total = total, .start_ms = clock_now_ms()};
    self->shown_ms = self->start_ms;
    self->terminal = isatty(STDERR_FILENO) == 1;
    self->lines = asked && !self->terminal;
}

static void bar_draw(const progress_t *self, uint64_t done, int cells) {
    char bar[BAR_CELLS + 1];
    double share = done < self->total ? (double) done / (double) self->total : 1.0;
    int full = (int) (share * cells);
    for (int i = 0; i < cells; i++)
        bar[i] = i < full ? '#' : '.';
    bar[cells] = '\0';
    fprintf(stderr, "[%s] %3d%%  ", bar, (int) (share * 100));
}

/* A line that reaches the edge could not be drawn over. */
static void line_draw(const progress_t *self, const char *text, int size, uint64_t done) {
    size_t columns = format_columns(stderr);
    int room = (columns < LINE_BYTES ? (int) columns : LINE_BYTES) - 1;
    int cells = room - size - BAR_BESIDE;
    fputs("\r\033[K", stderr);
    if (self->total > 0 && cells >= BAR_CELLS_LEAST)
        bar_draw(self, done, cells < BAR_CELLS ? cells : BAR_CELLS);
    fprintf(stderr, "%.*s", room, text);
}

/* The seconds since the beginning if it is time for another line, and otherwise 0. */
static double line_due(progress_t *self) {
    if (!self->terminal && !self->lines)
        return 0;
    uint64_t now = clock_now_ms();
    if (now - self->shown_ms < (self->terminal ? TERMINAL_MS : LINES_MS))
        return 0;
    self->shown_ms = now;
    return (double) (now - self->start_ms) / 1000;
}

static void line_show(progress_t *self, const char *text, int size, uint64_t done) {
    if (self->terminal)
        line_draw(self, text, size, done);
    else
        fprintf(stderr, "%s\n", text);
    self->drawn = self->terminal;
    fflush(stderr);
}

void progress_show(progress_t *self, uint64_t keys, uint64_t done) {
    char text[LINE_BYTES];
    double elapsed = line_due(self);
    if (elapsed <= 0)
        return;
    int size = snprintf(text, sizeof text, "%s %" PRIu64 " keys, %.0f/s, %.1f s", self->verb, keys,
                        (double) keys / elapsed, elapsed);
    line_show(self, text, size, done);
}

void progress_bytes_show(progress_t *self, uint64_t bytes, uint64_t done) {
    char text[LINE_BYTES];
    double elapsed = line_due(self);
    if (elapsed <= 0)
        return;
    int size = bytes ? snprintf(text, sizeof text, "%s %" PRIu64 " MiB, %.1f s", self->verb,
                                bytes >> 20, elapsed)
                     : snprintf(text, sizeof text, "%s, %.1f s", self->verb, elapsed);
    line_show(self, text, size, done);
}

void progress_wipe(progress_t *self) {
    if (self->drawn)
        fputs("\r\033[K", stderr);
    self->drawn = false;
}

void progress_end(progress_t *self, uint64_t keys) {
    progress_wipe(self);
    fprintf(stderr, "%s %" PRIu64 " keys in %.1f s\n", self->verb, keys,
            (double) (clock_now_ms() - self->start_ms) / 1000);
}
