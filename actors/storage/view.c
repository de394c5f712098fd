/* view.c: first pairs of watches that do not fit in one answer.
 *
 * All pages of a watch must be of one revision, while the state goes on. So what is flushed is
 * looked at: the query waits for a flush that begins after it, which is made at once, and then its
 * pages come from a view of that (state/view.c), one for each question. Snapshots for clients wait
 * for their flush in the same queue (backup.c).
 *
 * A list or a range with the option `view` waits in the same way. Its view is a second state, which
 * can answer all their options, and each of its pages is a scan (scan.c).
 *
 * Users share the views (broker/message/share.h). A query that has to wait for a view holds up
 * neither the queries of other users nor snapshots.
 *
 * A view keeps LevelDB's write buffers of that moment in memory. Views of one generation, between
 * which less than a buffer was written, keep the same buffers. So the generations are a second pool.
 *
 *   query -- too large --> waits -- flushed --> view: answer with page 1, page 2 … last page
 */
#include <assert.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/pack/map.h"
#include "store/state/access/users.h"

/* A view that nobody asked about for so long is closed; its watch then ends. */
#define VIEW_IDLE_MS 600000u
/* After so long it is closed already if a watch waits whose user has no more views than its own. */
#define VIEW_STALLED_MS 3000u
#define VIEW_GENERATIONS 4u

void storage_views_init(storage_actor_t *self) {
    TAILQ_INIT(&self->views.waits);
    self->views.last_id = self->options.seed & (LIMIT_INTEGER >> 1); /* not those of another life */
}

/* ---- waiting for a flush ---- */

int storage_view_wait(storage_actor_t *self, const scan_t *query) {
    scan_t *wait = scan_new(query);
    if (!wait)
        return DRAX_ENOMEM;
    wait->applied = state_applied(self->state);
    TAILQ_INSERT_TAIL(&self->views.waits, wait, link);
    return 0;
}

static void wait_drop(storage_actor_t *self, scan_t *wait) {
    TAILQ_REMOVE(&self->views.waits, wait, link);
    scan_destroy(&wait);
}

/* ---- sharing the views ---- */

static pool_use_t views_use(const storage_actor_t *self, sender_kind_t kind, uint64_t user) {
    pool_use_t use = {.size = PAST_VIEWS};
    for (size_t i = 0; i < STORAGE_VIEWS; i++) {
        const view_slot_t *slot = &self->views.slots[i];
        use.used += slot->id != 0;
        use.held += slot->id && slot->kind == kind && slot->user == user;
    }
    return use;
}

static uint64_t generation_now(const storage_actor_t *self) {
    return flush_total_bytes(&self->flush) / self->sizes.buffer;
}

/* Counts the earlier generations that have views: those of all users if `owner` is NULL. */
static size_t generations_count(const storage_actor_t *self, const view_slot_t *owner) {
    uint64_t seen[STORAGE_VIEWS];
    size_t count = 0;
    for (size_t i = 0; i < STORAGE_VIEWS; i++) {
        const view_slot_t *slot = &self->views.slots[i];
        bool counts = slot->id && slot->generation != generation_now(self) &&
                      (!owner || (slot->kind == owner->kind && slot->user == owner->user));
        for (size_t j = 0; counts && j < count; j++)
            counts = seen[j] != slot->generation;
        if (counts)
            seen[count++] = slot->generation;
    }
    return count;
}

static bool view_allowed(const storage_actor_t *self, const view_slot_t *owner) {
    pool_use_t generations = {.size = VIEW_GENERATIONS,
                              .used = generations_count(self, NULL),
                              .held = generations_count(self, owner)};
    return share_allows(owner->kind, views_use(self, owner->kind, owner->user), 1) &&
           share_allows(owner->kind, generations, 1);
}

/* Closes the view that has stalled longest, among those of users who have at least `held`. */
static void stalled_close(storage_actor_t *self, size_t held, uint64_t now_ms) {
    const view_slot_t *oldest = NULL;
    for (size_t i = 0; i < STORAGE_VIEWS; i++) {
        const view_slot_t *slot = &self->views.slots[i];
        if (slot->id && now_ms >= slot->used_ms + VIEW_STALLED_MS &&
            (!oldest || slot->used_ms < oldest->used_ms) &&
            views_use(self, slot->kind, slot->user).held >= held)
            oldest = slot;
    }
    if (oldest)
        storage_view_close(self, oldest->id);
}

/* A free slot that `sender` may take, with its owner filled in; NULL: it has to wait. */
static view_slot_t *slot_free(storage_actor_t *self, const sender_t *sender, uint64_t now_ms) {
    const view_slot_t owner = {.kind = sender->kind,
                               .user = state_user_id(self->state, sender),
                               .generation = generation_now(self)};
    if (!view_allowed(self, &owner)) {
        stalled_close(self, views_use(self, owner.kind, owner.user).held, now_ms);
        if (!view_allowed(self, &owner))
            return NULL;
    }
    view_slot_t *slot = self->views.slots;
    while (slot->id)
        slot++;
    assert(slot < self->views.slots + STORAGE_VIEWS);
    *slot = owner;
    return slot;
}

static void slot_close(void *reader) {
    view_slot_t *slot = reader;
    state_view_close(&slot->view);
    state_close(&slot->pages);
    memset(slot, 0, sizeof *slot);
}

static void slot_use(view_slot_t *slot, uint64_t now_ms) {
    slot->used_ms = now_ms;
    slot->read.end_ms = now_ms + VIEW_IDLE_MS;
}

static void slot_open(storage_actor_t *self, view_slot_t *slot) {
    slot->id = ++self->views.last_id;
    long_read_begin(&self->long_reads, &slot->read, slot_close, slot);
    slot_use(slot, self->now_ms);
}

/* ---- pages ---- */

/* As query_watch.c's, of the view's revision. */
static void first_pack(buffer_t *out, const view_slot_t *slot, const buffer_t *pairs, size_t count,
                       bool more) {
    uint64_t revision = state_view_revision(slot->view);
    rpc_success(out);
    map_t map = map_begin(out);
    map_uint(&map, "next", revision + 1);
    map_uint(&map, "view", more ? slot->id : 0);
    map_uint(&map, "revision", revision);
    pack_array(map_entry(&map, "pairs"), count);
    buffer_append(out, pairs->data, pairs->size);
    map_bool(&map, "more", more);
}

static int first_answer(storage_actor_t *self, const request_t *request, view_slot_t *slot,
                        buffer_t *out) {
    uint8_t scratch[LIMIT_KEY_BYTES + 1];
    const filter_t filter = request_filter(request, scratch);
    buffer_t *pairs = &self->events;
    size_t count = 0;
    bool more = false;
    slot_open(self, slot);
    buffer_reset(pairs);
    int rc = state_view_open(self->state, &filter, &slot->view);
    if (rc == 0)
        rc = state_view_page(slot->view, pairs, &count, &more);
    if (rc == 0)
        first_pack(out, slot, pairs, count, more);
    if (rc || !more)
        long_read_end(&slot->read);
    return rc ? storage_read_failed(self, rc, out) : 0;
}

/* Opens the view of a list, and queues the scan that answers with its first page. */
static int list_begin(storage_actor_t *self, const scan_t *wait, view_slot_t *slot) {
    int rc = state_pages_open(self->state, &slot->pages);
    if (rc)
        return storage_read_failed(self, rc, NULL); /* the request times out in the gateway */
    slot_open(self, slot);
    slot->read.end_ms = wait->deadline_ms; /* until its first page is served */
    slot->time_ms = storage_time_ms(self, self->now_ms);
    scan_t scan = *wait;
    scan.view = slot->id;
    scan.small = false; /* if it were handed back, nobody would know of the view */
    scans_add(&self->scans, &scan);
    self->busy = true;
    return 0;
}

/* Adds the answer to self->scratch, and counts it. ANSWER_DEFERRED: no view is free. What is flushed
 * is later than the query, whose sender may have lost its rights since. */
static int wait_answer(storage_actor_t *self, const scan_t *wait, uint64_t now_ms, size_t *count) {
    request_t request;
    rpc_error_t error;
    int rc = command_decode(wait->query, &request, &error);
    assert(rc == 0); /* it was decoded before it began to wait */
    bool backup = request.method == METHOD_SNAPSHOT;
    view_slot_t *slot = backup ? NULL : slot_free(self, &request.sender, now_ms);
    if (!backup && !slot)
        return ANSWER_DEFERRED;
    if (request.has_view)
        return list_begin(self, wait, slot);
    ++*count;
    buffer_t *out = &self->scratch;
    size_t at = batch_add_begin(out, wait->token);
    rc = storage_admit_or_refuse(self, &request, out);
    if (rc == 0)
        rc = backup ? storage_backup_answer(self, &request, now_ms, out)
                    : first_answer(self, &request, slot, out);
    batch_add_end(out, at);
    if (rc < 0)
        return rc;
    return out->failed ? DRAX_ENOMEM : 0;
}

int storage_view_turn(storage_actor_t *self, uint64_t now_ms) {
    size_t count = 0;
    batch_count_begin(&self->scratch);
    scan_t *wait, *next;
    TAILQ_FOREACH_SAFE(wait, &self->views.waits, link, next) {
        if (now_ms > wait->deadline_ms) {
            wait_drop(self, wait); /* the gateway has given up */
            continue;
        }
        if (wait->held_id) { /* a view does not name its state, so the gateway must ask again */
            batch_add(&self->scratch, wait->token, (slice_t){NULL, 0});
            wait_drop(self, wait);
            count++;
            continue;
        }
        if (self->scratch.size >= STORAGE_ANSWER_BYTES ||
            !long_read_ready(&self->long_reads, self->state, wait->applied))
            break;
        int rc = wait_answer(self, wait, now_ms, &count);
        if (rc == ANSWER_DEFERRED)
            continue;
        if (rc) {
            log_error(self->log, "cannot read the state for a view or a backup: %s",
                      error_text(rc));
            return rc;
        }
        wait_drop(self, wait);
    }
    self->busy = self->busy || self->scratch.size >= STORAGE_ANSWER_BYTES;
    return storage_answer_send(self, 0, count);
}

static view_slot_t *slot_find(storage_actor_t *self, uint64_t id) {
    for (size_t i = 0; i < STORAGE_VIEWS; i++)
        if (id && self->views.slots[i].id == id)
            return &self->views.slots[i];
    return NULL;
}

bool storage_view_is_open(storage_actor_t *self, uint64_t id) {
    return slot_find(self, id) != NULL;
}

int storage_view_list(storage_actor_t *self, const request_t *request, uint64_t effort,
                      buffer_t *out) {
    view_slot_t *slot = slot_find(self, request->view);
    if (!slot || !slot->pages || slot->user != state_user_id(self->state, &request->sender)) {
        rpc_failure(out, RPC_COMPACTED,
                    "this node does not have the list's view any more: start the list again");
        return 0;
    }
    bool continues;
    slot->used_ms = self->now_ms;
    int rc =
        state_pages_next(self->state, slot->pages, request, slot->time_ms, effort, out, &continues);
    if (rc == 0 && continues)
        slot_use(slot, self->now_ms);
    else if (rc != DRAX_EAGAIN)
        long_read_end(&slot->read);
    return rc;
}

int storage_view_page(storage_actor_t *self, uint64_t id, past_answer_t *out, uint64_t now_ms) {
    view_slot_t *slot = slot_find(self, id);
    out->compacted = slot ? 0 : state_history_first(self->state);
    if (!slot)
        return 0;
    slot_use(slot, now_ms);
    buffer_t *pairs = &self->events;
    int rc = state_view_page(slot->view, pairs, &out->count, &out->more);
    if (rc) {
        storage_view_close(self, id);
        *out = (past_answer_t){.compacted = state_history_first(self->state)};
        return storage_read_failed(self, rc, NULL);
    }
    out->next = state_view_revision(slot->view) + 1;
    out->events = (slice_t){pairs->data, pairs->size};
    if (!out->more)
        storage_view_close(self, id);
    return 0;
}

/* ---- ending ---- */

void storage_view_close(storage_actor_t *self, uint64_t id) {
    view_slot_t *slot = slot_find(self, id);
    if (slot)
        long_read_end(&slot->read);
}

void storage_views_clear(storage_actor_t *self) {
    for (size_t i = 0; i < STORAGE_VIEWS; i++)
        long_read_end(&self->views.slots[i].read);
    while (!TAILQ_EMPTY(&self->views.waits))
        wait_drop(self, TAILQ_FIRST(&self->views.waits));
}
