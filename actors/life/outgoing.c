#include "actors/life/outgoing.h"

#include <czmq.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "broker/error.h"
#include "broker/message/share.h"

/* Accounts with no queued bytes are swept when the table has doubled and grown by this many
 * more. */
#define SWEEP_CLIENTS 64u
/* One connection gets at most a sixteenth of the pool, so that a few stalled ones do not fill
 * it. */
#define CLIENT_PARTS 16u

struct outgoing {
    atomic_uint refs; /* one for the owner and one for each account */
    atomic_size_t bytes;
    zhashx_t *clients; /* a set of account_t, in which each is its own key */
    size_t sweep_at;
    size_t bytes_most, client_bytes; /* the limits for all connections and for one */
    size_t counted_bytes;            /* smaller messages are not counted */
};

/* The queued bytes of a connection, identified by its routing id, or of a user, identified by its
 * id and kind of sender. */
typedef struct client {
    bool is_user;
    outgoing_t *outgoing;
    atomic_uint refs; /* one for the table and one for each message */
    atomic_size_t bytes;
    slice_t id;
} client_t;

typedef struct letter {
    client_t *client, *user;
    payload_t *bytes;
    /* Written last and read first, which publishes the fields to ZeroMQ's thread. */
    atomic_size_t size;
} letter_t;

/* ---- reference counts ---- */

static void outgoing_unref(outgoing_t *self) {
    if (atomic_fetch_sub(&self->refs, 1) == 1)
        free(self);
}

static void client_unref(client_t *self) {
    if (atomic_fetch_sub(&self->refs, 1) != 1)
        return;
    outgoing_unref(self->outgoing);
    free(self);
}

static void letter_free(letter_t *self) {
    payload_unref(&self->bytes);
    free(self);
}

/* Runs on ZeroMQ's thread, when the message has been sent or its connection has closed. */
static void letter_release(void *data, void *hint) {
    (void) data;
    letter_t *self = hint;
    size_t size = atomic_load(&self->size);
    atomic_fetch_sub(&self->client->bytes, size);
    atomic_fetch_sub(&self->client->outgoing->bytes, size);
    atomic_fetch_sub(&self->user->bytes, size);
    client_unref(self->user);
    client_unref(self->client);
    letter_free(self);
}

/* ---- accounts ---- */

static size_t client_hash(const void *key) {
    const client_t *client = key;
    return routing_id_hash(client->id.data, client->id.size);
}

static int client_compare(const void *a, const void *b) {
    const client_t *one = a, *other = b;
    if (one->is_user != other->is_user)
        return one->is_user ? 1 : -1;
    return routing_id_compare(one->id.data, one->id.size, other->id.data, other->id.size);
}

static void sweep(outgoing_t *self) {
    zlistx_t *all = zhashx_values(self->clients);
    for (client_t *client = zlistx_first(all); client; client = zlistx_next(all))
        if (atomic_load(&client->bytes) == 0) {
            zhashx_delete(self->clients, client);
            client_unref(client);
        }
    zlistx_destroy(&all);
    self->sweep_at = 2 * zhashx_size(self->clients) + SWEEP_CLIENTS;
}

static client_t *client_get(outgoing_t *self, bool is_user, slice_t id) {
    client_t key = {.is_user = is_user, .id = id};
    client_t *client = zhashx_lookup(self->clients, &key);
    if (client)
        return client;
    client = malloc(sizeof *client + id.size);
    if (!client)
        return NULL;
    client->is_user = is_user;
    client->outgoing = self;
    client->id = (slice_t){memcpy(client + 1, id.data, id.size), id.size};
    atomic_init(&client->refs, 1);
    atomic_init(&client->bytes, 0);
    if (zhashx_insert(self->clients, client, client) != 0) {
        free(client);
        return NULL;
    }
    atomic_fetch_add(&self->refs, 1);
    return client;
}

/* ---- messages ---- */

/* The bytes to charge for a message of `size` bytes, or 0 if it must wait. No message is charged
 * more than a quarter of the pool, so that it leaves room for other users. In return, a user can
 * have only one message that is larger than half of the pool. */
static size_t charge(outgoing_t *self, sender_kind_t kind, client_t *client, client_t *user,
                     size_t size) {
    size_t own = atomic_load(&client->bytes), quarter = self->bytes_most / 4;
    pool_use_t use = {self->bytes_most, atomic_load(&self->bytes), atomic_load(&user->bytes)};
    if (own == 0 && size < OUTGOING_LARGE_BYTES)
        return size;
    if (own != 0 && own + size > self->client_bytes)
        return 0;
    if (size > 2 * quarter && use.held >= quarter)
        return 0;
    size = size < quarter ? size : quarter;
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
    if (zhashx_size(self->clients) >= self->sweep_at)
        sweep(self);
    const uint64_t user_id[] = {to->sender.kind, to->user};
    client_t *client = client_get(self, false, (slice_t){to->bytes + 2, to->id_size});
    client_t *user = client_get(self, true, (slice_t){(const uint8_t *) user_id, sizeof user_id});
    if (!client || !user)
        return DRAX_ENOMEM;
    size_t size = charge(self, to->sender.kind, client, user, payload.size);
    if (!size)
        return DRAX_EAGAIN;
    letter_t *letter = malloc(sizeof *letter);
    if (!letter)
        return DRAX_ENOMEM;
    letter->client = client;
    letter->user = user;
    letter->bytes = holder ? payload_ref(holder) : payload_copy(payload.data, payload.size);
    /* ZeroMQ's parameter is not const, but it does not write to the bytes. */
    void *data = (void *) (uintptr_t) payload_data(letter->bytes);
    atomic_store(&letter->size, size);
    if (!data || zmq_msg_init_data(out, data, payload.size, letter_release, letter) != 0) {
        letter_free(letter);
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
    self->sweep_at = SWEEP_CLIENTS;
    outgoing_bound(self, OUTGOING_ALL_BYTES);
    self->clients = zhashx_new();
    if (!self->clients) {
        outgoing_destroy(out);
        return DRAX_ENOMEM;
    }
    zhashx_set_key_hasher(self->clients, client_hash);
    zhashx_set_key_comparator(self->clients, client_compare);
    zhashx_set_key_duplicator(self->clients, NULL);
    zhashx_set_key_destructor(self->clients, NULL);
    return 0;
}

void outgoing_bound(outgoing_t *self, size_t bytes) {
    self->bytes_most = bytes;
    size_t part = bytes / CLIENT_PARTS;
    self->client_bytes = part < OUTGOING_CLIENT_BYTES ? part : OUTGOING_CLIENT_BYTES;
    self->counted_bytes =
        bytes < OUTGOING_ALL_BYTES ? OUTGOING_COUNTED_BYTES : OUTGOING_LARGE_BYTES;
}

void outgoing_destroy(outgoing_t **self_p) {
    outgoing_t *self = *self_p;
    if (!self)
        return;
    for (client_t *client = self->clients ? zhashx_first(self->clients) : NULL; client;
         client = zhashx_next(self->clients))
        client_unref(client); /* safe, because the table does not read its keys again */
    zhashx_destroy(&self->clients);
    outgoing_unref(self);
    *self_p = NULL;
}
