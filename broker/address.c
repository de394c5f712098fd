/* address.c: addresses taken apart and put together.
 *
 *   address = host ":" port
 *   host    = "*" | name | IPv4 | "[" IPv6 [ "%" zone ] "]"
 *   name    = labels of letters, digits, "-" and "_", joined by "."; not digits and dots alone
 *   port    = 1 to 65535, decimal, without sign or leading zero
 *
 * Only endpoint_tcp_bind, address_listen and address_probe ask the resolver.
 */
#include "broker/address.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/error.h"

#define DIGITS "0123456789"
#define NAME_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_."
#define NAME_BYTES_MAX 253 /* RFC 1035 */

typedef struct {
    char host[LIMIT_ADDR_BYTES]; /* as written, brackets included */
    unsigned port;
} address_t;

static bool address_split(address_t *out, const char *text);
static unsigned port_parse(const char *text);
static bool host_valid(const char *host);
static bool host_ipv6_valid(const char *host);
static bool host_numeric(const char *host);

bool address_valid(const char *text) {
    address_t address;
    return address_split(&address, text);
}

int address_with_port(char out[LIMIT_ADDR_BYTES], const char *address, unsigned port) {
    address_t parts;
    if (port < 1 || port > 65535 || !address_split(&parts, address))
        return DRAX_EINVAL;
    int length = snprintf(out, LIMIT_ADDR_BYTES, "%s:%u", parts.host, port);
    return length > 0 && (size_t) length < LIMIT_ADDR_BYTES ? 0 : DRAX_EINVAL;
}

bool address_same_host(const char *a, const char *b) {
    address_t first, second;
    return address_split(&first, a) && address_split(&second, b) &&
           strcmp(first.host, second.host) == 0;
}

static bool address_covers(const char *wide, const char *other) {
    return address_wildcard(wide) && (address_ipv6(wide) || !address_ipv6(other));
}

bool address_overlaps(const char *a, const char *b) {
    return address_port(a) == address_port(b) &&
           (address_same_host(a, b) || address_covers(a, b) || address_covers(b, a));
}

bool address_next(const char **list, char out[LIMIT_ADDR_BYTES]) {
    const char *text = *list;
    size_t size = strcspn(text, ",");
    snprintf(out, LIMIT_ADDR_BYTES, "%.*s", size < LIMIT_ADDR_BYTES ? (int) size : 0, text);
    *list = text + size + (text[size] == ',');
    return text[0] != '\0';
}

bool address_listed(const char *list, const char *address) {
    for (char entry[LIMIT_ADDR_BYTES]; address_next(&list, entry);)
        if (strcmp(entry, address) == 0)
            return true;
    return false;
}

unsigned address_port(const char *address) {
    address_t parts;
    return address_split(&parts, address) ? parts.port : 0;
}

bool address_wildcard(const char *address) {
    address_t parts;
    if (!address_split(&parts, address))
        return false;
    struct in6_addr any;
    size_t size = strlen(parts.host);
    if (parts.host[0] == '[') {
        parts.host[size - 1] = '\0';
        return inet_pton(AF_INET6, parts.host + 1, &any) == 1 && IN6_IS_ADDR_UNSPECIFIED(&any);
    }
    return strcmp(parts.host, "*") == 0 || strcmp(parts.host, "0.0.0.0") == 0;
}

bool address_numeric(const char *address) {
    address_t parts;
    return address_split(&parts, address) && host_numeric(parts.host);
}

bool address_ipv6(const char *address) {
    return address[0] == '[';
}

void address_local(char out[LIMIT_ADDR_BYTES], const char *address) {
    if (address_wildcard(address))
        snprintf(out, LIMIT_ADDR_BYTES, "%s:%u", address_ipv6(address) ? "[::1]" : "127.0.0.1",
                 address_port(address));
    else
        snprintf(out, LIMIT_ADDR_BYTES, "%s", address);
}

static int listener_bind(const struct addrinfo *address, bool listens) {
    const int on = 1;
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(fd, address->ai_addr, address->ai_addrlen) == 0 &&
        (!listens || listen(fd, SOMAXCONN) == 0))
        return fd;
    int why = errno;
    (void) close(fd);
    errno = why;
    return -1;
}

static int address_bind(const char *address, bool listens, const char **why) {
    char host[LIMIT_ADDR_BYTES];
    const char *colon = strrchr(address, ':');
    assert(colon);
    int bracket = address_ipv6(address);
    snprintf(host, sizeof host, "%.*s", (int) (colon - address) - 2 * bracket, address + bracket);
    const struct addrinfo hints = {.ai_family = bracket ? AF_INET6 : AF_INET,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_PASSIVE};
    struct addrinfo *found;
    int rc = getaddrinfo(host[0] == '*' ? NULL : host, colon + 1, &hints, &found);
    int fd = rc ? -1 : listener_bind(found, listens);
    *why = rc ? gai_strerror(rc) : strerror(errno);
    if (rc == 0)
        freeaddrinfo(found);
    return fd;
}

int address_listen(const char *address, const char **why) {
    return address_bind(address, true, why);
}

const char *address_probe(const char *address) {
    const char *why;
    int fd = address_bind(address, false, &why);
    if (fd < 0)
        return why;
    (void) close(fd);
    return NULL;
}

#define ETCD_PEER_PORT 2380u

/* Usually no flag of the other node names its Raft port, so nobody would look for it there. */
#define TAKEN_ADVICE                                                                               \
    "; if another node runs on this machine, this may be its Raft address, which by default is "   \
    "its --addr with the next port. Then set --raft-addr on that node"

const char *address_taken_advice(const char *address, int error) {
    return error == EADDRINUSE && !address_is_path(address) ? TAKEN_ADVICE : "";
}

const char *address_bind_advice(const char *address, int error) {
    if (error == EADDRINUSE && address_port(address) == ETCD_PEER_PORT)
        return "; etcd also uses this port by default" TAKEN_ADVICE;
    if (error == EADDRNOTAVAIL)
        return "; use an address of this machine, and --advertise if others reach it at another";
    return address_taken_advice(address, error);
}

const char *address_path_probe(const char *path) {
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    struct stat status;
    if (snprintf(name.sun_path, sizeof name.sun_path, "%s", path) >= (int) sizeof name.sun_path)
        return "the path of a socket can have at most 107 bytes";
    if (lstat(path, &status) != 0) {
        bool creatable = faccessat(AT_FDCWD, dirname(name.sun_path), W_OK | X_OK, AT_EACCESS) == 0;
        return creatable ? NULL : strerror(errno);
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0)
        return strerror(errno);
    bool stale = S_ISSOCK(status.st_mode) &&
                 connect(fd, (struct sockaddr *) &name, sizeof name) != 0 && errno == ECONNREFUSED;
    (void) close(fd);
    return stale ? NULL : strerror(EADDRINUSE);
}

void endpoint_tcp(char out[ENDPOINT_BYTES], const char *address) {
    int length = snprintf(out, ENDPOINT_BYTES, "tcp://%s", address);
    assert(length > 0 && (size_t) length < ENDPOINT_BYTES);
}

int endpoint_tcp_number(char out[ENDPOINT_BYTES], const struct sockaddr *host, socklen_t size,
                        unsigned port) {
    char number[LIMIT_ADDR_BYTES];
    if (getnameinfo(host, size, number, sizeof number, NULL, 0, NI_NUMERICHOST) != 0)
        return DRAX_EINVAL;
    const char *form = host->sa_family == AF_INET6 ? "tcp://[%s]:%u" : "tcp://%s:%u";
    int length = snprintf(out, ENDPOINT_BYTES, form, number, port);
    assert(length > 0 && (size_t) length < ENDPOINT_BYTES);
    return 0;
}

void endpoint_tcp_bind(char out[ENDPOINT_BYTES], const char *address) {
    endpoint_tcp(out, address);
    address_t parts;
    if (!address_split(&parts, address) || host_numeric(parts.host))
        return;
    /* IPv4 first: that is where ZeroMQ connects when it is given the same name. */
    const int families[] = {AF_INET, AF_INET6};
    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        struct addrinfo hints = {.ai_family = families[i], .ai_socktype = SOCK_STREAM};
        struct addrinfo *found = NULL;
        if (getaddrinfo(parts.host, NULL, &hints, &found) != 0)
            continue;
        int rc = endpoint_tcp_number(out, found->ai_addr, found->ai_addrlen, parts.port);
        freeaddrinfo(found);
        if (rc == 0)
            return;
    }
}

static bool address_split(address_t *out, const char *text) {
    const char *colon = strrchr(text, ':');
    size_t size = strnlen(text, LIMIT_ADDR_BYTES);
    if (!colon || size == LIMIT_ADDR_BYTES)
        return false;
    size_t host_size = (size_t) (colon - text);
    memcpy(out->host, text, host_size);
    out->host[host_size] = '\0';
    out->port = port_parse(colon + 1);
    return out->port != 0 && host_valid(out->host);
}

static unsigned port_parse(const char *text) {
    size_t size = strlen(text);
    if (size < 1 || size > 5 || text[0] == '0' || strspn(text, DIGITS) != size)
        return 0;
    unsigned port = 0;
    for (; *text; text++)
        port = port * 10 + (unsigned) (*text - '0');
    return port <= 65535 ? port : 0;
}

static bool host_valid(const char *host) {
    size_t size = strlen(host);
    struct in_addr ipv4;
    if (host[0] == '[')
        return host_ipv6_valid(host);
    if (strcmp(host, "*") == 0)
        return true;
    if (size < 1 || size > NAME_BYTES_MAX || strspn(host, NAME_CHARACTERS) != size)
        return false;
    if (strspn(host, DIGITS ".") == size)
        return inet_pton(AF_INET, host, &ipv4) == 1;
    return host[0] != '-' && host[0] != '.' && !strstr(host, "..");
}

/* In brackets; ZeroMQ understands a zone (fe80::1%eth0) for link-local addresses. */
static bool host_ipv6_valid(const char *host) {
    size_t size = strlen(host);
    struct in6_addr ipv6;
    char text[LIMIT_ADDR_BYTES];
    if (size < 4 || host[size - 1] != ']')
        return false;
    memcpy(text, host + 1, size - 2);
    text[size - 2] = '\0';
    char *zone = strchr(text, '%');
    if (zone) {
        *zone++ = '\0';
        size_t zone_size = strlen(zone);
        if (zone_size < 1 || strspn(zone, NAME_CHARACTERS) != zone_size)
            return false;
    }
    return inet_pton(AF_INET6, text, &ipv6) == 1;
}

/* Needs no resolver: in brackets, every interface, or IPv4. */
static bool host_numeric(const char *host) {
    return host[0] == '[' || strcmp(host, "*") == 0 || strspn(host, DIGITS ".") == strlen(host);
}

bool address_loopback(const char *address) {
    return strncmp(address, "localhost:", strlen("localhost:")) == 0 ||
           strncmp(address, "[::1]:", strlen("[::1]:")) == 0 ||
           (strncmp(address, "127.", strlen("127.")) == 0 && address_numeric(address));
}
