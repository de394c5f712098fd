/* test_name_watch.c: which results of a lookup make the supervisor restart a process. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <poll.h>

#include "actors/draxd/name_watch.h"
#include "tests/support/name_server.h"
#include "tests/support/test.h"

/* The fake machine has these two addresses, and the process listens on the first. */
#define OLD "192.0.2.1"
#define NEW "192.0.2.2"
#define ELSEWHERE "192.0.2.3"
#define TIMEOUT_MS 60000

// NOLINTBEGIN(bugprone-reserved-identifier)
int __wrap_getifaddrs(struct ifaddrs **out);
void __wrap_freeifaddrs(struct ifaddrs *interfaces);
int __wrap_bind(int fd, const struct sockaddr_in *address, socklen_t size);

int __wrap_getifaddrs(struct ifaddrs **out) {
    static struct sockaddr_in old = {.sin_family = AF_INET}, new = {.sin_family = AF_INET};
    static struct ifaddrs second = {.ifa_addr = (struct sockaddr *) &new};
    static struct ifaddrs first = {.ifa_addr = (struct sockaddr *) &old, .ifa_next = &second};
    old.sin_addr.s_addr = inet_addr(OLD);
    new.sin_addr.s_addr = inet_addr(NEW);
    *out = &first;
    return 0;
}

void __wrap_freeifaddrs(struct ifaddrs *interfaces) {
    (void) interfaces;
}

int __wrap_bind(int fd, const struct sockaddr_in *address, socklen_t size) {
    (void) fd;
    (void) size;
    errno = ntohs(address->sin_port) < IPPORT_RESERVED ? EACCES : EADDRINUSE;
    return errno == EACCES || address->sin_addr.s_addr == inet_addr(OLD) ? -1 : 0;
}
// NOLINTEND(bugprone-reserved-identifier)

/* Runs the watch's next lookup to its end. */
static bool moved(name_watch_t *watch) {
    uint64_t now_ms = watch->next_ms;
    name_server_silence(true);
    assert_false(name_watch_turn(watch, now_ms));
    name_server_silence(false);
    if (watch->lookup) {
        struct pollfd ended = {.fd = lookup_fd(watch->lookup), .events = POLLIN};
        assert_int_equal(poll(&ended, 1, TIMEOUT_MS), 1);
    }
    return name_watch_turn(watch, now_ms);
}

static void only_an_unserved_address_of_this_machine_is_a_move(void **state) {
    (void) state;
    name_watch_t watch = {.addresses = "me.test:2380"};
    const char *const harmless[] = {OLD,       NULL,          "127.0.1.1",
                                    ELSEWHERE, (NEW "," OLD), (ELSEWHERE "," NEW)};
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++) {
        name_server_set("me.test", harmless[i]);
        assert_false(moved(&watch));
    }
    name_server_set("me.test", NEW);
    assert_true(moved(&watch));
}

static void a_port_that_cannot_be_probed_has_not_moved(void **state) {
    (void) state;
    name_server_set("me.test", OLD);
    assert_false(moved(&(name_watch_t){.addresses = "me.test:443"}));
}

static void the_addresses_of_a_list_take_turns(void **state) {
    (void) state;
    name_watch_t watch = {.addresses = NEW ":2379,me.test:2379"};
    name_server_set("me.test", NEW);
    for (int round = 0; round < 2; round++) {
        assert_false(moved(&watch));
        assert_true(moved(&watch));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_unserved_address_of_this_machine_is_a_move),
        cmocka_unit_test(a_port_that_cannot_be_probed_has_not_moved),
        cmocka_unit_test(the_addresses_of_a_list_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
