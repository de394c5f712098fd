/* A reserved port is closed to other tests, and open to the test's own server. */
#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/support/ports.h"
#include "tests/support/test.h"

static bool can_listen(unsigned port, int reuse) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                        .sin_port = htons((uint16_t) port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    require(fd >= 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof reuse), 0);
    bool can =
        bind(fd, (const struct sockaddr *) &address, sizeof address) == 0 && listen(fd, 1) == 0;
    close(fd);
    return can;
}

static void port_stays_reserved_while_its_server_is_down(void **state) {
    (void) state;
    unsigned port = port_reserve();
    for (int start = 0; start < 2; start++) {
        assert_false(can_listen(port, 0));
        assert_true(can_listen(port, 1));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(port_stays_reserved_while_its_server_is_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
