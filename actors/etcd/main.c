/* main.c: drax-etcd, which serves etcd's v3 API as a client of its node's gateway. This file wires
 * the sockets, the transport and the services together, and runs their turns on one thread. */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>

#include "actors/draxd/helper_process.h"
#include "actors/etcd/services/services.h"
#include "actors/etcd/sockets.h"
#include "broker/base/clock.h"
#include "broker/base/minmax.h"

/* The parts of the process's memory limit. The rest is for malloc's overhead. */
#define TRANSPORT_MEMORY_DIVISOR 2u
#define SERVICES_MEMORY_DIVISOR 4u

enum { FD_SIGNALS, FD_SOCKETS, FD_SERVICES, FD_SNAPSHOTS, FD_HASHER, FD_COUNT };

typedef struct program {
    helper_process_t process;
    certificates_t *certificates; /* NULL without TLS */
    services_t *services;
    server_t *server;
    sockets_t *sockets;
    server_phase_t phase;
} program_t;

static uint64_t wall_s(void) {
    return clock_wall_ms() / 1000;
}

static bool certificates_open(program_t *self) {
    helper_process_t *process = &self->process;
    if (!process->settings.etcd_cert[0])
        return true;
    self->certificates =
        certificates_new(&process->settings, &process->log, process->stats, wall_s());
    return self->certificates != NULL;
}

static bool program_open(program_t *self) {
    helper_process_t *process = &self->process;
    self->services =
        services_new(&process->settings, process->gateway, process->stats, &process->log,
                     process->memory_bytes / SERVICES_MEMORY_DIVISOR, clock_now_ms());
    if (!self->services)
        return false;
    self->server = server_new(&(server_options_t){
        .handler = services_handler(self->services),
        .settings = &process->settings,
        .log = &process->log,
        .stats = process->stats,
        .node_stats = process->node_stats,
        .certificates = self->certificates,
        .memory_bytes = (size_t) (process->memory_bytes / TRANSPORT_MEMORY_DIVISOR),
        .connections_bytes = (size_t) memory_etcd_connections(process->node_bytes),
        .max_connections = sockets_max_connections(),
    });
    self->sockets = self->server ? sockets_new(self->server, process->listeners) : NULL;
    if (!self->sockets)
        log_error(&process->log, "cannot start: %s", strerror(errno));
    else
        server_set_availability(self->server, AVAILABILITY_STARTING, clock_now_ms());
    return self->sockets != NULL;
}

static void program_close(program_t *self) {
    if (self->server)
        server_end_calls(self->server, clock_now_ms());
    sockets_destroy(&self->sockets);
    server_destroy(&self->server);
    if (self->services)
        services_destroy(&self->services);
    certificates_destroy(&self->certificates);
}

static void program_reload(program_t *self) {
    services_reload(self->services);
    if (self->certificates)
        certificates_reload(self->certificates, wall_s());
}

/* Once a stop has ended the calls, the services must not undo anything for them. A client may be
 * repeating its Lock on another node already, where it takes over the same key. */
static bool services_run(const program_t *self) {
    return self->phase == SERVER_RUNNING || self->phase == SERVER_DRAINING;
}

static int wait_ms(const program_t *self, uint64_t now_ms) {
    uint64_t at_ms =
        MIN_OF(server_deadline(self->server, now_ms), helper_process_deadline(&self->process));
    if (services_run(self))
        at_ms = MIN_OF(at_ms, services_deadline(self->services, now_ms));
    return at_ms > now_ms ? (int) (at_ms - now_ms) : 0;
}

/* All requests that have arrived go to the gateway together, and all responses for a client are
 * written together. */
static void turn(program_t *self, bool sockets_ready, uint64_t now_ms) {
    server_set_logins_required(self->server, services_logins_required(self->services));
    if (sockets_ready)
        sockets_serve(self->sockets, now_ms);
    server_turn(self->server, now_ms);
    if (services_run(self))
        services_turn(self->services, now_ms);
    server_set_availability(self->server, services_availability(self->services), now_ms);
    server_turn(self->server, now_ms);
    sockets_flush(self->sockets, now_ms);
    helper_process_turn(&self->process, now_ms);
    if (self->certificates)
        certificates_check(self->certificates, now_ms, wall_s());
}

static int program_run(program_t *self) {
    struct pollfd fds[FD_COUNT] = {
        [FD_SIGNALS] = {.fd = self->process.signal_fd, .events = POLLIN},
        [FD_SOCKETS] = {.fd = sockets_fd(self->sockets), .events = POLLIN},
        [FD_SERVICES] = {.events = POLLIN},
        [FD_SNAPSHOTS] = {.events = POLLIN},
        [FD_HASHER] = {.events = POLLIN},
    };
    for (bool ready = false; self->phase != SERVER_STOPPED;) {
        if (!ready && services_ready(self->services)) {
            ready = true;
            helper_process_ready(&self->process);
        }
        fds[FD_SERVICES].fd = services_run(self) ? services_fd(self->services) : -1;
        fds[FD_SNAPSHOTS].fd = services_run(self) ? services_snapshot_fd(self->services) : -1;
        fds[FD_HASHER].fd = services_run(self) ? services_hasher_fd(self->services) : -1;
        if (poll(fds, FD_COUNT, wait_ms(self, clock_now_ms())) < 0 && errno != EINTR) {
            log_error(&self->process.log, "cannot wait for clients: %s", strerror(errno));
            return EX_SOFTWARE;
        }
        bool stop = fds[FD_SIGNALS].revents && helper_process_stop_requested(&self->process);
        if (helper_process_reload_requested(&self->process))
            program_reload(self);
        if (stop && self->phase == SERVER_RUNNING)
            sockets_stop_accepting(self->sockets);
        if (stop || self->phase != SERVER_RUNNING)
            self->phase = server_stop(self->server, clock_now_ms());
        turn(self, fds[FD_SOCKETS].revents != 0, clock_now_ms());
    }
    return EX_OK;
}

int main(int argc, char **argv) {
    program_t self = {0};
    int exit_code;
    if (!helper_process_open(&self.process, argc, argv, &exit_code))
        return exit_code;
    if (!certificates_open(&self))
        return EX_CONFIG;
    if (self.process.settings.command == SETTINGS_CHECK) {
        certificates_destroy(&self.certificates);
        return EX_OK;
    }
    exit_code = program_open(&self) ? program_run(&self) : EX_SOFTWARE;
    program_close(&self);
    return exit_code;
}
