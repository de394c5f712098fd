/* own.c: finds out which of the nodes named by --peer is on this machine.
 *
 * All nodes get the same --peer list, which does not say which entry is their own. Host names are
 * resolved in parallel, for at most OWN_LOOKUP_MS in total.
 *
 * Every machine has the loopback addresses, so they do not identify this one. The exception is a
 * host name other than "localhost" that resolves to a loopback address. Debian's /etc/hosts maps
 * the machine's own name in this way, and no other machine resolves that name to loopback.
 */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "broker/address.h"
#include "broker/base/clock.h"
#include "broker/config/internal.h"
#include "broker/lookup.h"

#define OWN_LOOKUP_MS 3000

/* Where an address leads. LOCATION_OWN_NAME is this machine's host name, resolved to a loopback
 * address. LOCATION_ANY is any other loopback address, which every machine has. */
typedef enum {
    LOCATION_ELSEWHERE,
    LOCATION_HERE,
    LOCATION_OWN_NAME,
    LOCATION_ANY,
    LOCATION_UNKNOWN
} location_t;

static bool same_host(const struct sockaddr *a, const struct sockaddr *b) {
    if (!a || a->sa_family != b->sa_family)
        return false;
    if (a->sa_family == AF_INET)
        return ((const struct sockaddr_in *) (const void *) a)->sin_addr.s_addr ==
               ((const struct sockaddr_in *) (const void *) b)->sin_addr.s_addr;
    return a->sa_family == AF_INET6 &&
           memcmp(&((const struct sockaddr_in6 *) (const void *) a)->sin6_addr,
                  &((const struct sockaddr_in6 *) (const void *) b)->sin6_addr,
                  sizeof(struct in6_addr)) == 0;
}

static bool is_loopback(const struct sockaddr *address) {
    if (address->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *) (const void *) address)->sin_addr.s_addr) >>
                   24 ==
               127;
    return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *) (const void *) address)->sin6_addr);
}

static bool is_here(const struct ifaddrs *interfaces, const struct sockaddr *address) {
    for (const struct ifaddrs *at = interfaces; at; at = at->ifa_next)
        if (same_host(at->ifa_addr, address))
            return true;
    return false;
}

static void host_of(char out[LIMIT_ADDR_BYTES], const char *address) {
    size_t begin = address[0] == '[';
    size_t end = (size_t) (strrchr(address, ':') - address) - begin;
    memcpy(out, address + begin, end - begin);
    out[end - begin] = '\0';
}

/* Locates a numeric address. `name` is the host name that resolved to it, or NULL. */
static location_t location_of_ip(const struct ifaddrs *interfaces, const char *address,
                                 const char *name) {
    char host[LIMIT_ADDR_BYTES];
    struct addrinfo *found = NULL, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    host_of(host, address);
    if (getaddrinfo(host, NULL, &hints, &found) != 0)
        return LOCATION_UNKNOWN;
    location_t location = is_here(interfaces, found->ai_addr) ? LOCATION_HERE : LOCATION_ELSEWHERE;
    if (is_loopback(found->ai_addr))
        location = name && strcmp(name, "localhost") != 0 ? LOCATION_OWN_NAME : LOCATION_ANY;
    freeaddrinfo(found);
    return location;
}

/* Locates a peer. For a host name, `lookup` has its IP addresses: the result is LOCATION_HERE if
 * any of them is local, and otherwise the location of the last one. */
static location_t location_of(const struct ifaddrs *interfaces, const char *address,
                              const lookup_t *lookup) {
    if (address_numeric(address))
        return location_of_ip(interfaces, address, NULL);
    char name[LIMIT_ADDR_BYTES], first[ENDPOINT_BYTES], number[ENDPOINT_BYTES];
    host_of(name, address);
    if (!lookup || lookup_take(lookup, 0, first) != 0)
        return LOCATION_UNKNOWN;
    location_t location = location_of_ip(interfaces, first + sizeof "tcp://" - 1, name);
    for (size_t turn = 1; location != LOCATION_HERE && lookup_take(lookup, turn, number) == 0 &&
                          strcmp(number, first) != 0;
         turn++)
        location = location_of_ip(interfaces, number + sizeof "tcp://" - 1, name);
    return location;
}

/* ---- resolving host names ---- */

/* Starts a lookup for each peer that has a host name. The other entries stay NULL, as do those
 * whose lookup cannot be started. */
static void lookups_begin(lookup_t *lookups[SETTINGS_PEERS_MAX], const settings_t *settings) {
    for (size_t i = 0; i < settings->peer_count; i++)
        if (!address_numeric(settings->peers[i]))
            (void) lookup_new(&lookups[i], settings->peers[i]);
}

static void lookups_wait(lookup_t *const lookups[SETTINGS_PEERS_MAX]) {
    uint64_t end_ms = clock_now_ms() + OWN_LOOKUP_MS, now_ms;
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++) {
        struct pollfd polled = {.fd = lookups[i] ? lookup_fd(lookups[i]) : -1, .events = POLLIN};
        while (lookups[i] && (now_ms = clock_now_ms()) < end_ms &&
               poll(&polled, 1, (int) (end_ms - now_ms)) < 0)
            continue; /* interrupted by a signal */
    }
}

own_t own_find(const settings_t *settings, unsigned port) {
    own_t own = {0};
    struct ifaddrs *interfaces = NULL;
    lookup_t *lookups[SETTINGS_PEERS_MAX] = {0};
    size_t count = 0, others = 0, asked = 0;
    if (getifaddrs(&interfaces) != 0)
        return own;
    lookups_begin(lookups, settings);
    lookups_wait(lookups);
    for (size_t i = 0; i < settings->peer_count; i++) {
        const char *peer = settings->peers[i];
        if (port && address_port(peer) != port)
            continue;
        location_t location = location_of(interfaces, peer, lookups[i]);
        own.unknown = own.unknown || location == LOCATION_UNKNOWN;
        others += location == LOCATION_ELSEWHERE;
        asked++;
        if (location != LOCATION_HERE && location != LOCATION_OWN_NAME)
            continue;
        own.peer = peer;
        own.loopback = location == LOCATION_OWN_NAME;
        count++;
    }
    freeifaddrs(interfaces);
    for (size_t i = 0; i < SETTINGS_PEERS_MAX; i++)
        lookup_destroy(&lookups[i]);
    if (count != 1)
        own.peer = NULL;
    /* If every peer seems to be elsewhere, this machine's network may not be up yet. */
    own.unknown = (own.unknown || others == asked) && asked && count == 0;
    return own;
}
