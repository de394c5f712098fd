/* test_connection_table.c: which connections are closed when too many large requests arrive at
 * once. */
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/life/port/connection_table.h"
#include "tests/support/test.h"

#define HEAVY 6U /* connections of the first user; two more belong to another user */
#define CONNECTIONS (HEAVY + 2)
#define UPLOAD_BYTES ((size_t) 40 << 10)

static uint64_t user_of(void *hint, const sender_t *sender, uint64_t connection) {
    (void) hint;
    (void) sender;
    return connection;
}

/* Delivers `size` bytes of a request. */
static void upload(int client, int served, size_t size) {
    static char bytes[UPLOAD_BYTES];
    assert_int_equal(send(client, bytes, size, 0), size);
    assert_int_equal(recv(served, bytes, size, MSG_WAITALL), size);
}

static bool is_closed(int served) {
    return poll(&(struct pollfd){.fd = served, .events = POLLIN}, 1, 0) == 1;
}

static void a_user_keeps_the_uploads_that_fit_its_share(void **state) {
    (void) state;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    require(listener >= 0);
    int clients[CONNECTIONS], served[CONNECTIONS];
    connection_table_t *table = NULL;
    assert_int_equal(connection_table_new(&table, user_of, NULL), 0);
    assert_int_equal(bind(listener, (struct sockaddr *) &address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *) &address, &size), 0);
    assert_int_equal(listen(listener, 1), 0);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        clients[i] = socket(AF_INET, SOCK_STREAM, 0);
        require(clients[i] >= 0);
        assert_int_equal(connect(clients[i], (struct sockaddr *) &address, size), 0);
        served[i] = accept(listener, NULL, NULL);
        connection_table_record(table, served[i], &(envelope_t){.connection = i < HEAVY ? 1 : 2},
                                0);
    }
    connection_counts_t counts = connection_table_scan(table, listener);
    assert_int_equal(counts.connections, CONNECTIONS);
    assert_int_equal(counts.held, HEAVY);

    for (size_t i = 0; i < CONNECTIONS; i++) /* later connections have received fewer bytes */
        upload(clients[i], served[i], i == CONNECTIONS - 1 ? 1 : UPLOAD_BYTES - i);
    (void) connection_table_scan(table, listener);
    assert_int_equal(connection_table_close_uploads(table, (4 * UPLOAD_BYTES) - HEAVY), HEAVY - 2);
    for (size_t i = 0; i < CONNECTIONS; i++)
        assert_int_equal(is_closed(served[i]), i >= 2 && i < HEAVY);
    connection_table_destroy(&table);
    closefrom(listener);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_user_keeps_the_uploads_that_fit_its_share)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
