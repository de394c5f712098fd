#include "broker/lookup.h"

#include <assert.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/thread.h"

struct lookup {
    atomic_uint refs; /* one for the owner and one for the thread; either may finish last */
    atomic_bool ended;
    int fd;
    char address[LIMIT_ADDR_BYTES];
    size_t count; /* the thread writes this and the following fields before it sets `ended` */
    bool truncated;
    char (*endpoints)[ENDPOINT_BYTES];
};

static void unref(lookup_t *self) {
    if (atomic_fetch_sub(&self->refs, 1) != 1)
        return;
    (void) close(self->fd);
    free(self->endpoints);
    free(self);
}

static void addresses_add(lookup_t *self, const struct addrinfo *found, int family) {
    for (; found; found = found->ai_next) {
        if (found->ai_family != family)
            continue;
        if (self->count == LOOKUP_ADDRESSES)
            self->truncated = true;
        else if (endpoint_tcp_number(self->endpoints[self->count], found->ai_addr,
                                     found->ai_addrlen, address_port(self->address)) == 0)
            self->count++;
    }
}

/* Without memory, the lookup finds nothing. */
static void addresses_take(lookup_t *self, const struct addrinfo *found) {
    size_t count = 1;
    for (const struct addrinfo *each = found->ai_next; each; each = each->ai_next)
        count++;
    self->endpoints = calloc(MIN_OF(count, LOOKUP_ADDRESSES), ENDPOINT_BYTES);
    if (!self->endpoints)
        return;
    /* A node that listens on a host name uses IPv4, unless the name has no IPv4 address. */
    addresses_add(self, found, AF_INET);
    if (self->count == 0)
        addresses_add(self, found, AF_INET6);
}

static void *lookup_run(void *hint) {
    lookup_t *self = hint;
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    char host[LIMIT_ADDR_BYTES];
    memcpy(host, self->address, sizeof host);
    *strrchr(host, ':') = '\0';
    if (getaddrinfo(host, NULL, &hints, &found) == 0) {
        addresses_take(self, found);
        freeaddrinfo(found);
    }
    atomic_store(&self->ended, true);
    (void) eventfd_write(self->fd, 1); /* cannot fail, because the counter is far from its limit */
    unref(self);
    return NULL;
}

int lookup_new(lookup_t **out, const char *address) {
    *out = NULL;
    lookup_t *self = calloc(1, sizeof *self);
    if (!self)
        return DRAX_ENOMEM;
    snprintf(self->address, sizeof self->address, "%s", address);
    atomic_init(&self->refs, 2);
    atomic_init(&self->ended, false);
    self->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    pthread_t thread;
    if (self->fd >= 0 && thread_start(&thread, lookup_run, self)) {
        (void) pthread_detach(thread); /* never joined, because the name server may be slow */
        *out = self;
        return 0;
    }
    if (self->fd >= 0)
        (void) close(self->fd);
    free(self);
    return DRAX_EIO;
}

void lookup_destroy(lookup_t **self) {
    if (*self)
        unref(*self);
    *self = NULL;
}

int lookup_fd(const lookup_t *self) {
    return self->fd;
}

size_t lookup_count(const lookup_t *self, bool *truncated) {
    assert(atomic_load(&self->ended));
    *truncated = self->truncated;
    return self->count;
}

int lookup_take(const lookup_t *self, size_t turn, char out[ENDPOINT_BYTES]) {
    if (!atomic_load(&self->ended))
        return DRAX_EAGAIN;
    if (self->count == 0)
        return DRAX_ENOTFOUND;
    memcpy(out, self->endpoints[turn % self->count], ENDPOINT_BYTES);
    return 0;
}
