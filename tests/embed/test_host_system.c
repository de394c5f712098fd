/* test_host_system.c: a node on a system whose listen() is slow, and which has no F_OFD_SETLK. */
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdarg.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/embed/host_helper.h"

#define REPLACES __attribute__((visibility("default")))
#define PORTS 2
#define LISTEN_US 50000

static sem_t listening;
static atomic_int listener, locks_refused;

static bool is_tcp(int fd) {
    int domain = 0;
    socklen_t size = sizeof domain;
    return getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_INET;
}

REPLACES int listen(int fd, int n) {
    if (is_tcp(fd)) {
        listener = fd;
        (void) sem_post(&listening);
        (void) usleep(LISTEN_US);
    }
    return (int) syscall(SYS_listen, fd, n);
}

REPLACES int fcntl(int fd, int cmd, ...) {
    va_list arguments;
    va_start(arguments, cmd);
    void *argument = va_arg(arguments, void *);
    va_end(arguments);
    if (cmd != F_OFD_SETLK)
        return (int) syscall(SYS_fcntl, fd, cmd, argument);
    locks_refused++;
    errno = EINVAL;
    return -1;
}

static void *forks_run(void *hint) {
    pid_t *children = hint;
    for (size_t i = 0; i < PORTS; i++) {
        (void) sem_wait(&listening);
        children[i] = fork();
        if (children[i] == 0)
            _exit(is_tcp(listener));
    }
    return NULL;
}

static void it_starts_and_no_child_keeps_a_port(void **state) {
    pid_t children[PORTS];
    drax_node_options_t *options = node_options(*state, "a", NULL, NULL);
    assert_int_equal(sem_init(&listening, 0, 0), 0);
    pthread_t thread = host_thread(forks_run, children);
    drax_node_t *node = node_up(*state, options);
    pthread_join(thread, NULL);
    drax_node_stop(&node);
    drax_node_options_destroy(&options);
    assert_true(locks_refused > 0);
    for (size_t i = 0; i < PORTS; i++)
        child_await(children[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_starts_and_no_child_keeps_a_port, node_folder_setup,
                                        node_folder_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
