/* handshake.c: see handshake.h. */
#include "broker/keys/handshake.h"

#include <assert.h>
#include <zmq.h>

#include "broker/error.h"

/* Each server key is tried twice, because the listener may have changed its key between two
 * attempts, or may just have been shutting down. */
#define MISSES_MAX (2 * KEYS_AT_ONCE)

static bool is_plain(const handshake_t *self, const connect_keys_t *keys) {
    return !keys->server_count || (self->plain && keys->plain && !self->proved);
}

int handshake_prepare(const handshake_t *self, const connect_keys_t *keys, void *socket) {
    assert(keys->server_count <= KEYS_AT_ONCE);
    if (is_plain(self, keys)) {
        assert(!keys->server_count || (keys->plain && !self->proved));
        return 0;
    }
    const curve_key_t *server = &keys->servers[self->server % keys->server_count];
    if (zmq_setsockopt(socket, ZMQ_CURVE_SERVERKEY, server, CURVE_KEY_BYTES) != 0 ||
        zmq_setsockopt(socket, ZMQ_CURVE_PUBLICKEY, &keys->own.public_key, CURVE_KEY_BYTES) != 0)
        return -1;
    return zmq_setsockopt(socket, ZMQ_CURVE_SECRETKEY, &keys->own.secret_key, CURVE_KEY_BYTES);
}

void handshake_admitted(handshake_t *self, const connect_keys_t *keys) {
    self->proved = self->proved || !is_plain(self, keys);
    self->misses = 0;
    self->verdict = HANDSHAKE_UNKNOWN;
}

void handshake_refused(handshake_t *self, const char *endpoint) {
    greeting_begin(&self->greeting, endpoint);
}

static int conclude(handshake_t *self, handshake_verdict_t verdict) {
    self->verdict = verdict;
    return DRAX_ENOTFOUND;
}

static int plain_listener_found(handshake_t *self, const connect_keys_t *keys) {
    if (is_plain(self, keys))
        return conclude(self, HANDSHAKE_UNKNOWN);
    if (!keys->plain || self->proved)
        return conclude(self, HANDSHAKE_KEYS_OFF);
    self->plain = true;
    return 0;
}

static int curve_listener_found(handshake_t *self, const connect_keys_t *keys) {
    if (!keys->server_count)
        return conclude(self, HANDSHAKE_KEYS_NEEDED);
    self->server += !is_plain(self, keys);
    self->plain = false;
    return ++self->misses < MISSES_MAX ? 0 : conclude(self, HANDSHAKE_KEYS_DIFFER);
}

int handshake_learn(handshake_t *self, const connect_keys_t *keys) {
    greeting_kind_t kind = greeting_take(&self->greeting);
    if (kind == GREETING_LATER)
        return DRAX_EAGAIN;
    handshake_end(self);
    if (kind == GREETING_NONE)
        return conclude(self, HANDSHAKE_UNKNOWN);
    return kind == GREETING_PLAIN ? plain_listener_found(self, keys)
                                  : curve_listener_found(self, keys);
}

void handshake_end(handshake_t *self) {
    greeting_end(&self->greeting);
}

const char *handshake_advice(handshake_verdict_t verdict) {
    switch (verdict) {
    case HANDSHAKE_KEYS_NEEDED:
        return "requires authentication: copy the cluster secret file to this node, and start it "
               "with --key FILE";
    case HANDSHAKE_KEYS_OFF:
        return "does not have authentication enabled, but this node does: give both the same "
               "--key, and run drax-cli key on there";
    case HANDSHAKE_KEYS_DIFFER:
        return "has different cluster secrets than this node: --key must name a copy of the same "
               "file on both";
    default:
        return "closed the connection during the handshake";
    }
}
