/* location.c: see location.h. */
#include "broker/location.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fnmatch.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/lookup.h"

#define SCHEME_BYTES (sizeof "tcp://" - 1)

typedef union ip {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} ip_t;

/* Returns false if the host of `address` is not an IP address. */
static bool ip_parse(ip_t *out, const char *address) {
    char host[LIMIT_ADDR_BYTES];
    const char *colon = strrchr(address, ':');
    int bracket = address_ipv6(address);
    if (!address_numeric(address))
        return false;
    snprintf(host, sizeof host, "%.*s", (int) (colon - address) - 2 * bracket, address + bracket);
    struct addrinfo *found = NULL, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    if (getaddrinfo(host, NULL, &hints, &found) != 0)
        return false;
    assert(found->ai_addrlen <= sizeof *out);
    memset(out, 0, sizeof *out);
    memcpy(out, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    if (out->any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&out->v6.sin6_addr)) {
        struct sockaddr_in v4 = {.sin_family = AF_INET};
        memcpy(&v4.sin_addr, &out->v6.sin6_addr.s6_addr[12], sizeof v4.sin_addr);
        out->v4 = v4;
    }
    return true;
}

static void ip_port_set(ip_t *ip, unsigned port) {
    *(ip->any.sa_family == AF_INET ? &ip->v4.sin_port : &ip->v6.sin6_port) = htons((uint16_t) port);
}

static bool ip_loopback(const ip_t *ip) {
    if (ip->any.sa_family == AF_INET)
        return ntohl(ip->v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&ip->v6.sin6_addr);
}

static bool ip_is(const ip_t *ip, const struct sockaddr *other) {
    if (!other || other->sa_family != ip->any.sa_family)
        return false;
    if (other->sa_family == AF_INET)
        return ((const struct sockaddr_in *) (const void *) other)->sin_addr.s_addr ==
               ip->v4.sin_addr.s_addr;
    return memcmp(&((const struct sockaddr_in6 *) (const void *) other)->sin6_addr,
                  &ip->v6.sin6_addr, sizeof ip->v6.sin6_addr) == 0;
}

bool location_loopback(const char *address) {
    static const char *const names[] = {
        "localhost:*",     "localhost.:*",    "localhost.localdomain:*",
        "localhost[46]:*", "ip6-localhost:*", "ip6-loopback:*"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (fnmatch(names[i], address, FNM_CASEFOLD) == 0)
            return true;
    ip_t ip;
    return ip_parse(&ip, address) && ip_loopback(&ip);
}

/* `number` is numeric. If it is a loopback address, a host name has resolved to it. */
static location_t number_locate(const struct ifaddrs *interfaces, const char *number) {
    location_t out = {.kind = LOCATION_UNKNOWN};
    ip_t ip;
    if (!ip_parse(&ip, number))
        return out;
    snprintf(out.number, sizeof out.number, "%.*s", (int) sizeof out.number - 1, number);
    out.kind = ip_loopback(&ip) ? LOCATION_OWN_NAME : LOCATION_ELSEWHERE;
    for (; interfaces && out.kind == LOCATION_ELSEWHERE; interfaces = interfaces->ifa_next)
        if (ip_is(&ip, interfaces->ifa_addr))
            out.kind = LOCATION_HERE;
    return out;
}

/* LOCATION_HERE if any address of the name is, and otherwise the location of the last one. */
static location_t name_locate(const struct ifaddrs *interfaces, const lookup_t *lookup) {
    char first[ENDPOINT_BYTES], next[ENDPOINT_BYTES];
    if (!lookup || lookup_take(lookup, 0, first) != 0)
        return (location_t){.kind = LOCATION_UNKNOWN};
    location_t out = number_locate(interfaces, first + SCHEME_BYTES);
    for (size_t turn = 1; out.kind != LOCATION_HERE && lookup_take(lookup, turn, next) == 0 &&
                          strcmp(next, first) != 0;
         turn++)
        out = number_locate(interfaces, next + SCHEME_BYTES);
    return out;
}

static void lookup_wait(const lookup_t *lookup, uint64_t end_ms) {
    struct pollfd polled = {.fd = lookup_fd(lookup), .events = POLLIN};
    for (uint64_t now_ms; (now_ms = clock_now_ms()) < end_ms;)
        if (poll(&polled, 1, (int) (end_ms - now_ms)) >= 0)
            return;
}

bool locations_find(location_t *out, const char *const *addresses, size_t count, unsigned wait_ms) {
    assert(count <= LOCATIONS_MAX);
    struct ifaddrs *interfaces = NULL;
    lookup_t *lookups[LOCATIONS_MAX] = {0};
    if (getifaddrs(&interfaces) != 0)
        return false;
    for (size_t i = 0; i < count; i++)
        if (!address_numeric(addresses[i]) && !location_loopback(addresses[i]))
            (void) lookup_new(&lookups[i], addresses[i]);
    uint64_t end_ms = clock_now_ms() + wait_ms;
    for (size_t i = 0; i < count; i++) {
        if (lookups[i])
            lookup_wait(lookups[i], end_ms);
        if (location_loopback(addresses[i]))
            out[i] = (location_t){.kind = LOCATION_LOOPBACK};
        else if (address_numeric(addresses[i]))
            out[i] = number_locate(interfaces, addresses[i]);
        else
            out[i] = name_locate(interfaces, lookups[i]);
        lookup_destroy(&lookups[i]);
    }
    freeifaddrs(interfaces);
    return true;
}

bool location_elsewhere(const char *number) {
    location_t location;
    return !location_loopback(number) && locations_find(&location, &number, 1, 0) &&
           location.kind == LOCATION_ELSEWHERE;
}

/* Returns 0 if `address` can be bound, and otherwise the errno. A host name stands for loopback.
 * With SO_REUSEADDR, only a listener causes EADDRINUSE, and the bound socket hinders nobody. */
static int bind_probe(const char *address) {
    const int on = 1;
    ip_t ip;
    if (!ip_parse(&ip, address) && !ip_parse(&ip, "127.0.0.1:1"))
        return EINVAL;
    ip_port_set(&ip, address_port(address));
    int fd = socket(ip.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    bool bound = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                 bind(fd, &ip.any, sizeof ip) == 0;
    int error = bound ? 0 : errno;
    (void) close(fd);
    return error;
}

bool location_in_use(const char *loopback) {
    return bind_probe(loopback) == EADDRINUSE;
}

bool location_unserved(const lookup_t *lookup) {
    char first[ENDPOINT_BYTES], next[ENDPOINT_BYTES];
    const char *number = first + SCHEME_BYTES;
    if (lookup_take(lookup, 0, first) != 0 || bind_probe(number) != 0)
        return false;
    for (size_t turn = 1; lookup_take(lookup, turn, next) == 0 && strcmp(next, first) != 0; turn++)
        if (bind_probe(next + SCHEME_BYTES) == EADDRINUSE)
            return false;
    location_t location;
    return locations_find(&location, &number, 1, 0) && location.kind == LOCATION_HERE;
}

/* Connecting a datagram socket only selects the route. */
bool location_source(const location_t *target, unsigned port, char out[LIMIT_ADDR_BYTES]) {
    ip_t to, from;
    socklen_t size = sizeof from;
    char endpoint[ENDPOINT_BYTES];
    if (!target->number[0] || !ip_parse(&to, target->number))
        return false;
    ip_port_set(&to, address_port(target->number));
    int fd = socket(to.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool found = connect(fd, &to.any, sizeof to) == 0 && getsockname(fd, &from.any, &size) == 0 &&
                 endpoint_tcp_number(endpoint, &from.any, size, port) == 0;
    (void) close(fd);
    const char *source = endpoint + SCHEME_BYTES;
    return found && !address_wildcard(source) && address_with_port(out, source, port) == 0;
}

static int route_rank(location_kind_t kind) {
    return kind == LOCATION_HERE ? 2 : kind == LOCATION_ELSEWHERE;
}

static bool route_is_better(const location_t *target, const location_t *best) {
    if (route_rank(target->kind) != route_rank(best->kind))
        return route_rank(target->kind) > route_rank(best->kind);
    return !best->number[0] || strcmp(target->number, best->number) < 0;
}

static location_route_t route_choose(const struct ifaddrs *interfaces, const lookup_t *lookup,
                                     unsigned port) {
    location_route_t route = {.resolved = true};
    location_t best = {.kind = LOCATION_UNKNOWN};
    char endpoint[ENDPOINT_BYTES], source[LIMIT_ADDR_BYTES];
    bool truncated;
    for (size_t i = 0; i < lookup_count(lookup, &truncated); i++) {
        (void) lookup_take(lookup, i, endpoint);
        const location_t target = number_locate(interfaces, endpoint + SCHEME_BYTES);
        if (!location_source(&target, port, source))
            continue;
        if (route_rank(target.kind) && route_rank(best.kind) && strcmp(source, route.source) != 0)
            route.several = true;
        if (route_is_better(&target, &best)) {
            best = target;
            memcpy(route.source, source, sizeof source);
        }
    }
    return route;
}

location_route_t location_route(const char *name, unsigned port, unsigned wait_ms) {
    location_route_t route = {};
    struct ifaddrs *interfaces;
    char first[ENDPOINT_BYTES];
    lookup_t *lookup;
    if (lookup_new(&lookup, name) != 0)
        return route;
    lookup_wait(lookup, clock_now_ms() + wait_ms);
    if (lookup_take(lookup, 0, first) == 0 && getifaddrs(&interfaces) == 0) {
        route = route_choose(interfaces, lookup, port);
        freeifaddrs(interfaces);
    }
    lookup_destroy(&lookup);
    return route;
}
