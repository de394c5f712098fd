/* test_parent_only.c: a forked child loses the listed descriptors, and no others. */
#include <fcntl.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/parent_only.h"
#include "tests/support/test.h"

#define MANY_FILES 2000

static char lock_path[64];
static int rival; /* another descriptor of that file */
static unsigned forks_wanted;

static bool child_has(int fd) {
    int status;
    pid_t pid = fork();
    if (pid == 0)
        _exit(fcntl(fd, F_GETFD) >= 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return status != 0;
}

/* Replaces libc's, to fork after a file was opened and before it is listed. */
int statx(int dirfd, const char *path, int flags, unsigned mask, struct statx *buf) {
    if (forks_wanted > 0) {
        forks_wanted--;
        assert_true(child_has(dirfd));
    }
    return (int) syscall(SYS_statx, dirfd, path, flags, mask, buf);
}

static void a_lock_stays_with_the_parent_until_it_closes(void **unused) {
    (void) unused;
    int fd = parent_only_open(lock_path, O_RDWR), copy = dup(fd);
    assert_int_equal(flock(fd, LOCK_EX | LOCK_NB), 0);
    assert_false(child_has(fd));
    assert_true(child_has(rival));
    assert_int_equal(flock(rival, LOCK_EX | LOCK_NB), -1);
    parent_only_close(&fd);
    assert_int_equal(flock(rival, LOCK_EX | LOCK_NB), 0);
    assert_int_equal(close(copy), 0);
}

static void a_reused_number_is_left_alone(void **unused) {
    (void) unused;
    int fd = parent_only_open(lock_path, O_RDWR), number = fd;
    assert_int_equal(dup2(STDERR_FILENO, fd), fd);
    assert_true(child_has(fd));
    parent_only_close(&fd);
    assert_int_equal(dup2(rival, number), number);
    assert_true(child_has(number));
    assert_int_equal(close(number), 0);
}

static void a_fork_repeats_an_open_but_not_forever(void **unused) {
    (void) unused;
    forks_wanted = 101;
    int fd = parent_only_open(lock_path, O_RDWR);
    assert_int_equal(forks_wanted, 1);
    forks_wanted = 0;
    assert_true(fd >= 0);
    parent_only_close(&fd);
}

static int listener_new(struct sockaddr_in *address) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    require(fd >= 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *) address, sizeof *address), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *) address, &(socklen_t){sizeof *address}),
                     0);
    assert_int_equal(listen(fd, 1), 0);
    return fd;
}

static void a_port_is_known_by_its_socket(void **unused) {
    (void) unused;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = listener_new(&address), copy = dup(listener), hosts = listener_new(&address);
    parent_only_port(listener);
    parent_only_prune();
    assert_false(child_has(listener) || child_has(copy));
    assert_int_equal(dup2(hosts, listener), listener);
    assert_true(child_has(listener));
    assert_int_equal(close(listener) | close(copy) | close(hosts), 0);
}

static void a_socket_is_found_behind_many_files(void **unused) {
    (void) unused;
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = limit.rlim_max;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = listener_new(&address), files[MANY_FILES];
    parent_only_port(listener);
    for (size_t i = 0; i < MANY_FILES; i++)
        assert_true((files[i] = dup(rival)) >= 0);
    int late = dup(listener);
    assert_true(late > files[MANY_FILES - 1]);
    assert_false(child_has(late));
    for (size_t i = 0; i < MANY_FILES; i++)
        assert_int_equal(close(files[i]), 0);
    assert_int_equal(close(listener) | close(late), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lock_stays_with_the_parent_until_it_closes),
        cmocka_unit_test(a_reused_number_is_left_alone),
        cmocka_unit_test(a_fork_repeats_an_open_but_not_forever),
        cmocka_unit_test(a_port_is_known_by_its_socket),
        cmocka_unit_test(a_socket_is_found_behind_many_files)};
    rival = memfd_create("lock", 0);
    snprintf(lock_path, sizeof lock_path, "/proc/self/fd/%d", rival);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
