#include "tests/support/message_random.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "broker/message/layout.h"

#define INDEX_BITS 62u

uint64_t random_next(uint64_t *seed) {
    uint64_t z = *seed += 0x9e3779b97f4a7c15u; /* splitmix64 */
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t random_number(uint64_t *seed, unsigned bits) {
    unsigned width = (unsigned) (random_next(seed) % (bits + 1));
    return width == 0 ? 0 : random_next(seed) >> (64 - width);
}

static uint64_t any(uint64_t *seed) {
    return random_number(seed, 64);
}

static uint64_t index_any(uint64_t *seed) {
    return random_number(seed, INDEX_BITS);
}

static uint64_t id_any(uint64_t *seed) {
    return random_number(seed, 32);
}

static bool flag(uint64_t *seed) {
    return random_next(seed) % 2 == 0;
}

static int code_any(uint64_t *seed) {
    return -(int) (random_next(seed) % 19);
}

payload_t *random_payload(uint64_t *seed, size_t min, size_t max) {
    size_t size = min + (size_t) (random_next(seed) % (max - min + 1));
    if (size == 0)
        return NULL;
    payload_t *payload = payload_new(size);
    assert(payload);
    for (size_t i = 0; i < size; i++)
        payload_bytes(payload)[i] = (uint8_t) random_next(seed);
    return payload;
}

static void text_random(char *out, size_t capacity, uint64_t *seed) {
    size_t size = (size_t) (random_next(seed) % capacity);
    memset(out, 0, capacity);
    for (size_t i = 0; i < size; i++)
        out[i] = (char) ('!' + random_next(seed) % 90);
}

void config_random(config_t *out, uint64_t *seed) {
    memset(out, 0, sizeof *out);
    out->index = index_any(seed);
    out->level = random_next(seed) % (LEVEL_LAST + 1);
    out->count = (size_t) (random_next(seed) % (LIMIT_MEMBERS + 1));
    uint64_t id = 0;
    for (size_t i = 0; i < out->count; i++) {
        member_t *member = &out->members[i];
        id += 1 + random_number(seed, 27);
        member->id = id;
        member->role = flag(seed) ? MEMBER_VOTER : MEMBER_LEARNER;
        text_random(member->addr, LIMIT_ADDR_BYTES, seed);
        text_random(member->raft_addr, LIMIT_ADDR_BYTES, seed);
        if (out->level < CLUSTER_VERSION_5)
            continue;
        member->ticket = flag(seed) ? (uint32_t) random_next(seed) : 0;
        member->scheme = (peer_scheme_t) (random_next(seed) % (PEER_SCHEME_HTTPS + 1));
        if (member->scheme)
            text_random(member->name, sizeof member->name, seed);
    }
}

static void told_random(message_t *out, uint64_t *seed) {
    config_t config;
    config_random(&config, seed);
    int rc = message_config_set(out, &config);
    assert(rc == 0);
    (void) rc;
}

static void entries_random(entries_t *out, uint64_t first, uint64_t *seed) {
    size_t count = (size_t) (random_next(seed) % 6);
    uint64_t term = random_number(seed, 20);
    for (size_t i = 0; i < count; i++) {
        config_t config;
        entry_t entry = {.index = first + i, .term = term, .time_ms = index_any(seed)};
        entry.kind = (entry_kind_t) (random_next(seed) % 3);
        if (entry.kind == ENTRY_BLOCK)
            entry.payload = random_payload(seed, 1, 300);
        if (entry.kind == ENTRY_CONFIG) {
            do
                config_random(&config, seed);
            while (config.count == 0);
            entry.config = &config;
        }
        int rc = entries_push(out, &entry);
        assert(rc == 0);
        (void) rc;
        payload_unref(&entry.payload);
        term += random_next(seed) % 2;
    }
}

static term_run_t *runs_random(size_t *count, uint64_t *seed) {
    *count = (size_t) (random_next(seed) % 5);
    term_run_t *runs = *count ? calloc(*count, sizeof *runs) : NULL;
    for (size_t i = 0; i < *count; i++)
        runs[i] = (term_run_t){index_any(seed), index_any(seed)};
    return runs;
}

static config_t *configs_random(size_t *count, uint64_t *seed) {
    *count = (size_t) (random_next(seed) % 4);
    config_t *configs = *count ? calloc(*count, sizeof *configs) : NULL;
    for (size_t i = 0; i < *count; i++)
        config_random(&configs[i], seed);
    return configs;
}

static void field_random(message_t *out, const message_field_t *field, uint64_t *seed) {
    void *value = message_at(out, field->offset);
    uint64_t first = message_first_index(out, field);
    switch (field->encoding) {
    case ENCODE_NIL:
        break;
    case ENCODE_U64:
        *(uint64_t *) value = any(seed) % field->max + (field->optional ? 1 : 0);
        break;
    case ENCODE_ENUM:
        *(unsigned *) value =
            (unsigned) (field->min + random_next(seed) % (field->max - field->min + 1));
        break;
    case ENCODE_BOOL:
        *(bool *) value = flag(seed);
        break;
    case ENCODE_CODE:
        *(int *) value = code_any(seed);
        break;
    case ENCODE_TEXT:
        text_random(value, field->max, seed);
        break;
    case ENCODE_MEMBERSHIP:
        told_random(out, seed);
        break;
    case ENCODE_WAITS:
        for (size_t i = 0; i < message_config(out)->count; i++)
            ((learner_wait_t *) value)[i] =
                (learner_wait_t) (random_next(seed) % (LEARNER_WAITS_LOG + 1));
        break;
    case ENCODE_PAYLOAD:
        if (!field->may_be_empty || flag(seed))
            *(payload_t **) value = random_payload(seed, 1, 200);
        break;
    case ENCODE_ENTRIES:
        entries_random(value, first ? first : 1 + random_number(seed, 40), seed);
        break;
    case ENCODE_TERM_RUNS:
        *(term_run_t **) value = runs_random(message_at(out, field->count_offset), seed);
        break;
    case ENCODE_CONFIGS:
        *(config_t **) value = configs_random(message_at(out, field->count_offset), seed);
        break;
    }
}

/* Such a field is sent only between nodes, where it takes the place of `to_boot`. */
static void header_field_random(message_t *out, const message_field_t *field, uint64_t *seed) {
    if (out->actor != ACTOR_NONE)
        return;
    out->to_boot = 0;
    field_random(out, field, seed);
    if (field->encoding == ENCODE_U64) {
        uint64_t *value = message_at(out, field->offset);
        *value &= field->header_bits >> message_header_shift(field);
    }
}

static void body_random(message_t *out, uint64_t *seed) {
    const message_layout_t *layout = message_layout(out->kind);
    for (size_t i = 0; layout && i < layout->count;) {
        if (layout->fields[i].optional && flag(seed))
            i += layout->fields[i].optional;
        else if (layout->fields[i].header_bits)
            header_field_random(out, &layout->fields[i++], seed);
        else
            field_random(out, &layout->fields[i++], seed);
    }
}

bool message_kind_exists(message_kind_t kind) {
    return kind != MESSAGE_NONE && strcmp(message_kind_name(kind), "UNKNOWN") != 0;
}

void message_random(message_t *out, message_kind_t kind, uint64_t *seed) {
    memset(out, 0, sizeof *out);
    out->kind = kind;
    out->actor = (actor_t) (random_next(seed) % ACTOR_END);
    out->from_boot = any(seed);
    out->to_boot = any(seed);
    out->cluster = any(seed);
    out->from = id_any(seed);
    out->to = id_any(seed);
    out->term = index_any(seed);
    body_random(out, seed);
}

static bool payload_equal(const payload_t *a, const payload_t *b) {
    return payload_size(a) == payload_size(b) &&
           (payload_size(a) == 0 || memcmp(payload_data(a), payload_data(b), payload_size(a)) == 0);
}

bool config_equal(const config_t *a, const config_t *b) {
    if (!a || !b)
        return a == b;
    if (a->index != b->index || a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++) {
        const member_t *x = &a->members[i], *y = &b->members[i];
        if (x->id != y->id || x->role != y->role || strcmp(x->addr, y->addr) != 0 ||
            strcmp(x->raft_addr, y->raft_addr) != 0 || x->ticket != y->ticket ||
            x->scheme != y->scheme || strcmp(x->name, y->name) != 0)
            return false;
    }
    return true;
}

static bool entries_equal(const entries_t *a, const entries_t *b) {
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++) {
        const entry_t *x = &a->items[i], *y = &b->items[i];
        if (x->index != y->index || x->term != y->term || x->time_ms != y->time_ms ||
            x->kind != y->kind || !payload_equal(x->payload, y->payload) ||
            !config_equal(x->config, y->config))
            return false;
    }
    return true;
}

static bool lists_equal(const message_t *a, const message_t *b, const message_field_t *field) {
    void *x = message_at(a, field->offset), *y = message_at(b, field->offset);
    size_t count = *(size_t *) message_at(a, field->count_offset);
    bool equal = count == *(size_t *) message_at(b, field->count_offset);
    for (size_t i = 0; equal && i < count; i++) {
        if (field->encoding == ENCODE_CONFIGS)
            equal = config_equal(*(config_t **) x + i, *(config_t **) y + i);
        else
            equal = memcmp(*(term_run_t **) x + i, *(term_run_t **) y + i, sizeof(term_run_t)) == 0;
    }
    return equal;
}

/* Compares what `a` and `b` own, and gives both copies the same pointers, so that their bytes can
 * then be compared. */
static bool owned_equal(message_t *a, message_t *b) {
    const message_layout_t *layout = message_layout(a->kind);
    bool equal = true;
    a->config = b->config;
    for (size_t i = 0; equal && layout && i < layout->count; i++) {
        const message_field_t *field = &layout->fields[i];
        void *x = message_at(a, field->offset), *y = message_at(b, field->offset);
        if (field->encoding == ENCODE_ENTRIES) {
            equal = entries_equal(x, y);
            memcpy(x, y, sizeof(entries_t));
        } else if (field->encoding == ENCODE_PAYLOAD) {
            equal = payload_equal(*(payload_t **) x, *(payload_t **) y);
            memcpy(x, y, sizeof(void *));
        } else if (field->encoding == ENCODE_TERM_RUNS || field->encoding == ENCODE_CONFIGS) {
            equal = lists_equal(a, b, field);
            memcpy(x, y, sizeof(void *));
        }
    }
    return equal;
}

bool message_equal(const message_t *a, const message_t *b) {
    if (a->kind != b->kind)
        return false;
    /* Byte by byte, padding included: both began as zeroes and only fields were assigned. */
    message_t *x = malloc(sizeof *x), *y = malloc(sizeof *y);
    assert(x && y);
    memcpy(x, a, sizeof *x);
    memcpy(y, b, sizeof *y);
    bool equal = config_equal(a->config, b->config) && owned_equal(x, y) && memcmp(x, y, sizeof *x) == 0;
    free(x);
    free(y);
    return equal;
}
