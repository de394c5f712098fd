/* locks.c: the command locks, which shows who holds locks and who waits for them. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/base/array.h"
#include "broker/base/slice.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/io/rows.h"

static int locks_run(cli_t *cli);

const command_t commands_locks[] = {
    {"locks",
     "[PREFIX] [--stale]",
     "Shows who holds locks, and who waits",
     "Prints one line for the holder of each lock whose key begins with PREFIX, and\n"
     "then one for each of its first 100 waiters, in their order. The fields are the\n"
     "key, holds or waits, the host, the process id, the seconds since the grant or\n"
     "the request, the user, and the holder's token. An unknown field is -.\n"
     "To end a lock whose holder hangs, use lease revoke TOKEN.\n"
     "\n"
     "  --stale   read from one node's local state, which may be out of date\n",
     0,
     1,
     {{"stale", FLAG_SWITCH}},
     locks_run},
    {0}};

typedef struct listing {
    drax_result_t **pages;
    size_t page_count, page_capacity;
    const drax_field_t **locks; /* borrowed from the pages */
    size_t count, capacity;
} listing_t;

/* ---- reading ---- */

static uint64_t token_of(const drax_field_t *lock) {
    return drax_field_uint(drax_field_find(lock, "token"));
}

static int page_read(listing_t *self, cli_t *cli, const bound_t *start, const bound_t *end,
                     bool *more) {
    if (!ARRAY_RESERVE(self->pages, self->page_capacity, self->page_count + 1))
        return cli_fail(EXIT_SYSTEM, "out of memory");
    drax_result_t *page;
    int error = drax_lock_list(cli->drax, start->bytes, start->size, end->bytes, end->size,
                               cli->options, &page);
    if (error != 0)
        return cli_call_fail(cli, error);
    self->pages[self->page_count++] = page;
    const drax_field_t *locks = drax_field_find(drax_result_map(page), "locks");
    const size_t count = drax_field_count(locks);
    if (!ARRAY_RESERVE(self->locks, self->capacity, self->count + count))
        return cli_fail(EXIT_SYSTEM, "out of memory");
    for (size_t i = 0; i < count; i++)
        self->locks[self->count++] = drax_field_at(locks, i);
    *more = count > 0 && drax_result_more(page);
    if (*more)
        drax_options_from_set(cli->options, token_of(self->locks[self->count - 1]) + 1);
    return EXIT_OK;
}

static slice_t key_of(const drax_field_t *lock) {
    slice_t key;
    key.data = drax_field_bytes(drax_field_find(lock, "key"), &key.size);
    return key;
}

static int locks_compare(const void *left, const void *right) {
    const drax_field_t *const *a = left, *const *b = right;
    int order = slice_compare(key_of(*a), key_of(*b));
    return order ? order : (token_of(*a) > token_of(*b)) - (token_of(*a) < token_of(*b));
}

/* Sorts by key. If a lock changed hands between two pages, only its later entry stays. */
static void listing_sort(listing_t *self) {
    if (self->count == 0)
        return;
    qsort((void *) self->locks, self->count, sizeof(const drax_field_t *), locks_compare);
    size_t kept = 0;
    for (size_t i = 0; i < self->count; i++)
        if (i + 1 == self->count ||
            slice_compare(key_of(self->locks[i]), key_of(self->locks[i + 1])) != 0)
            self->locks[kept++] = self->locks[i];
    self->count = kept;
}

/* ---- printing ---- */

static void party_print(rows_t *rows, const drax_field_t *lock, const drax_field_t *party,
                        bool holds) {
    const drax_field_t *age = drax_field_find(party, "age_ms");
    rows_field(rows, drax_field_find(lock, "key"), "");
    rows_text(rows, holds ? "holds" : "waits");
    rows_field(rows, drax_field_find(party, "host"), "-");
    rows_field(rows, drax_field_find(party, "pid"), "-");
    if (age)
        rows_number(rows, drax_field_uint(age) / 1000);
    else
        rows_text(rows, "-");
    rows_field(rows, drax_field_find(party, "user"), "-");
    rows_field(rows, holds ? drax_field_find(lock, "token") : NULL, "-");
}

static int rows_print(const listing_t *self, const cli_t *cli) {
    static const char *const head[] = {"KEY",     "STATE", "HOST",  "PID",
                                       "SECONDS", "USER",  "TOKEN", NULL};
    uint64_t unlisted = 0;
    rows_t rows;
    rows_begin(&rows, cli, head);
    for (size_t i = 0; i < self->count; i++) {
        const drax_field_t *lock = self->locks[i], *waiters = drax_field_find(lock, "waiters");
        party_print(&rows, lock, drax_field_find(lock, "holder"), true);
        for (size_t at = 0; at < drax_field_count(waiters); at++)
            party_print(&rows, lock, drax_field_at(waiters, at), false);
        unlisted += drax_field_uint(drax_field_find(lock, "waiting")) - drax_field_count(waiters);
    }
    int code = rows_end(&rows, EXIT_OK);
    if (unlisted)
        cli_fail(EXIT_OK, "further waiters that are not listed: %" PRIu64, unlisted);
    return code;
}

static int lines_print(const listing_t *self) {
    int code = EXIT_OK;
    for (size_t i = 0; code == EXIT_OK && i < self->count; i++)
        code = cli_field_print(self->locks[i]);
    return code;
}

static int locks_run(cli_t *cli) {
    bound_t start, end;
    listing_t self = {0};
    int code = EXIT_OK;
    drax_options_stale_set(cli->options, cli->given[0]);
    bool more = pages_prefix_range(cli->argument_count ? cli->arguments[0] : "", &start, &end);
    while (code == EXIT_OK && more)
        code = page_read(&self, cli, &start, &end, &more);
    listing_sort(&self);
    if (code == EXIT_OK)
        code = cli->output == OUTPUT_JSON ? lines_print(&self) : rows_print(&self, cli);
    for (size_t i = 0; i < self.page_count; i++)
        drax_result_destroy(&self.pages[i]);
    free((void *) self.pages);
    free((void *) self.locks);
    return code;
}
