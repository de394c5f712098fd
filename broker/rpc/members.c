#include "broker/rpc/members.h"

#include <stdio.h>
#include <string.h>

#include "broker/address.h"
#include "broker/error.h"
#include "broker/pack/unpack.h"

map_t rpc_member(buffer_t *out, const member_t *member) {
    map_t map = map_begin(out);
    map_uint(&map, "id", member->id);
    map_str(&map, "addr", member->addr);
    map_str(&map, "raft_addr", member->raft_addr);
    map_str(&map, "role", member->role == MEMBER_VOTER ? "voter" : "learner");
    if (member->scheme) {
        char url[sizeof "https://" + LIMIT_ADDR_BYTES];
        snprintf(url, sizeof url, "%s%s", peer_scheme_text(member->scheme), member->addr);
        map_str(&map, "name", member->name);
        map_str(&map, "peer_url", url);
    }
    return map;
}

void rpc_members(buffer_t *out, const config_t *config, const message_raft_status_t *leader) {
    pack_array(out, config->count);
    for (size_t i = 0; i < config->count; i++) {
        map_t map = rpc_member(out, &config->members[i]);
        if (leader && leader->waits[i] != LEARNER_WAITS_NOTHING)
            map_str(&map, "waits_for", learner_wait_name(leader->waits[i]));
        if (leader && (leader->spares >> i & 1))
            map_bool(&map, "spare", true);
    }
}

static map_t member_add_begin(buffer_t *out, uint32_t msgid, const char *addr,
                              const char *raft_addr) {
    rpc_request_begin(out, msgid, METHOD_MEMBER_ADD, 3);
    pack_str(out, addr);
    pack_str(out, raft_addr);
    return map_begin(out);
}

void rpc_member_add(buffer_t *out, uint32_t msgid, uint64_t id, const char *addr,
                    const char *raft_addr, uint32_t ticket) {
    map_t options = member_add_begin(out, msgid, addr, raft_addr);
    map_uint(&options, "id", id);
    if (ticket)
        map_uint(&options, "ticket", ticket);
}

void rpc_member_introduce(buffer_t *out, uint32_t msgid, const char *addr, const char *raft_addr) {
    map_t options = member_add_begin(out, msgid, addr, raft_addr);
    map_bool(&options, "introduce", true);
}

/* ---- the responses ---- */

static bool slice_is(slice_t slice, const char *text) {
    return slice.size == strlen(text) && memcmp(slice.data, text, slice.size) == 0;
}

/* Takes one whole value off the front. */
static slice_t value_take(unpack_t *in) {
    size_t used = 0;
    if (in->code == 0 && pack_scan(in->rest, LIMIT_NESTING, LIMIT_ELEMENTS, &used) != 0)
        unpack_fail(in);
    slice_t value = {in->rest.data, in->code ? 0 : used};
    if (in->code == 0) {
        in->rest.data += used;
        in->rest.size -= used;
    }
    return value;
}

static size_t map_take(unpack_t *in) {
    item_t item;
    if (in->code == 0 && (unpack_item(&in->rest, &item) != 0 || item.type != ITEM_MAP))
        unpack_fail(in);
    return in->code ? 0 : item.count;
}

static void address_take(unpack_t *in, char out[LIMIT_ADDR_BYTES]) {
    slice_t text = unpack_str(in);
    if (in->code || text.size >= LIMIT_ADDR_BYTES) {
        unpack_fail(in);
        return;
    }
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
    if (strlen(out) != text.size || !address_valid(out))
        unpack_fail(in);
}

/* Returns whether the member has yet to catch up. */
static bool member_take(unpack_t *in, member_t *out) {
    bool waits = false;
    memset(out, 0, sizeof *out);
    for (size_t fields = map_take(in); fields && in->code == 0; fields--) {
        slice_t name = unpack_str(in);
        waits = waits || slice_is(name, "waits_for");
        if (slice_is(name, "id"))
            out->id = unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "addr"))
            address_take(in, out->addr);
        else if (slice_is(name, "raft_addr"))
            address_take(in, out->raft_addr);
        else if (slice_is(name, "role"))
            out->role = slice_is(unpack_str(in), "voter") ? MEMBER_VOTER : MEMBER_LEARNER;
        else
            (void) value_take(in);
    }
    if (!out->id || !out->role || !out->addr[0] || !out->raft_addr[0])
        unpack_fail(in);
    return waits;
}

static void members_take(unpack_t *in, rpc_node_t *node) {
    config_t *out = &node->members;
    out->count = unpack_array(in, LIMIT_MEMBERS);
    for (size_t i = 0; i < out->count; i++) {
        node->copying += member_take(in, &out->members[i]);
        if (i > 0 && out->members[i].id <= out->members[i - 1].id)
            unpack_fail(in);
    }
}

static void peers_take(unpack_t *in, rpc_node_t *out) {
    slice_t text = unpack_str(in);
    if (in->code || text.size >= sizeof out->peers) {
        unpack_fail(in);
        return;
    }
    memcpy(out->peers, text.data, text.size);
    out->peers[text.size] = '\0';
}

/* The fields of both results, in any order. Returns that of `client_of`, which may be empty. */
static slice_t result_take(unpack_t *in, rpc_node_t *out) {
    slice_t client_of = {};
    for (size_t fields = map_take(in); fields && in->code == 0; fields--) {
        slice_t name = unpack_str(in);
        if (slice_is(name, "cluster"))
            out->cluster = unpack_uint(in, LIMIT_INTEGER);
        else if (slice_is(name, "node"))
            out->node = unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "addr"))
            address_take(in, out->addr);
        else if (slice_is(name, "raft_addr"))
            address_take(in, out->raft_addr);
        else if (slice_is(name, "id"))
            out->added = unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "commit"))
            out->commit = unpack_uint(in, LIMIT_INTEGER);
        else if (slice_is(name, "awaits"))
            out->awaits = unpack_nil(in) ? 0 : unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "leader"))
            out->leader = unpack_nil(in) ? 0 : unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "members"))
            members_take(in, out);
        else if (slice_is(name, "members_index"))
            out->members.index = unpack_uint(in, LIMIT_INTEGER);
        else if (slice_is(name, "level"))
            out->members.level = unpack_uint(in, UINT32_MAX);
        else if (slice_is(name, "peers"))
            peers_take(in, out);
        else if (slice_is(name, "as_etcd"))
            out->as_etcd = unpack_bool(in);
        else if (slice_is(name, "restored_alone"))
            out->restored_alone = unpack_bool(in);
        else if (slice_is(name, "standing"))
            out->standing = standing_parse(unpack_str(in));
        else if (slice_is(name, "client_of"))
            client_of = value_take(in);
        else
            (void) value_take(in);
    }
    return client_of;
}

int rpc_node_read(rpc_node_t *out, rpc_response_t *response, slice_t payload, uint32_t msgid) {
    size_t used;
    memset(out, 0, sizeof *out);
    *response = (rpc_response_t){0};
    if (pack_scan(payload, LIMIT_NESTING, LIMIT_ELEMENTS, &used) != 0 || used != payload.size)
        return DRAX_EPROTO;
    if (!rpc_response_read(response, payload) || response->msgid != msgid)
        return DRAX_EAGAIN;
    if (response->code)
        return DRAX_EINVAL;
    unpack_t in = unpack_begin(response->map);
    out->standing = STANDING_END;
    const slice_t client_of = result_take(&in, out);
    const int rc = unpack_end(&in);
    if (rc || !client_of.size || out->leader)
        return rc;
    out->client_instance = true;
    in = unpack_begin(client_of);
    (void) result_take(&in, out);
    return unpack_end(&in);
}
