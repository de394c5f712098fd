/* hosts.c: simulates hosts on one machine, with network links that are slow, narrow or lossy.
 *
 *   hosts COUNT ONE_WAY_MS MBIT LOSS_PERCENT JITTER_PERCENT
 *
 * Owns: a network namespace for each host, with the addresses 10.78.0.1, 10.78.0.2, …, and all
 * packets in flight. The parent process reaches every host from 10.78.0.254 without delay or loss.
 * The program prints "ready" to standard error, and ends with its parent (hosts.py).
 *
 * A host's packets leave one after the other at MBIT. A packet that would wait for longer than
 * QUEUE_NS is dropped, as in a router. Packets stay in order. The kernel's `netem` does the same,
 * but not every machine has it.
 */
#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier)
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define HOSTS_MAX 9
#define OBSERVER_ADDRESS 254
#define SPACE_FD 100 /* the first host's namespace; hosts.py opens it by this number */
#define PACKET_BYTES 1500
#define QUEUE_PACKETS 10000 /* of the kernel, towards this program */
#define QUEUE_NS UINT64_C(100000000)
#define SECOND_NS UINT64_C(1000000000)
#define IP_TARGET 16 /* where an IPv4 header has it */

typedef struct packet {
    struct packet *next;
    uint64_t due_ns;
    size_t size;
    uint8_t bytes[PACKET_BYTES];
} packet_t;

typedef struct host {
    int tun;
    uint64_t free_ns; /* when its link has sent all queued packets */
    uint64_t last_ns; /* when the last packet arrives */
    packet_t *first, *last;
} host_t;

typedef struct net {
    host_t hosts[HOSTS_MAX + 1]; /* the observer comes last */
    size_t count;                /* without it */
    uint64_t one_way_ns, bits_a_second;
    double loss, jitter;
} net_t;

static uint64_t now_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t) now.tv_sec * SECOND_NS + (uint64_t) now.tv_nsec;
}

/* ---- hosts ---- */

static void interface_set(int control, unsigned long what, struct ifreq *request) {
    if (ioctl(control, what, request) != 0) {
        err(1, "%s", request->ifr_name);
    }
}

static void interface_up(int control, const char *name) {
    struct ifreq request = {.ifr_flags = IFF_UP | IFF_RUNNING};
    strncpy(request.ifr_name, name, IFNAMSIZ - 1);
    interface_set(control, SIOCSIFFLAGS, &request);
}

static void address_set(int control, unsigned long what, const char *name, uint32_t address) {
    struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(address)};
    struct ifreq request = {0};
    strncpy(request.ifr_name, name, IFNAMSIZ - 1);
    memcpy(&request.ifr_addr, &in, sizeof in);
    interface_set(control, what, &request);
}

/* Creates one end of a link in the current network namespace. */
static int line_open(unsigned last_byte) {
    int tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    struct ifreq request = {.ifr_name = "line", .ifr_flags = IFF_TUN | IFF_NO_PI};
    if (tun < 0 || ioctl(tun, TUNSETIFF, &request) != 0) {
        err(1, "/dev/net/tun");
    }
    int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    address_set(control, SIOCSIFADDR, "line", 0x0A4E0000u + last_byte);
    address_set(control, SIOCSIFNETMASK, "line", 0xFFFFFF00u);
    request.ifr_qlen = QUEUE_PACKETS;
    interface_set(control, SIOCSIFTXQLEN, &request);
    interface_up(control, "line");
    interface_up(control, "lo");
    close(control);
    return tun;
}

static void net_open(net_t *self) {
    self->hosts[self->count].tun = line_open(OBSERVER_ADDRESS);
    for (size_t at = 0; at < self->count; at++) {
        if (unshare(CLONE_NEWNET) != 0) {
            err(1, "a network of its own");
        }
        self->hosts[at].tun = line_open((unsigned) at + 1);
        int space = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
        if (space < 0 || dup3(space, SPACE_FD + (int) at, O_CLOEXEC) < 0) {
            err(1, "/proc/self/ns/net");
        }
        close(space);
    }
}

/* ---- packets ---- */

/* The destination of a packet, or NULL if it is not a host, as for router solicitations. */
static host_t *target_of(net_t *self, const packet_t *packet) {
    if (packet->size < IP_TARGET + 4 || packet->bytes[0] >> 4 != 4) {
        return NULL;
    }
    unsigned last_byte = packet->bytes[IP_TARGET + 3];
    if (last_byte == OBSERVER_ADDRESS) {
        return &self->hosts[self->count];
    }
    return last_byte >= 1 && last_byte <= self->count ? &self->hosts[last_byte - 1] : NULL;
}

/* A packet that the kernel refuses is lost, as on a real link. */
static void packet_give(host_t *target, packet_t *packet) {
    ssize_t given = write(target->tun, packet->bytes, packet->size);
    (void) given;
    free(packet);
}

static void packet_send(net_t *self, host_t *source, packet_t *packet) {
    uint64_t now = now_ns();
    uint64_t begin = source->free_ns > now ? source->free_ns : now;
    if (drand48() < self->loss || begin - now > QUEUE_NS) {
        free(packet);
        return;
    }
    source->free_ns = begin + packet->size * 8 * SECOND_NS / self->bits_a_second;
    double delay_ns = (double) self->one_way_ns * (1 + self->jitter * (2 * drand48() - 1));
    packet->due_ns = source->free_ns + (uint64_t) delay_ns;
    if (packet->due_ns < source->last_ns) {
        packet->due_ns = source->last_ns;
    }
    source->last_ns = packet->due_ns;
    *(source->first ? &source->last->next : &source->first) = packet;
    source->last = packet;
}

/* Reads all packets that the host has sent. */
static void host_take(net_t *self, host_t *source) {
    for (;;) {
        packet_t *packet = malloc(sizeof *packet);
        ssize_t size = packet ? read(source->tun, packet->bytes, PACKET_BYTES) : -1;
        if (size <= 0) {
            free(packet);
            return;
        }
        packet->next = NULL;
        packet->size = (size_t) size;
        host_t *target = target_of(self, packet), *observer = &self->hosts[self->count];
        if (!target) {
            free(packet);
        } else if (source == observer || target == observer) {
            packet_give(target, packet);
        } else {
            packet_send(self, source, packet);
        }
    }
}

/* Delivers the packets that are due, and returns when the next one is. */
static uint64_t arrived_give(net_t *self) {
    uint64_t next = UINT64_MAX;
    for (host_t *source = self->hosts; source < self->hosts + self->count; source++) {
        while (source->first && source->first->due_ns <= now_ns()) {
            packet_t *packet = source->first;
            source->first = packet->next;
            packet_give(target_of(self, packet), packet);
        }
        if (source->first && source->first->due_ns < next) {
            next = source->first->due_ns;
        }
    }
    return next;
}

static void net_run(net_t *self) {
    struct pollfd polled[HOSTS_MAX + 1];
    for (size_t at = 0; at <= self->count; at++) {
        polled[at] = (struct pollfd){.fd = self->hosts[at].tun, .events = POLLIN};
    }
    for (;;) {
        uint64_t next = arrived_give(self), now = now_ns();
        uint64_t wait = next > now ? next - now : 0;
        struct timespec timeout = {(time_t) (wait / SECOND_NS), (long) (wait % SECOND_NS)};
        ppoll(polled, self->count + 1, next == UINT64_MAX ? NULL : &timeout, NULL);
        for (size_t at = 0; at <= self->count; at++) {
            if (polled[at].revents) {
                host_take(self, &self->hosts[at]);
            }
        }
    }
}

int main(int argc, char **argv) {
    if (argc != 6) {
        errx(2, "hosts COUNT ONE_WAY_MS MBIT LOSS_PERCENT JITTER_PERCENT");
    }
    net_t net = {
        .count = strtoul(argv[1], NULL, 10),
        .one_way_ns = (uint64_t) (strtod(argv[2], NULL) * 1e6),
        .bits_a_second = (uint64_t) (strtod(argv[3], NULL) * 1e6),
        .loss = strtod(argv[4], NULL) / 100,
        .jitter = strtod(argv[5], NULL) / 100,
    };
    if (net.count < 1 || net.count > HOSTS_MAX || net.bits_a_second == 0) {
        errx(2, "1 to %d hosts, and a line that carries something", HOSTS_MAX);
    }
    prctl(PR_SET_TIMERSLACK, 1UL);
    net_open(&net);
    fputs("ready\n", stderr);
    net_run(&net);
}
