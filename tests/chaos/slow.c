/* slow.c: delays, loses, repeats and reorders the packets of a TUN device, for slow.py.
 *
 *   slow TUN_FD DELAY_S JITTER_S MBIT LOSS REPEAT REORDER SEED
 *
 * A host's packets leave one after the other at MBIT. A packet that would wait for longer than
 * QUEUE_S is dropped, as in a router. When standard input becomes readable, the program prints how
 * many packets it has taken and lost, and ends. Python would be too slow for the benchmarks.
 */
#define _GNU_SOURCE // NOLINT(bugprone-reserved-identifier)
#include <err.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

#define HOSTS 9
#define PACKET_BYTES 1500
#define QUEUE_S 0.1
#define IDLE_S 0.5
#define SOURCE_AT 14 /* where an IPv4 header has the N of its source, 10.77.N.2 */

typedef struct packet {
    TAILQ_ENTRY(packet) link;
    double due_s;
    ssize_t size;
    uint8_t bytes[PACKET_BYTES];
} packet_t;

typedef struct host {
    double free_s;                       /* when its link has sent all queued packets */
    TAILQ_HEAD(packets, packet) packets; /* in the order in which they will arrive */
} host_t;

typedef struct paths {
    int tun;
    double delay_s, jitter_s, bytes_a_second, loss, repeat;
    bool reorder;
    size_t taken, lost;
    host_t hosts[HOSTS];
} paths_t;

static double now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec + (double) now.tv_nsec / 1e9;
}

static void packet_queue(const paths_t *self, host_t *source, const packet_t *original) {
    packet_t *packet = malloc(sizeof *packet);
    if (!packet)
        err(1, "malloc");
    *packet = *original;
    packet->due_s = source->free_s + self->delay_s + self->jitter_s * drand48();
    packet_t *before = TAILQ_LAST(&source->packets, packets);
    while (self->reorder && before && before->due_s > packet->due_s)
        before = TAILQ_PREV(before, packets, link);
    if (before)
        TAILQ_INSERT_AFTER(&source->packets, before, packet, link);
    else
        TAILQ_INSERT_HEAD(&source->packets, packet, link);
}

static void packets_take(paths_t *self) {
    packet_t packet = {0};
    while ((packet.size = read(self->tun, packet.bytes, PACKET_BYTES)) > 0) {
        if (packet.bytes[0] >> 4 != 4 || packet.bytes[SOURCE_AT] >= HOSTS)
            continue; /* the router's own, such as an IPv6 solicitation */
        host_t *source = &self->hosts[packet.bytes[SOURCE_AT]];
        double now = now_s(), begin = source->free_s > now ? source->free_s : now;
        self->taken++;
        if (drand48() < self->loss || begin - now > QUEUE_S) {
            self->lost++;
            continue;
        }
        source->free_s = begin + (double) packet.size / self->bytes_a_second;
        packet_queue(self, source, &packet);
        if (drand48() < self->repeat)
            packet_queue(self, source, &packet);
    }
}

/* Delivers the packets that are due, and returns when to call again. */
static double packets_give(paths_t *self) {
    double next_s = now_s() + IDLE_S;
    for (host_t *source = self->hosts; source < self->hosts + HOSTS; source++) {
        packet_t *packet = TAILQ_FIRST(&source->packets);
        while (packet && packet->due_s <= now_s()) {
            packet_t *next = TAILQ_NEXT(packet, link);
            if (write(self->tun, packet->bytes, (size_t) packet->size) < 0)
                self->lost++;
            TAILQ_REMOVE(&source->packets, packet, link);
            free(packet);
            packet = next;
        }
        if (packet && packet->due_s < next_s)
            next_s = packet->due_s;
    }
    return next_s;
}

int main(int argc, char **argv) {
    if (argc != 9)
        errx(2, "slow TUN_FD DELAY_S JITTER_S MBIT LOSS REPEAT REORDER SEED");
    paths_t self = {
        .tun = (int) strtol(argv[1], NULL, 10),
        .delay_s = strtod(argv[2], NULL),
        .jitter_s = strtod(argv[3], NULL),
        .bytes_a_second = strtod(argv[4], NULL) * 1e6 / 8,
        .loss = strtod(argv[5], NULL),
        .repeat = strtod(argv[6], NULL),
        .reorder = strtol(argv[7], NULL, 10) != 0,
    };
    srand48(strtol(argv[8], NULL, 10));
    for (size_t at = 0; at < HOSTS; at++)
        TAILQ_INIT(&self.hosts[at].packets);
    prctl(PR_SET_TIMERSLACK, 1UL);
    struct pollfd polled[] = {{STDIN_FILENO, POLLIN, 0}, {self.tun, POLLIN, 0}};
    while (!polled[0].revents) {
        packets_take(&self);
        double next_s = packets_give(&self), wait_s = next_s - now_s();
        struct timespec timeout = {.tv_nsec = wait_s > 0 ? (long) (wait_s * 1e9) : 0};
        ppoll(polled, 2, &timeout, NULL);
    }
    printf("%zu %zu\n", self.taken, self.lost);
    return 0;
}
