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
#include <sys/socket.h>
#include <unistd.h>

static char text[DRAX_NODE_DETAIL_BYTES];
static drax_t *store;

static void check(int error) {
    if (error) {
        fprintf(stderr, "%s\n", text[0] ? text : drax_error_text(error));
        exit(1);
    }
}

static void node_start(void) {
    drax_node_t *node;
    const char *exists = getenv("FLEET_EXISTS");
    drax_node_options_t *options = drax_node_options_new();
    check(options ? drax_node_options_set(options, "home", "data") : DRAX_ERR_NO_MEMORY);
    check(drax_node_options_set(options, "peer", "app:2380"));
    check(drax_node_options_set(options, "voters", "3"));
    check(drax_node_options_set(options, "key", "drax.key"));
    if (exists && exists[0] && strcmp(exists, "0") != 0)
        check(drax_node_options_set(options, "existing", "on"));
    check(drax_node_start(&node, options, text, sizeof text)); /* waits for the data */
    check(drax_node_store(node, &store));
    drax_node_options_destroy(&options);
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
        strcpy(text, "ok");
        int error = strstr(request, "GET /readyz ") ? 0 : greeting_read();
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
    signal(SIGPIPE, SIG_IGN);
    node_start();
    int listener = listener_open(8080);
    check(listener < 0 ? DRAX_ERR_SYSTEM : 0);
    for (;;) { /* until SIGTERM, which first hands the node's vote over */
        int client = accept(listener, NULL, NULL);
        if (client >= 0)
            request_serve(client);
    }
}
