/* etcd_config.c: see etcd_config.h. Messages quote no value, because it may be a secret. */
#include "actors/draxd/etcd_config.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "broker/error.h"

/* The messages repeat these limits. */
#define FILE_BYTES ((size_t) 256 << 10)
#define VALUE_BYTES ((size_t) 16 << 10)
#define DEPTH_MAX 8u
#define ALIASES_MAX 16u

typedef struct reader {
    etcd_config_t *out;
    yaml_document_t document;
    const char *problem; /* static storage */
    size_t line;         /* of the problem; 0: it has none */
} reader_t;

static bool fail(reader_t *self, const yaml_mark_t *at, const char *problem) {
    self->problem = problem;
    self->line = at ? at->line + 1 : 0;
    return false;
}

/* ---- values ---- */

static const yaml_node_t *node_at(reader_t *self, int index) {
    return yaml_document_get_node(&self->document, index);
}

static bool is_among(const char *words, const char *text) {
    char word[sizeof "|false|"];
    return snprintf(word, sizeof word, "|%s|", text) < (int) sizeof word && strstr(words, word);
}

static bool is_unquoted(const yaml_node_t *node) {
    return node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

/* NULL if the node is no scalar, or has a NUL character. */
static const char *text_of(const yaml_node_t *node) {
    if (node->type != YAML_SCALAR_NODE)
        return NULL;
    const char *text = (const char *) node->data.scalar.value;
    return strlen(text) == node->data.scalar.length ? text : NULL;
}

static bool is_null(const yaml_node_t *node) {
    return is_unquoted(node) && is_among("||~|null|Null|NULL|", text_of(node));
}

/* Returns a scalar as its flag takes it. etcd reads YAML 1.1, in which yes and no are booleans. */
static const char *scalar_convert(const yaml_node_t *node) {
    const char *text = text_of(node);
    if (!is_unquoted(node))
        return text;
    if (is_among("|y|Y|yes|Yes|YES|on|On|ON|", text))
        return "true";
    if (is_among("|n|N|no|No|NO|off|Off|OFF|", text))
        return "false";
    return text;
}

/* Returns the items with commas between them, or NULL if they are not a short list of scalars. */
static const char *list_join(reader_t *self, const yaml_node_t *node, char room[VALUE_BYTES]) {
    size_t used = 0;
    room[0] = '\0';
    for (const int *at = node->data.sequence.items.start; at < node->data.sequence.items.top;
         at++) {
        const char *text = text_of(node_at(self, *at));
        if (!text || used + strlen(text) + sizeof "," > VALUE_BYTES)
            return NULL;
        used += (size_t) sprintf(room + used, "%s%s", used ? "," : "", text);
    }
    return room;
}

static bool entry_add(reader_t *self, const char *section, const char *key,
                      const yaml_node_t *node) {
    char room[VALUE_BYTES];
    const char *value =
        node->type == YAML_SEQUENCE_NODE ? list_join(self, node, room) : scalar_convert(node);
    if (self->out->count == ETCD_CONFIG_KEYS_MAX)
        return fail(self, &node->start_mark, "it has more than 512 keys");
    etcd_config_entry_t *entry = &self->out->entries[self->out->count++];
    *entry = (etcd_config_entry_t){strdup(section), strdup(key), value ? strdup(value) : NULL};
    return (entry->section && entry->key && (entry->value || !value)) ||
           fail(self, NULL, strerror(ENOMEM));
}

/* ---- mappings ---- */

typedef struct pairs {
    struct {
        const char *key;
        const yaml_node_t *value;
    } items[ETCD_CONFIG_KEYS_MAX];
    size_t count;
} pairs_t;

static bool pair_set(reader_t *self, pairs_t *pairs, const char *key, const yaml_node_t *value) {
    size_t at = 0;
    while (at < pairs->count && strcasecmp(pairs->items[at].key, key) != 0)
        at++;
    if (at == ETCD_CONFIG_KEYS_MAX)
        return fail(self, &value->start_mark, "it has more than 512 keys");
    if (at == pairs->count)
        pairs->count++;
    else if (strcmp(pairs->items[at].key, key) != 0) /* etcd would choose by the alphabet */
        return fail(self, &value->start_mark, "two keys differ only in their case");
    pairs->items[at].key = key;
    pairs->items[at].value = value;
    return true;
}

/* The key << merges another mapping into this one. */
static bool pairs_collect(reader_t *self, pairs_t *out, const yaml_node_t *node, unsigned depth) {
    if (node->type != YAML_MAPPING_NODE)
        return fail(self, &node->start_mark, "expected lines of the form key: value");
    if (depth == DEPTH_MAX)
        return fail(self, &node->start_mark, "it is nested more than 8 levels deep");
    const yaml_node_pair_t *end = node->data.mapping.pairs.top;
    for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start; pair < end; pair++) {
        const yaml_node_t *key = node_at(self, pair->key), *value = node_at(self, pair->value);
        const char *name = text_of(key);
        if (!name || !name[0])
            return fail(self, &key->start_mark, "expected a name as the key");
        bool merges = is_unquoted(key) && strcmp(name, "<<") == 0;
        if (!(merges ? pairs_collect(self, out, value, depth + 1)
                     : pair_set(self, out, name, value)))
            return false;
    }
    return true;
}

/* `section` is "" at the top. etcd has no section inside another. */
static bool section_read(reader_t *self, const char *section, const yaml_node_t *node) {
    pairs_t pairs = {.count = 0};
    bool read = pairs_collect(self, &pairs, node, 0);
    for (size_t i = 0; read && i < pairs.count; i++) {
        const yaml_node_t *value = pairs.items[i].value;
        if (value->type == YAML_MAPPING_NODE && !section[0])
            read = section_read(self, pairs.items[i].key, value);
        else if (!is_null(value))
            read = entry_add(self, section, pairs.items[i].key, value);
    }
    return read;
}

/* ---- the file ---- */

static bool parser_fail(reader_t *self, const yaml_parser_t *parser) {
    return fail(self, parser->error == YAML_READER_ERROR ? NULL : &parser->problem_mark,
                parser->problem ? parser->problem : strerror(ENOMEM));
}

/* libyaml has no limits of its own, and its older releases load a document by recursion. */
static bool limits_check(reader_t *self, yaml_parser_t *parser) {
    unsigned depth = 0, aliases = 0;
    for (yaml_event_t event; yaml_parser_parse(parser, &event);) {
        const yaml_event_type_t type = event.type;
        const yaml_mark_t at = event.start_mark;
        yaml_event_delete(&event);
        if (type == YAML_DOCUMENT_END_EVENT || type == YAML_STREAM_END_EVENT)
            return true;
        if (type == YAML_MAPPING_START_EVENT || type == YAML_SEQUENCE_START_EVENT)
            depth++;
        if (type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT)
            depth--;
        if (depth > DEPTH_MAX)
            return fail(self, &at, "it is nested more than 8 levels deep");
        if (type == YAML_ALIAS_EVENT && ++aliases > ALIASES_MAX)
            return fail(self, &at, "it has more than 16 aliases");
    }
    return parser_fail(self, parser);
}

/* As in etcd, only the first document counts. */
static bool document_read(reader_t *self, yaml_parser_t *parser) {
    if (!yaml_parser_load(parser, &self->document))
        return parser_fail(self, parser);
    const yaml_node_t *root = yaml_document_get_root_node(&self->document);
    bool read = !root || is_null(root) || section_read(self, "", root);
    yaml_document_delete(&self->document);
    return read;
}

static bool pass_run(reader_t *self, slice_t text, bool (*pass)(reader_t *, yaml_parser_t *)) {
    yaml_parser_t parser;
    if (!yaml_parser_initialize(&parser))
        return fail(self, NULL, strerror(ENOMEM));
    yaml_parser_set_input_string(&parser, text.data, text.size);
    bool passed = pass(self, &parser);
    yaml_parser_delete(&parser);
    return passed;
}

static bool stream_read(reader_t *self, FILE *file) {
    uint8_t bytes[FILE_BYTES + 1];
    const slice_t text = {bytes, fread(bytes, 1, sizeof bytes, file)};
    if (ferror(file))
        return fail(self, NULL, strerror(errno));
    if (text.size > FILE_BYTES)
        return fail(self, NULL, "it is larger than 256 KiB");
    return pass_run(self, text, limits_check) && pass_run(self, text, document_read);
}

int etcd_config_read(etcd_config_t *out, const char *path, char *detail, size_t detail_size) {
    reader_t self = {.out = out};
    out->count = 0;
    FILE *file = fopen(path, "re");
    bool read = file ? stream_read(&self, file) : fail(&self, NULL, strerror(errno));
    if (file)
        (void) fclose(file);
    if (read)
        return 0;
    char shown[LIMIT_ADDR_BYTES], line[32] = "";
    if (self.line)
        snprintf(line, sizeof line, ", line %zu", self.line);
    snprintf(detail, detail_size, "cannot read %s (--config-file)%s: %s",
             log_escape(shown, sizeof shown, path, strlen(path)), line, self.problem);
    return DRAX_ECONFIG;
}

void etcd_config_free(etcd_config_t *self) {
    for (size_t i = 0; i < self->count; i++) {
        free(self->entries[i].section);
        free(self->entries[i].key);
        free(self->entries[i].value);
    }
    self->count = 0;
}
