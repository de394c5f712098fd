/* fleet.c: one instance of a fleet, which serves the value of a key. docs/FLEETS.md says how to
 * deploy it.
 *
 *   cc fleet.c -o fleet $(pkg-config --cflags --libs drax_node)
 */
#include <drax_node.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

static char text[DRAX_NODE_DETAIL_BYTES];
static drax_node_t *node;
static drax_t *store;

static void check(int error) {
    if (error) {
        fprintf(stderr, "%s\n", text[0] ? text : drax_error_text(error));
        exit(1);
    }
}

static void node_start(void) {
    const char *exists = getenv("FLEET_EXISTS");
    drax_node_options_t *options = drax_node_options_new();
    check(options ? drax_node_options_set(options, "home", "data") : DRAX_ERR_NO_MEMORY);
    check(drax_node_options_set(options, "peer", "app:2380"));
    check(drax_node_options_set(options, "voters", "3"));
    check(drax_node_options_set(options, "key", "drax.key"));
    if (exists && exists[0] && strcmp(exists, "0") != 0)
        check(drax_node_options_set(options, "existing", "on"));
    check(drax_node_start(&node, options, text, sizeof text));
    check(drax_node_store(node, &store));
    drax_node_options_destroy(&options);
}

static int readiness_probe(void) {
    int error = drax_node_ready_wait(node, 500);
    drax_node_explain(node, text, sizeof text);
    return error;
}

static int greeting_read(void) {
    drax_result_t *result = NULL;
    size_t size = 0;
    int error = drax_get(store, DRAX_TEXT("greeting"), NULL, &result);
    const char *value = error ? drax_error_text(error) : drax_result_value(result, &size);
    snprintf(text, sizeof text, "%.*s", (int) (error ? strlen(value) : size), value);
    drax_result_destroy(&result);
    return error;
}

/* This stands in for your HTTP server. */
static void request_serve(int client) {
    char request[4096] = "";
    if (poll(&(struct pollfd){client, POLLIN, 0}, 1, 1000) > 0 &&
        read(client, request, sizeof request - 1) > 0) {
        int error = strstr(request, "GET /readyz ") ? readiness_probe() : greeting_read();
        dprintf(client, "HTTP/1.0 %s\r\n\r\n%s\n", error ? "503 Unavailable" : "200 OK", text);
    }
    close(client);
}

static int listener_open(uint16_t port) {
    const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    bool failed = bind(fd, (const struct sockaddr *) &any, sizeof any) || listen(fd, SOMAXCONN);
    return failed ? -1 : fd;
}

int main(void) {
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    sigprocmask(SIG_BLOCK, &stop, NULL);
    signal(SIGPIPE, SIG_IGN);
    node_start();
    enum { HTTP, STOP, COUNT };
    struct pollfd fds[COUNT] = {{listener_open(8080), POLLIN, 0},
                                {signalfd(-1, &stop, 0), POLLIN, 0}};
    check(fds[HTTP].fd < 0 || fds[STOP].fd < 0 ? DRAX_ERR_SYSTEM : 0);
    while (poll(fds, COUNT, -1) >= 0 && !fds[STOP].revents) {
        int client = accept(fds[HTTP].fd, NULL, NULL);
        if (client >= 0)
            request_serve(client);
    }
    drax_destroy(&store);
    drax_node_stop(&node); /* hands its vote over */
    return 0;
}
