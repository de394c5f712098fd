/* acceptor.c: see acceptor.h.
 *
 * ZeroMQ cannot stop listening without closing all connections that the listener has accepted. So
 * it keeps listening, and a socket filter makes the kernel drop new connection attempts, which
 * clients then retry.
 *
 * Since Linux commit 5d39580f68e6, that filter needs CAP_NET_ADMIN. Without it, the port demands
 * the highest IP TTL instead, which is less exact. A host on the same link can send that TTL. And a
 * connection whose TCP handshake was under way inherits the demand, so it hangs until ZeroMQ's
 * handshake times out.
 */
#include "actors/life/port/acceptor.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/life/port/connection_table.h"
#include "broker/address.h"
#include "broker/base/minmax.h"
#include "broker/parent_only.h"
#include "broker/thread.h"

#define PEER_MARGIN_PARTS 4u
#define NEIGHBOUR_PARTS 4u
#define POLL_BATCH 256u /* descriptors per call of poll */

static rlim_t descriptors_end(void) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur > INT32_MAX)
        return INT32_MAX;
    return limit.rlim_cur;
}

/* ---- finding ZeroMQ's listening descriptor ---- */

static bool listens_at(int fd, const char *endpoint) {
    union {
        struct sockaddr any;
        struct sockaddr_in internet; /* its port is at the same offset as in sockaddr_in6 */
        struct sockaddr_in6 internet6;
    } address = {.any = {0}};
    socklen_t size = sizeof address;
    int listens = 0;
    socklen_t listens_size = sizeof listens;
    char found[ENDPOINT_BYTES];
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &listens_size) == 0 && listens &&
           getsockname(fd, &address.any, &size) == 0 &&
           endpoint_tcp_number(found, &address.any, size, ntohs(address.internet.sin_port)) == 0 &&
           strcmp(found, endpoint) == 0;
}

void acceptor_open(acceptor_t *self, void *socket, const log_t *log) {
    char endpoint[ENDPOINT_BYTES];
    size_t size = sizeof endpoint;
    *self = (acceptor_t){.listener = -1, .spare = -1, .log = log};
    if (!socket || zmq_getsockopt(socket, ZMQ_LAST_ENDPOINT, endpoint, &size) != 0)
        return;
    rlim_t end = descriptors_end();
    for (int fd = 0; (rlim_t) fd < end && fd < (int) LIMIT_CLIENT_CONNECTIONS; fd++)
        if (listens_at(fd, endpoint) && fcntl(fd, F_SETFL, O_NONBLOCK) == 0) {
            self->listener = fd;
            self->spare = fcntl(fd, F_DUPFD_CLOEXEC, 0);
            parent_only_port(fd);
            return;
        }
}

void acceptor_close(acceptor_t *self) {
    if (self->spare >= 0)
        (void) close(self->spare);
    self->spare = self->listener = -1;
}

/* ---- counting free descriptors ---- */

/* Counts the free descriptors below `end`, and stops early once it has found `enough`. */
static unsigned free_count(rlim_t end, unsigned enough) {
    struct pollfd items[POLL_BATCH];
    unsigned count = 0;
    while (end > 0 && count < enough) {
        nfds_t size = MIN_OF(end, POLL_BATCH);
        end -= size;
        for (nfds_t i = 0; i < size; i++)
            items[i] = (struct pollfd){.fd = (int) (end + i)};
        (void) poll(items, size, 0);
        for (nfds_t i = 0; i < size; i++)
            count += (items[i].revents & POLLNVAL) != 0;
    }
    return count;
}

bool acceptor_descriptors_left(unsigned count) {
    return free_count(descriptors_end(), count) >= count;
}

size_t acceptor_descriptors(const acceptor_t *self) {
    size_t end = descriptors_end();
    size_t own = self->has_neighbour ? end - end / NEIGHBOUR_PARTS : end;
    if (self->most)
        own = MIN_OF(self->most, own);
    return MIN_OF(own + self->neighbour_count, end);
}

unsigned acceptor_margin(const acceptor_t *self) {
    return (unsigned) MIN_OF(acceptor_descriptors(self) / 8, ACCEPTOR_FREE_MIN);
}

/* Whether free descriptors are running out. The kernel always assigns the lowest free number, so
 * the count is skipped as long as the descriptor `wanted` below the limit is still free. */
static bool descriptors_short(const acceptor_t *self) {
    rlim_t end = acceptor_descriptors(self);
    unsigned wanted = acceptor_margin(self) / (self->for_clients ? 1 : PEER_MARGIN_PARTS);
    if (self->paused)
        wanted += wanted / 4; /* hysteresis, so that it does not resume for a single descriptor */
    return fcntl((int) (end - wanted), F_GETFD) >= 0 && free_count(end, wanted) < wanted;
}

/* ---- pausing and resuming ---- */

static bool filter_set(int listener, bool drop) {
    struct sock_filter none = BPF_STMT(BPF_RET | BPF_K, 0); /* accept 0 bytes of each packet */
    const struct sock_fprog program = {.len = 1, .filter = &none};
    return setsockopt(listener, SOL_SOCKET, drop ? SO_ATTACH_FILTER : SO_DETACH_FILTER, &program,
                      sizeof program) == 0;
}

/* An IPv6 socket can also take IPv4 connections, so it needs both options. */
static bool minimum_ttl_set(int listener, int ttl) {
    (void) setsockopt(listener, IPPROTO_IPV6, IPV6_MINHOPCOUNT, &ttl, sizeof ttl);
    return setsockopt(listener, IPPROTO_IP, IP_MINTTL, &ttl, sizeof ttl) == 0;
}

/* Detaching fails if no filter is attached, so resuming undoes whichever of the two has paused. */
static void pause_apply(const acceptor_t *self, uint64_t now_ms) {
    bool applied = filter_set(self->listener, self->paused) ||
                   minimum_ttl_set(self->listener, self->paused ? MAXTTL : 0);
    if (!applied && self->paused && now_ms >= self->warn_ms)
        log_warning(self->log, "cannot pause the port: %s", strerror(errno));
}

/* Accepts and closes the pending connections, using the spare descriptor. ZeroMQ's thread would
 * take any descriptor that becomes free, and the spare would be lost. So this thread closes the
 * spare in a private copy of the descriptor table. Before Linux 5.9 that is not possible, and it
 * has to race with ZeroMQ's thread. */
static void *backlog_close_run(void *hint) {
    acceptor_t *self = hint;
    unsigned spare = (unsigned) self->spare;
    bool unshared = self->spare >= 0 && close_range(spare, spare, CLOSE_RANGE_UNSHARE) == 0;
    if (!unshared && self->spare >= 0)
        (void) close(self->spare);
    for (int fd; (fd = accept(self->listener, NULL, NULL)) >= 0;)
        (void) close(fd);
    if (!unshared)
        self->spare = fcntl(self->listener, F_DUPFD_CLOEXEC, 0);
    return NULL;
}

/* Closes the connections that were already in the backlog when accepting was paused. */
static void backlog_close(acceptor_t *self) {
    struct pollfd waiting = {.fd = self->listener, .events = POLLIN};
    pthread_t thread;
    if (poll(&waiting, 1, 0) > 0 && thread_start(&thread, backlog_close_run, self))
        (void) pthread_join(thread, NULL);
}

static void pause_log(acceptor_t *self, uint64_t now_ms) {
    if (self->warned)
        log_info(self->log, "accepting new connections again");
    self->warned = self->paused && now_ms >= self->warn_ms;
    if (!self->warned)
        return;
    self->warn_ms = now_ms + ACCEPTOR_WARN_MS;
    log_warning(self->log, "%s: not accepting new connections",
                acceptor_descriptors(self) == self->most + self->neighbour_count
                    ? "the memory limit allows no more connections"
                    : "few file descriptors are left");
}

/* ---- closing connections ---- */

uint32_t acceptor_idle_ms(const acceptor_t *self, uint64_t now_ms) {
    bool starved = now_ms >= self->paused_ms + ACCEPTOR_STARVED_MS &&
                   !acceptor_descriptors_left(acceptor_margin(self) / PEER_MARGIN_PARTS);
    return starved ? 0 : CONNECTION_IDLE_MS;
}

static uint64_t no_user(void *hint, const sender_t *sender, uint64_t connection) {
    (void) hint;
    (void) sender;
    (void) connection;
    return 0;
}

/* Frees enough descriptors for the client port to resume too. */
static void peers_close(const acceptor_t *self, uint64_t now_ms) {
    connection_table_t *table;
    if (connection_table_new(&table, no_user, NULL) != 0)
        return;
    connection_counts_t counts = connection_table_scan(table, self->listener);
    size_t most = acceptor_descriptors(self);
    size_t wanted = counts.descriptors + 2 * (size_t) acceptor_margin(self);
    if (counts.connections >= most / 4 && wanted > most)
        (void) connection_table_close_idle(table, wanted - most, acceptor_idle_ms(self, now_ms));
    connection_table_destroy(&table);
}

void acceptor_turn(acceptor_t *self, uint64_t now_ms) {
    if (self->listener < 0 || now_ms < self->next_ms)
        return;
    self->next_ms = now_ms + ACCEPTOR_CHECK_MS;
    bool paused = descriptors_short(self);
    if (paused != self->paused) {
        self->paused = paused;
        self->paused_ms = now_ms;
        pause_apply(self, now_ms);
        pause_log(self, now_ms);
    }
    if (self->paused)
        backlog_close(self);
    if (self->paused && !self->for_clients && now_ms >= self->paused_ms + CONNECTION_IDLE_MS)
        peers_close(self, now_ms);
}
