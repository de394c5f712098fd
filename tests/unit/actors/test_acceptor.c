/* test_acceptor.c: a paused port drops connection attempts. Its pending connections are closed,
 * even if another thread takes every descriptor that becomes free, as ZeroMQ's thread does. */
#include <linux/capability.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "actors/life/port/acceptor.h"
#include "tests/support/test.h"

#define DESCRIPTORS 64

static pthread_barrier_t barrier;

static void descriptors_take(void) {
    while (dup(STDERR_FILENO) >= 0) {
    }
}

static void *rival_run(void *hint) {
    pthread_barrier_wait(&barrier);
    descriptors_take();
    pthread_barrier_wait(&barrier);
    return hint;
}

int accept_late(int fd, void *address, void *size) __asm__("__wrap_accept");

int accept_late(int fd, void *address, void *size) {
    static bool met;
    for (int i = 0; i < 2 && !met; i++)
        pthread_barrier_wait(&barrier);
    met = true;
    return accept4(fd, (struct sockaddr *) address, size, 0);
}

static int listener_open(struct sockaddr_in *address) {
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof *address;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    require(listener >= 0);
    assert_int_equal(bind(listener, (struct sockaddr *) address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *) address, &size), 0);
    assert_int_equal(listen(listener, 1), 0);
    return listener;
}

static void the_backlog_is_emptied_while_paused(void **state) {
    struct sockaddr_in address;
    int listener = listener_open(&address);
    struct pollfd waiting = {.fd = listener, .events = POLLIN};
    acceptor_t acceptor = {.listener = listener, .spare = dup(listener), .paused = true};
    pthread_t rival;
    (void) state;
    int client = socket(AF_INET, SOCK_STREAM, 0);
    require(client >= 0);
    assert_int_equal(connect(client, (struct sockaddr *) &address, sizeof address), 0);
    assert_int_equal(poll(&waiting, 1, 10000), 1);
    assert_int_equal(pthread_barrier_init(&barrier, NULL, 2), 0);
    assert_int_equal(pthread_create(&rival, NULL, rival_run, NULL), 0);
    descriptors_take();

    acceptor_turn(&acceptor, 1);
    int left = poll(&waiting, 1, 0);
    closefrom(listener);
    assert_int_equal(left, 0);
    assert_int_equal(pthread_join(rival, NULL), 0);
}

static void capabilities_drop(void) {
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
    assert_int_equal(syscall(SYS_capset, &header, none), 0);
}

static void a_port_pauses_and_resumes_without_privileges(void **state) {
    struct sockaddr_in address;
    int listener = listener_open(&address);
    struct pollfd client = {.fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0),
                            .events = POLLOUT};
    const log_t log = {.level = LOG_LEVEL_ERROR, .actor = "test"};
    acceptor_t acceptor = {.listener = listener, .spare = dup(listener), .log = &log};
    (void) state;
    require(client.fd >= 0);
    assert_int_equal(setsockopt(client.fd, IPPROTO_IP, IP_TTL, &(int){64}, sizeof(int)), 0);
    capabilities_drop();
    descriptors_take();
    acceptor_turn(&acceptor, 1);
    closefrom(acceptor.spare + 1);
    assert_int_equal(connect(client.fd, (struct sockaddr *) &address, sizeof address), -1);
    assert_int_equal(poll(&client, 1, 200), 0);

    acceptor_turn(&acceptor, 1 + ACCEPTOR_CHECK_MS);
    assert_int_equal(poll(&client, 1, 30000), 1);
    assert_int_equal(client.revents, POLLOUT);
    closefrom(listener);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_backlog_is_emptied_while_paused),
        cmocka_unit_test(a_port_pauses_and_resumes_without_privileges),
    };
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, DESCRIPTORS}), 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
