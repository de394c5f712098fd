/* codec_config.c: memberships and single fields (grammar of a membership in codec.h). */
#include <string.h>

#include "broker/error.h"
#include "broker/message/codec_internal.h"

#define CODE_MIN (-64)
#define MEMBER_FIELDS 4u
#define MEMBER_FIELDS_EXTENDED 7u

static bool is_extended(const member_t *member) {
    return member->ticket || member->scheme;
}

/* A backup claims an earlier level than its cluster has, and so loses the later fields. */
static void member_encode(buffer_t *out, const member_t *member, uint64_t level) {
    bool extended = level >= CLUSTER_VERSION_5 && is_extended(member);
    pack_array(out, extended ? MEMBER_FIELDS_EXTENDED : MEMBER_FIELDS);
    pack_uint(out, member->id);
    pack_uint(out, member->role);
    pack_str(out, member->addr);
    pack_str(out, member->raft_addr);
    if (!extended)
        return;
    pack_uint(out, member->ticket);
    pack_uint(out, member->scheme);
    pack_str(out, member->name);
}

static void member_read(unpack_t *in, member_t *member) {
    size_t arity = unpack_array(in, MEMBER_FIELDS_EXTENDED);
    *member = (member_t){.id = codec_id_read(in)};
    uint64_t role = unpack_uint(in, MEMBER_LEARNER);
    member->role = role == MEMBER_VOTER ? MEMBER_VOTER : MEMBER_LEARNER;
    codec_text_read(in, member->addr, sizeof member->addr);
    codec_text_read(in, member->raft_addr, sizeof member->raft_addr);
    if (arity == MEMBER_FIELDS_EXTENDED) {
        member->ticket = (uint32_t) unpack_uint(in, UINT32_MAX);
        member->scheme = (peer_scheme_t) unpack_uint(in, PEER_SCHEME_HTTPS);
        codec_text_read(in, member->name, sizeof member->name);
    }
    if (role < MEMBER_VOTER || (arity != MEMBER_FIELDS && !is_extended(member)))
        unpack_fail(in);
}

int codec_config_encode(buffer_t *out, const config_t *config) {
    if (config->count > LIMIT_MEMBERS || (config->keyed && !config->level))
        return DRAX_EINVAL;
    pack_array(out, config->keyed ? 4 : config->level ? 3 : 2);
    pack_uint(out, config->index);
    pack_array(out, config->count);
    for (size_t i = 0; i < config->count; i++)
        member_encode(out, &config->members[i], config->level);
    if (config->level)
        pack_uint(out, config->level);
    if (config->keyed)
        pack_bool(out, config_etcd_logins(config));
    return out->failed ? DRAX_ENOMEM : 0;
}

int codec_config_decode(config_t *out, slice_t bytes) {
    unpack_t in = unpack_begin(bytes);
    codec_config_read(&in, out);
    return in.code == DRAX_EVERSION ? DRAX_EVERSION : unpack_end(&in);
}

void codec_config_pack(encoder_t *out, const config_t *config) {
    int rc = codec_config_encode(&out->frames->header, config);
    if (rc != 0)
        encoder_fail(out, rc);
}

void codec_config_read(unpack_t *in, config_t *config) {
    config->level = 0;
    size_t arity = unpack_array(in, 4);
    if (arity < 2)
        unpack_fail(in);
    config->index = codec_index_read(in);
    config->count = unpack_array(in, LIMIT_MEMBERS);
    uint64_t before = 0;
    bool extended = false;
    for (size_t i = 0; i < config->count; i++) {
        member_t *member = &config->members[i];
        member_read(in, member);
        extended = extended || is_extended(member);
        if (member->id <= before)
            unpack_fail(in);
        before = member->id;
    }
    if (arity >= 3)
        config->level = unpack_uint(in, UINT32_MAX);
    config->keyed = arity == 4;
    config->etcd_open = config->keyed && !unpack_bool(in);
    if ((arity >= 3 && !config->level) || (config->etcd_open && config->level < CLUSTER_VERSION_4))
        unpack_fail(in); /* one form for each */
    if (extended && config->level < CLUSTER_VERSION_5)
        unpack_fail(in);
    if (in->code == 0 && config->level > LEVEL_LAST)
        in->code = DRAX_EVERSION;
    if (in->code != 0)
        config_assign(config, &config_none);
}

void codec_told_read(decoder_t *in, message_t *message) {
    config_t config;
    codec_config_read(&in->in, &config);
    if (message_config_set(message, &config) != 0)
        decoder_memory_fail(in);
}

uint64_t codec_index_read(unpack_t *in) {
    return unpack_uint(in, CODEC_INDEX_MAX);
}

uint64_t codec_id_read(unpack_t *in) {
    return unpack_uint(in, CODEC_ID_MAX);
}

int codec_code_read(unpack_t *in) {
    return (int) unpack_int(in, CODE_MIN, 0);
}

void codec_text_read(unpack_t *in, char *out, size_t capacity) {
    slice_t text = unpack_str(in);
    memset(out, 0, capacity);
    if (text.size == 0)
        return;
    if (text.size >= capacity || memchr(text.data, 0, text.size)) {
        unpack_fail(in);
        return;
    }
    memcpy(out, text.data, text.size);
}
