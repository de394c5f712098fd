/* import_input.c: see import_input.h. */
#include "cli/drax-cli/commands/import/import_input.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/etcd_signature.h"
#include "drax_node.h"

typedef enum { KIND_ANY, KIND_JSON, KIND_RECORDS, KIND_NESTED, KIND_ENV, KIND_DIRECTORY } kind_t;

static const struct format {
    const char *name;
    kind_t kind;
    records_format_t records;
} formats[] = {
    {"auto", KIND_ANY, RECORDS_ANY},      {"drax", KIND_RECORDS, RECORDS_DRAX},
    {"etcd", KIND_RECORDS, RECORDS_ETCD}, {"consul", KIND_RECORDS, RECORDS_CONSUL},
    {"nested", KIND_NESTED, RECORDS_ANY}, {"env", KIND_ENV, RECORDS_ANY},
    {"dotenv", KIND_ENV, RECORDS_ANY},    {"directory", KIND_DIRECTORY, RECORDS_ANY},
    {"dir", KIND_DIRECTORY, RECORDS_ANY}, {"json", KIND_JSON, RECORDS_ANY},
};

/* ---- opening ---- */

static const struct format *format_find(const char *name) {
    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (strcasecmp(formats[i].name, name) == 0)
            return &formats[i];
    return NULL;
}

/* `guessed` names the format, unless the user has chosen it. */
static int list_finish(import_input_t *self, bool read, const char *guessed) {
    if (!read || !keylist_finish(&self->list))
        return cli_fail(input_fault_exit(self->list.fault), "%s", self->list.problem);
    return guessed ? cli_fail(EXIT_OK, "the input is read as %s", guessed) : EXIT_OK;
}

static int text_open(import_input_t *self, kind_t kind) {
    records_t *records = &self->records;
    int first = kind == KIND_ANY ? records_peek(records) : EOF;
    if (kind == KIND_ENV || isalnum(first) || first == '_')
        return list_finish(self,
                           keylist_dotenv_read(&self->list, records->file, records->newlines + 1),
                           kind == KIND_ENV ? NULL : "a .env file");
    const char *nested = kind == KIND_RECORDS ? NULL : records_nested(records, kind == KIND_NESTED);
    if (!nested)
        return EXIT_OK;
    return list_finish(self, keylist_nested_read(&self->list, nested),
                       kind == KIND_NESTED ? NULL : "nested JSON");
}

/* False for a pipe, because its first bytes cannot be read twice. */
static bool is_etcd_snapshot(int fd) {
    uint8_t head[ETCD_SIGNATURE_BYTES];
    return pread(fd, head, sizeof head, 0) == sizeof head && etcd_signature_matches(head);
}

int import_input_open(import_input_t *self, const cli_t *cli, const char *format,
                      const char *into) {
    const struct format *chosen = format_find(format ? format : "auto");
    const char *path = cli->argument_count ? cli->arguments[0] : "-";
    struct stat status;
    *self = (import_input_t){.input.fd = -1, .into = into && strcmp(into, "/") != 0 ? into : ""};
    if (!chosen)
        return cli_fail(EXIT_USAGE,
                        "--format must be drax, etcd, consul, nested, env or directory, not '%s'",
                        format);
    bool directory = strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
    if (directory && (chosen->kind == KIND_ANY || chosen->kind == KIND_DIRECTORY))
        return list_finish(self, keylist_directory_read(&self->list, path), NULL);
    if (directory || chosen->kind == KIND_DIRECTORY)
        return cli_fail(EXIT_USAGE, "--format %s does not fit, because %s is %s directory", format,
                        path, directory ? "a" : "not a");
    int code = input_open(&self->input, cli);
    if (code != EXIT_OK) {
        self->input.fd = -1;
        return code;
    }
    if ((chosen->kind == KIND_ANY || chosen->records == RECORDS_ETCD) &&
        is_etcd_snapshot(self->input.fd)) {
        self->snapshot = path;
        self->input.bytes = 0; /* the keys do not come in the order of the file */
        return EXIT_OK;
    }
    self->records = (records_t){.file = self->input.text, .format = chosen->records};
    return text_open(self, chosen->kind);
}

void import_input_close(import_input_t *self) {
    records_end(&self->records);
    keylist_end(&self->list);
    input_close(&self->input);
}

/* ---- reading ---- */

/* Returns a copy of the key with the directory before it, or NULL. Updates `*size`. */
static void *key_make(const char *directory, const char *key, size_t *size) {
    size_t length = strlen(directory);
    char *made = malloc(length + *size + 2);
    if (!made)
        return NULL;
    char *end = stpcpy(made, directory);
    if (length && end[-1] == '/')
        end--;
    if (length && (!*size || key[0] != '/'))
        *end++ = '/';
    memcpy(end, key, *size);
    *size += (size_t) (end - made);
    return made;
}

static bool pair_next(import_input_t *self, imported_t *out) {
    void *read_key = NULL;
    if (self->next < self->list.count) {
        *out = self->list.items[self->next];
        self->list.items[self->next].value = NULL; /* the key stays, for import_input_place */
        out->position = ++self->next;
    } else if (self->list.count || !records_next(&self->records, out)) {
        return false;
    } else if (!self->into[0]) {
        return true;
    } else {
        read_key = out->key;
    }
    out->key = key_make(self->into, out->key, &out->key_size);
    free(read_key);
    if (out->key)
        return true;
    free(out->value);
    self->records.line = out->position;
    return records_no_memory(&self->records);
}

typedef struct visitor {
    import_input_t *input;
    import_input_fn *each;
    void *hint;
} visitor_t;

static bool saved_pass(void *hint, const drax_node_pair_t *saved) {
    const visitor_t *visitor = hint;
    import_input_t *self = visitor->input;
    imported_t pair = {.key_size = saved->key_size,
                       .value = (void *) saved->value,
                       .value_size = saved->value_size,
                       .ttl_ms = saved->ttl_ms,
                       .position = ++self->records.line};
    pair.key = key_make(self->into, saved->key, &pair.key_size);
    return pair.key ? visitor->each(visitor->hint, &pair) : records_no_memory(&self->records);
}

int import_input_each(import_input_t *self, import_input_fn *each, void *hint) {
    char detail[DRAX_NODE_DETAIL_BYTES];
    drax_node_snapshot_t info;
    if (self->snapshot)
        return drax_node_snapshot_read(self->snapshot, &info, saved_pass,
                                       &(visitor_t){self, each, hint}, detail, sizeof detail) == 0
                   ? EXIT_OK
                   : cli_fail(EXIT_IO, "%s", detail);
    bool wanted = true;
    for (imported_t pair; wanted && pair_next(self, &pair);) {
        wanted = each(hint, &pair);
        free(pair.value);
    }
    return EXIT_OK;
}

void import_input_place(const import_input_t *self, uint64_t position, char *out, size_t size) {
    if (position >= 1 && position <= self->list.count)
        snprintf(out, size, "key %s", (const char *) self->list.items[position - 1].key);
    else
        snprintf(out, size, "%s %" PRIu64, self->snapshot ? "key number" : "line", position);
}

/* ---- warnings ---- */

static void records_warn(const records_t *records) {
    if (records->leased)
        cli_fail(EXIT_OK,
                 "warning: %" PRIu64 " of them had a lease in etcd, but will not expire in Drax",
                 records->leased);
    if (records->flagged)
        cli_fail(EXIT_OK,
                 "warning: %" PRIu64 " of them had flags in Consul, which were not imported",
                 records->flagged);
    if (records_ambiguous(records))
        cli_fail(EXIT_OK,
                 "warning: %" PRIu64 " values look like base64, but are taken as text. To decode "
                 "them, use --format consul (or etcd, if the keys are base64 too). If they are "
                 "text, --format drax silences this warning",
                 records->encoded);
    if (records->etcd && records->valueless == records->etcd)
        cli_fail(EXIT_OK, "warning: no key in the dump has a value; was it made with --keys-only?");
    if (records->ignored[0])
        cli_fail(EXIT_OK,
                 "warning: the file is taken for a dump, so its field \"%s\" is ignored; to import "
                 "every field, use --format nested",
                 records->ignored);
}

int import_input_report(const import_input_t *self) {
    if (self->snapshot)
        cli_fail(EXIT_OK, "warning: this imports only keys and values, and leases become TTLs; to "
                          "keep etcd's revisions, leases, users, roles and authentication, use "
                          "snapshot restore");
    records_warn(&self->records);
    for (notice_t notice = 0; notice < NOTICE_COUNT; notice++) {
        size_t count = self->list.notices[notice].count;
        char more[40] = "";
        if (count > 1)
            snprintf(more, sizeof more, " and %zu more", count - 1);
        if (count)
            cli_fail(EXIT_OK, "warning: %s%s: %s", self->list.notices[notice].first, more,
                     keylist_notice_text(notice));
    }
    uint64_t lacking = self->records.missing + self->records.left;
    if (!lacking)
        return EXIT_OK;
    return cli_fail(EXIT_USAGE,
                    "the dump is partial, and lacks at least %" PRIu64
                    " keys; make it again without --limit or --count-only",
                    lacking);
}
