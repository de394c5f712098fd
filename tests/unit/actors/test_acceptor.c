/* test_acceptor.c: pending connections are closed while accepting is paused, even if another thread
 * takes every descriptor that becomes free, as ZeroMQ's thread does. */
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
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

static void the_backlog_is_emptied_while_paused(void **state) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof address;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    struct pollfd waiting = {.fd = listener, .events = POLLIN};
    acceptor_t acceptor = {.listener = listener, .spare = dup(listener), .paused = true};
    pthread_t rival;
    (void) state;
    assert_int_equal(bind(listener, (struct sockaddr *) &address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *) &address, &size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(connect(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *) &address, size),
                     0);
    assert_int_equal(poll(&waiting, 1, 10000), 1);
    assert_int_equal(pthread_barrier_init(&barrier, NULL, 2), 0);
    assert_int_equal(pthread_create(&rival, NULL, rival_run, NULL), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, DESCRIPTORS}), 0);
    descriptors_take();

    acceptor_turn(&acceptor, 1);
    int left = poll(&waiting, 1, 0);
    closefrom(listener);
    assert_int_equal(left, 0);
    assert_int_equal(pthread_join(rival, NULL), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_backlog_is_emptied_while_paused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
