#include "actors/life/port/outgoing.h"

#include <assert.h>
#include <czmq.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/message/share.h"

/* Entries with no queued bytes are swept when the table has doubled and grown by this many
 * more. */
#define SWEEP_USAGES 64u
/* One connection gets at most a sixteenth of the pool, so that a few stalled ones do not fill
 * it. */
#define CLIENT_PARTS 16u

struct outgoing {
    atomic_uint refs; /* one for the owner and one for each usage_t */
    atomic_size_t bytes;
    zhashx_t *usages; /* a set of usage_t, in which each is its own key */
    size_t sweep_at;
    size_t bytes_max, client_bytes; /* the limits for all connections and for one */
    size_t counted_bytes;           /* smaller messages are not counted */
};

/* The queued bytes of a connection, identified by its routing id, or of a user, identified by its
 * id and kind of sender. */
typedef struct usage {
    bool is_user;
    outgoing_t *outgoing;
    atomic_uint refs; /* one for the table and one for each message */
    atomic_size_t bytes;
    slice_t id;
} usage_t;

typedef struct queued {
    usage_t *client, *user;
    payload_t *bytes;
    /* Written last and read first, which publishes the fields to ZeroMQ's thread. */
    atomic_size_t size;
} queued_t;

/* ---- reference counts ---- */

static void outgoing_unref(outgoing_t *self) {
    if (atomic_fetch_sub(&self->refs, 1) == 1)
        free(self);
}

static void usage_unref(usage_t *self) {
    if (atomic_fetch_sub(&self->refs, 1) != 1)
        return;
    outgoing_unref(self->outgoing);
    free(self);
}

static void queued_free(queued_t *self) {
    payload_unref(&self->bytes);
    free(self);
}

static void bytes_subtract(atomic_size_t *bytes, size_t size) {
    size_t before = atomic_fetch_sub(bytes, size);
    assert(before >= size);
}

/* Runs on ZeroMQ's thread, when the message has been sent or its connection has closed. */
static void queued_release(void *data, void *hint) {
    (void) data;
    queued_t *self = hint;
    size_t size = atomic_load(&self->size);
    bytes_subtract(&self->client->bytes, size);
    bytes_subtract(&self->client->outgoing->bytes, size);
    bytes_subtract(&self->user->bytes, size);
    usage_unref(self->user);
    usage_unref(self->client);
    queued_free(self);
}

/* ---- usage of each connection and user ---- */

static size_t usage_hash(const void *key) {
    const usage_t *usage = key;
    return routing_id_hash(usage->id.data, usage->id.size);
}

static int usage_compare(const void *a, const void *b) {
    const usage_t *one = a, *other = b;
    if (one->is_user != other->is_user)
        return one->is_user ? 1 : -1;
    return routing_id_compare(one->id.data, one->id.size, other->id.data, other->id.size);
}

static void sweep(outgoing_t *self) {
    zlistx_t *all = zhashx_values(self->usages);
    for (usage_t *usage = zlistx_first(all); usage; usage = zlistx_next(all))
        if (atomic_load(&usage->bytes) == 0) {
            zhashx_delete(self->usages, usage);
            usage_unref(usage);
        }
    zlistx_destroy(&all);
    self->sweep_at = 2 * zhashx_size(self->usages) + SWEEP_USAGES;
}

static usage_t *usage_get(outgoing_t *self, bool is_user, slice_t id) {
    usage_t key = {.is_user = is_user, .id = id};
    usage_t *usage = zhashx_lookup(self->usages, &key);
    if (usage)
        return usage;
    usage = malloc(sizeof *usage + id.size);
    if (!usage)
        return NULL;
    usage->is_user = is_user;
    usage->outgoing = self;
    usage->id = (slice_t){memcpy(usage + 1, id.data, id.size), id.size};
    atomic_init(&usage->refs, 1);
    atomic_init(&usage->bytes, 0);
    if (zhashx_insert(self->usages, usage, usage) != 0) {
        free(usage);
        return NULL;
    }
    atomic_fetch_add(&self->refs, 1);
    return usage;
}

/* ---- messages ---- */

/* The bytes to charge for a message of `size` bytes, or 0 if it must wait. No message is charged
 * more than a quarter of the pool, so that it leaves room for other users. In return, a user can
 * have only one message that is larger than half of the pool. */
static size_t charge(outgoing_t *self, sender_kind_t kind, usage_t *client, usage_t *user,
                     size_t size) {
    size_t own = atomic_load(&client->bytes), quarter = self->bytes_max / 4;
    pool_use_t use = {self->bytes_max, atomic_load(&self->bytes), atomic_load(&user->bytes)};
    if (own == 0 && size < OUTGOING_LARGE_BYTES)
        return size;
    if (own != 0 && own + size > self->client_bytes)
        return 0;
    if (size > 2 * quarter && use.held >= quarter)
        return 0;
    size = MIN_OF(size, quarter);
    return share_allows(kind, use, size) ? size : 0;
}

static int plain_message(slice_t payload, zmq_msg_t *out) {
    if (zmq_msg_init_size(out, payload.size) != 0)
        return DRAX_ENOMEM;
    if (payload.size)
        memcpy(zmq_msg_data(out), payload.data, payload.size);
    return 0;
}

int outgoing_message(outgoing_t *self, const envelope_t *to, slice_t payload, payload_t *holder,
                     zmq_msg_t *out) {
    if (payload.size < self->counted_bytes)
        return plain_message(payload, out);
    if (zhashx_size(self->usages) >= self->sweep_at)
        sweep(self);
    const uint64_t user_id[] = {to->sender.kind, to->user};
    usage_t *client = usage_get(self, false, (slice_t){to->bytes + 2, to->id_size});
    usage_t *user = usage_get(self, true, (slice_t){(const uint8_t *) user_id, sizeof user_id});
    if (!client || !user)
        return DRAX_ENOMEM;
    size_t size = charge(self, to->sender.kind, client, user, payload.size);
    if (!size)
        return DRAX_EAGAIN;
    queued_t *queued = malloc(sizeof *queued);
    if (!queued)
        return DRAX_ENOMEM;
    queued->client = client;
    queued->user = user;
    queued->bytes = holder ? payload_ref(holder) : payload_copy(payload.data, payload.size);
    /* ZeroMQ's parameter is not const, but it does not write to the bytes. */
    void *data = (void *) (uintptr_t) payload_data(queued->bytes);
    atomic_store(&queued->size, size);
    if (!data || zmq_msg_init_data(out, data, payload.size, queued_release, queued) != 0) {
        queued_free(queued);
        return DRAX_ENOMEM;
    }
    atomic_fetch_add(&client->refs, 1);
    atomic_fetch_add(&user->refs, 1);
    atomic_fetch_add(&client->bytes, size);
    atomic_fetch_add(&user->bytes, size);
    atomic_fetch_add(&self->bytes, size);
    return 0;
}

/* ---- creation and destruction ---- */

int outgoing_new(outgoing_t **out) {
    outgoing_t *self = calloc(1, sizeof *self);
    *out = self;
    if (!self)
        return DRAX_ENOMEM;
    atomic_init(&self->refs, 1);
    self->sweep_at = SWEEP_USAGES;
    outgoing_bound(self, OUTGOING_ALL_BYTES);
    self->usages = zhashx_new();
    if (!self->usages) {
        outgoing_destroy(out);
        return DRAX_ENOMEM;
    }
    zhashx_set_key_hasher(self->usages, usage_hash);
    zhashx_set_key_comparator(self->usages, usage_compare);
    zhashx_set_key_duplicator(self->usages, NULL);
    zhashx_set_key_destructor(self->usages, NULL);
    return 0;
}

void outgoing_bound(outgoing_t *self, size_t bytes) {
    self->bytes_max = bytes;
    size_t part = bytes / CLIENT_PARTS;
    self->client_bytes = MIN_OF(part, OUTGOING_CLIENT_BYTES);
    self->counted_bytes =
        bytes < OUTGOING_ALL_BYTES ? OUTGOING_COUNTED_BYTES : OUTGOING_LARGE_BYTES;
}

void outgoing_destroy(outgoing_t **self_p) {
    outgoing_t *self = *self_p;
    if (!self)
        return;
    for (usage_t *usage = self->usages ? zhashx_first(self->usages) : NULL; usage;
         usage = zhashx_next(self->usages))
        usage_unref(usage); /* safe, because the table does not read its keys again */
    zhashx_destroy(&self->usages);
    outgoing_unref(self);
    *self_p = NULL;
}
