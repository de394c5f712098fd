/* members.c: the methods MemberList, MemberAdd, MemberRemove, MemberPromote and MemberUpdate.
 *
 * As in etcd, the list works without a quorum. A change has three steps: it checks that its client
 * is an administrator, reads the members, and makes the native request. The second step only finds
 * etcd's errors and the client URLs. It is the leader that decides whether the change is safe.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/etcd/services/task.h"
#include "broker/address.h"
#include "broker/rpc/members.h"

#define URL_BYTES (LIMIT_ADDR_BYTES + sizeof "https://")

typedef struct listed_member {
    Etcd__Member member;
    char name[LIMIT_MEMBER_NAME_BYTES], peer_url[URL_BYTES], client_url[URL_BYTES];
    char *peer_urls[1], *client_urls[1];
} listed_member_t;

/* It points into itself, and so must not move. */
typedef struct member_list {
    size_t count;
    listed_member_t listed[LIMIT_MEMBERS];
    Etcd__Member *members[LIMIT_MEMBERS];
} member_list_t;

static void text_copy(char *out, size_t size, const char *prefix, slice_t text) {
    snprintf(out, size, "%s%.*s", prefix, (int) text.size, (const char *) text.data);
}

static void name_read(listed_member_t *out, const context_t *context, const fields_t *fields) {
    slice_t name = field_bytes(fields, "name"), url = field_bytes(fields, "peer_url");
    if (settings_portless(context->settings) && out->member.id == context->node.id) {
        name = slice_of_text(context->settings->etcd_name); /* it is alone, and announces none */
        url = slice_of_text(context->settings->etcd_peer_url);
    }
    if (url.size) {
        text_copy(out->name, sizeof out->name, "", name);
        text_copy(out->peer_url, sizeof out->peer_url, "", url);
    } else {
        snprintf(out->name, sizeof out->name, "drax-%" PRIu64, out->member.id);
        text_copy(out->peer_url, sizeof out->peer_url, "tcp://", field_bytes(fields, "raft_addr"));
    }
}

static void member_read(listed_member_t *out, const context_t *context, const fields_t *fields) {
    Etcd__Member *member = &out->member;
    etcd__member__init(member);
    member->id = field_number(fields, "id");
    member->islearner = field_is(fields, "role", "learner");
    name_read(out, context, fields);
    member->name = out->name;
    out->peer_urls[0] = out->peer_url;
    member->peerurls = out->peer_urls;
    member->n_peerurls = 1;
    if (member->id == context->node.id) /* the cluster may not have recorded its URL yet */
        text_copy(out->client_url, sizeof out->client_url, settings_etcd_scheme(context->settings),
                  slice_of_text(context->settings->etcd_advertise));
    else
        text_copy(out->client_url, sizeof out->client_url, "", field_bytes(fields, "etcd_url"));
    out->client_urls[0] = out->client_url;
    member->clienturls = out->client_urls;
    member->n_clienturls = out->client_url[0] != '\0';
}

static void list_read(member_list_t *out, const context_t *context, const fields_t *result) {
    elements_t elements = field_elements(result, "members");
    out->count = 0;
    for (fields_t fields; out->count < LIMIT_MEMBERS && elements_next_map(&elements, &fields);) {
        listed_member_t *listed = &out->listed[out->count];
        member_read(listed, context, &fields);
        out->members[out->count++] = &listed->member;
    }
}

static Etcd__Member *list_find(const member_list_t *self, uint64_t id) {
    for (size_t i = 0; i < self->count; i++)
        if (self->members[i]->id == id)
            return self->members[i];
    return NULL;
}

static void list_reply(task_t *task, member_list_t *list, const fields_t *result) {
    Etcd__ResponseHeader header = task_header(task, result);
    Etcd__MemberListResponse response = ETCD__MEMBER_LIST_RESPONSE__INIT;
    response.header = &header;
    response.members = list->members;
    response.n_members = list->count;
    task_reply(task, &response.base);
}

/* ---- MemberList ---- */

static void members_reply(task_t *task, const fields_t *result) {
    member_list_t list;
    list_read(&list, task->context, result);
    list_reply(task, &list, result);
}

static void members_ask(task_t *task, bool stale, native_answered_fn *answered) {
    encode_method(&task->request.body, METHOD_MEMBER_LIST, 0);
    encode_options(&task->request.body);
    encode_flag(&task->request.body, "stale", stale);
    task_ask(task, NATIVE_REPEATABLE, answered);
}

/* The state of a node that is still joining lacks that node, and may lack others. Clients replace
 * their endpoints with the list, so an error is better. */
static bool is_usable(const task_t *task, const native_answer_t *answer) {
    elements_t members = field_elements(&answer->fields, "members");
    for (fields_t member; !answer->code && elements_next_map(&members, &member);)
        if (field_number(&member, "id") == task->context->node.id)
            return true;
    return false;
}

static void members_answered(void *hint, const native_answer_t *answer) {
    if (answer->code)
        task_fail_native(hint, answer);
    else
        members_reply(hint, &answer->fields);
}

static void stale_members_answered(void *hint, const native_answer_t *answer) {
    if (is_usable(hint, answer))
        members_reply(hint, &answer->fields);
    else
        members_ask(hint, false, members_answered);
}

static void fresh_members_answered(void *hint, const native_answer_t *answer) {
    if (answer->code)
        members_ask(hint, true, stale_members_answered);
    else
        members_reply(hint, &answer->fields);
}

/* A node that is catching up may have an old list, so the cluster is asked whenever it can be. */
static void member_list_begin(task_t *task) {
    const node_t *node = &task->context->node;
    if (((const Etcd__MemberListRequest *) task->message)->linearizable)
        members_ask(task, false, members_answered);
    else if (node_has_leader(node) && !node_is_cut_off(node))
        members_ask(task, false, fresh_members_answered);
    else
        members_ask(task, true, stale_members_answered);
}

const service_t member_list_service = {
    .size = sizeof(task_t), .access = ACCESS_OPEN, .request = member_list_begin};

/* ---- what the changes share ---- */

typedef struct change change_t;
/* Continues with the result of member_list, which is also in `before`. */
typedef void change_listed_fn(change_t *self, const fields_t *result);

struct change {
    task_t task;
    change_listed_fn *listed;
    member_list_t *before;
    size_t before_bytes;
    const failure_t *refusal; /* what it means if the leader refuses; NULL: the leader's text */
};

static void change_release(task_t *task) {
    free(((change_t *) task)->before);
}

static void change_listed(void *hint, const native_answer_t *answer) {
    change_t *self = hint;
    if (answer->code) {
        task_fail_native(&self->task, answer);
        return;
    }
    if (!task_hold(&self->task, &self->before_bytes, sizeof *self->before))
        return;
    self->before = malloc(sizeof *self->before);
    if (!self->before) {
        task_fail(&self->task, &failure_no_memory);
        return;
    }
    list_read(self->before, self->task.context, &answer->fields);
    self->listed(self, &answer->fields);
}

static void change_permitted(void *hint, const native_answer_t *answer) {
    if (answer->code)
        task_fail_native(hint, answer);
    else
        members_ask(hint, false, change_listed);
}

static void change_begin(task_t *task, change_listed_fn *listed) {
    static const failure_t native = {GRPC_UNIMPLEMENTED,
                                     "drax: only a node that runs as etcd changes members through "
                                     "the etcd API; use `drax-cli member`"};
    if (!task->context->settings->as_etcd) {
        task_fail(task, &native);
        return;
    }
    ((change_t *) task)->listed = listed;
    encode_method(&task->request.body, METHOD_ROLE_LIST, 0); /* only administrators may call it */
    encode_options(&task->request.body);
    task_ask(task, NATIVE_REPEATABLE, change_permitted);
}

/* Reads the members after the change, or else ends the task and returns false. The result has no
 * client URLs, and a node that has removed itself could not list the members again. */
static bool change_take(change_t *self, const native_answer_t *answer, member_list_t *after) {
    bool invalid = answer->code == RPC_INVALID_ARGUMENT;
    if (invalid && slice_compare(answer->text, slice_of_text(RPC_NO_MEMBER_TEXT)) == 0)
        task_fail(&self->task, &failure_member_not_found);
    else if (invalid && self->refusal)
        task_fail(&self->task, self->refusal);
    else if (answer->code)
        task_fail_native(&self->task, answer);
    if (answer->code)
        return false;
    list_read(after, self->task.context, &answer->fields);
    for (size_t i = 0; i < after->count; i++) {
        const Etcd__Member *known = list_find(self->before, after->members[i]->id);
        if (!known)
            continue;
        after->members[i]->clienturls = known->clienturls;
        after->members[i]->n_clienturls = known->n_clienturls;
    }
    return true;
}

/* ---- MemberAdd ---- */

static void add_answered(void *hint, const native_answer_t *answer) {
    change_t *self = hint;
    const Etcd__MemberAddRequest *request = self->task.message;
    member_list_t after;
    if (!change_take(self, answer, &after))
        return;
    Etcd__ResponseHeader header = task_header(&self->task, &answer->fields);
    Etcd__MemberAddResponse response = ETCD__MEMBER_ADD_RESPONSE__INIT;
    response.header = &header;
    response.member = list_find(&after, field_number(&answer->fields, "id"));
    /* Every member begins as a learner, but is promoted without the client's help. */
    if (response.member && !request->islearner)
        response.member->islearner = false;
    response.members = after.members;
    response.n_members = after.count;
    task_reply(&self->task, &response.base);
}

static bool address_is_listed(const fields_t *result, const char *address) {
    elements_t members = field_elements(result, "members");
    for (fields_t member; elements_next_map(&members, &member);)
        if (field_is(&member, "addr", address) || field_is(&member, "raft_addr", address))
            return true;
    return false;
}

static void add_listed(change_t *self, const fields_t *result) {
    task_t *task = &self->task;
    const Etcd__MemberAddRequest *request = task->message;
    const char *url = request->n_peerurls == 1 ? request->peerurls[0] : "";
    peer_scheme_t scheme = peer_scheme_of(url);
    const char *address = url + strlen(peer_scheme_text(scheme));
    if (!scheme || !address_valid(address) || address_wildcard(address)) {
        task_fail(task, &failure_member_urls);
    } else if (address_is_listed(result, address)) {
        task_fail(task, &failure_member_exists);
    } else {
        encode_method(&task->request.body, METHOD_MEMBER_RESERVE, 1);
        pack_str(&task->request.body.bytes, address);
        encode_options(&task->request.body);
        encode_flag(&task->request.body, "https", scheme == PEER_SCHEME_HTTPS);
        task_ask(task, NATIVE_REPEATABLE, add_answered);
    }
}

static void add_begin(task_t *task) {
    change_begin(task, add_listed);
}

const service_t member_add_service = {
    .size = sizeof(change_t), .request = add_begin, .release = change_release};

/* ---- MemberRemove and MemberPromote ---- */

static void by_id_answered(void *hint, const native_answer_t *answer) {
    member_list_t after;
    if (change_take(hint, answer, &after))
        list_reply(hint, &after, &answer->fields);
}

static void by_id_ask(change_t *self, method_t method, const failure_t *refusal) {
    task_t *task = &self->task;
    uint64_t id = ((const Etcd__MemberIdRequest *) task->message)->id;
    if (!list_find(self->before, id)) {
        task_fail(task, &failure_member_not_found);
        return;
    }
    self->refusal = refusal;
    encode_method(&task->request.body, method, 1);
    pack_uint(&task->request.body.bytes, id);
    encode_options(&task->request.body);
    task_ask(task, NATIVE_REPEATABLE, by_id_answered);
}

static void remove_listed(change_t *self, const fields_t *result) {
    (void) result;
    size_t voters = 0;
    for (size_t i = 0; i < self->before->count; i++)
        voters += !self->before->members[i]->islearner;
    by_id_ask(self, METHOD_MEMBER_REMOVE, voters > 1 ? &failure_unhealthy : &failure_last_voter);
}

static void remove_begin(task_t *task) {
    change_begin(task, remove_listed);
}

const service_t member_remove_service = {
    .size = sizeof(change_t), .request = remove_begin, .release = change_release};

static void promote_listed(change_t *self, const fields_t *result) {
    (void) result;
    by_id_ask(self, METHOD_MEMBER_PROMOTE, &failure_learner_behind);
}

static void promote_begin(task_t *task) {
    change_begin(task, promote_listed);
}

const service_t member_promote_service = {
    .size = sizeof(change_t), .request = promote_begin, .release = change_release};

/* ---- MemberUpdate ---- */

static void update_listed(change_t *self, const fields_t *result) {
    static const failure_t moves = {
        GRPC_UNIMPLEMENTED, "drax: to change a peer URL, restart the member with the new one"};
    const Etcd__MemberUpdateRequest *request = self->task.message;
    const Etcd__Member *member = list_find(self->before, request->id);
    if (!member)
        task_fail(&self->task, &failure_member_not_found);
    else if (request->n_peerurls != 1 || strcmp(request->peerurls[0], member->peerurls[0]) != 0)
        task_fail(&self->task, &moves);
    else
        members_reply(&self->task, result);
}

static void update_begin(task_t *task) {
    change_begin(task, update_listed);
}

const service_t member_update_service = {
    .size = sizeof(change_t), .request = update_begin, .release = change_release};
