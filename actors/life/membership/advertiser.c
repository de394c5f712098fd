/* advertiser.c: see advertiser.h. */
#include "actors/life/membership/advertiser.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/address.h"
#include "broker/rpc/client.h"
#include "store/home/owner.h"

/* Longer than a request can take, so that only one is under way at a time. */
#define RETRY_MS (LIMIT_REQUEST_TIMEOUT_MS + 500u)
/* A gateway that has just started may refuse the request. */
#define STARTING_RETRY_MS 50u
/* The envelope has one frame, an empty routing id, which ZeroMQ never gives to a connection. */
#define ENVELOPE_BYTES 2u

static bool serves_etcd(const advertiser_t *self) {
    return self->options->settings->etcd[0] != '\0';
}

void advertiser_open(advertiser_t *self, const life_options_t *options) {
    *self = (advertiser_t){.options = options};
    snprintf(self->path, sizeof self->path, "%s/" ADVERTISER_FILE, options->home);
    if (serves_etcd(self) || access(self->path, F_OK) == 0)
        self->state = ADVERTISER_DUE;
    /* Without the file, the worst case is that the URL is never withdrawn. */
    int fd = serves_etcd(self) ? open(self->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd >= 0) {
        owner_give(options->home, self->path);
        (void) close(fd);
    }
}

static void request_pack(const advertiser_t *self, buffer_t *out) {
    const settings_t *settings = self->options->settings;
    char url[sizeof "https://" + LIMIT_ADDR_BYTES] = "";
    if (serves_etcd(self) && !address_is_path(settings->etcd_advertise))
        snprintf(url, sizeof url, "%s%s", settings_etcd_scheme(settings), settings->etcd_advertise);
    rpc_request_begin(out, 0, METHOD_MEMBER_ADVERTISE, 1);
    pack_str(out, url);
}

void advertiser_turn(advertiser_t *self, gateway_actor_t *gateway, uint64_t now_ms) {
    if (self->state == ADVERTISER_DONE || now_ms < self->next_ms ||
        !gateway_actor_ops.ready(gateway))
        return;
    self->state = gateway_actor_unused(gateway) ? ADVERTISER_POSTPONED : ADVERTISER_DUE;
    if (self->state == ADVERTISER_POSTPONED)
        return;
    self->first_ms = self->first_ms ? self->first_ms : now_ms;
    self->last_ms = now_ms;
    self->next_ms = now_ms + RETRY_MS;
    buffer_t request = {0};
    request_pack(self, &request);
    envelope_t *envelope = request.failed ? NULL : calloc(1, sizeof *envelope + ENVELOPE_BYTES);
    if (envelope) {
        envelope->sender.kind = SENDER_LOCAL;
        envelope->size = ENVELOPE_BYTES;
        gateway_actor_request(gateway, &envelope, (slice_t){request.data, request.size}, now_ms);
    }
    buffer_free(&request);
}

uint64_t advertiser_deadline(const advertiser_t *self, uint64_t now_ms) {
    return self->state != ADVERTISER_DONE && self->next_ms > now_ms ? self->next_ms : UINT64_MAX;
}

static void failure_take(advertiser_t *self, const rpc_response_t *response) {
    if (response->code == RPC_UNAVAILABLE && self->last_ms < self->first_ms + RETRY_MS) {
        self->next_ms = self->last_ms + STARTING_RETRY_MS;
        return;
    }
    if (!self->failed)
        log_warning(self->options->log,
                    "cannot update this node's etcd URL in the cluster yet: %.*s",
                    (int) response->text.size, (const char *) response->text.data);
    self->failed = true;
}

bool advertiser_receive(advertiser_t *self, const envelope_t *envelope, slice_t message) {
    rpc_response_t response;
    if (envelope->id_size)
        return false;
    if (rpc_response_read(&response, message) && response.code == RPC_OK)
        self->state = ADVERTISER_DONE;
    else
        failure_take(self, &response);
    if (self->state == ADVERTISER_DONE && !serves_etcd(self))
        (void) unlink(self->path);
    return true;
}

bool advertiser_ready(const advertiser_t *self) {
    return self->state != ADVERTISER_DUE || self->failed;
}
