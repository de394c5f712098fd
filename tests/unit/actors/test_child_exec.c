/* test_child_exec.c: a supervisor's child can execute an actor even without /proc, and reports the
 * reason if it cannot. */
#include "actors/draxd/child_exec.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "actors/draxd/process.h"
#include "tests/support/test.h"

/* NOLINTBEGIN(bugprone-reserved-identifier): this name is the linker's. */
int __wrap_execv(const char *path, char *const argv[]);
int __wrap_execv(const char *path, char *const argv[]) {
    (void) argv;
    errno = strcmp(path, "/proc/self/exe") == 0 ? ENOENT : EINVAL;
    return -1;
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Forks a child that executes `program_fd`. Stores its output in `said`, and returns its exit
 * code. */
static int run(int program_fd, char *said, size_t size) {
    static const log_t log = {.actor = "supervisor"};
    static const settings_t settings = {.home = "the home"};
    int pipes[2], status;
    assert_int_equal(pipe(pipes), 0);
    pid_t parent = getpid(), pid = fork();
    if (pid == 0) {
        (void) dup2(pipes[1], STDOUT_FILENO);
        (void) dup2(pipes[1], STDERR_FILENO);
        child_exec(&(child_exec_t){.settings = &settings,
                                   .log = &log,
                                   .actor = ACTOR_RAFT,
                                   .program_fd = program_fd,
                                   .parent = parent});
    }
    (void) close(pipes[1]);
    ssize_t got;
    size_t length = 0;
    while ((got = read(pipes[0], said + length, size - 1 - length)) > 0)
        length += (size_t) got;
    said[length] = '\0';
    (void) close(pipes[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WEXITSTATUS(status);
}

static void test_without_proc(void **state) {
    char said[4096];
    (void) state;
    int echo = open("/bin/echo", O_PATH | O_CLOEXEC);
    assert_int_equal(run(echo, said, sizeof said), 0);
    assert_ptr_equal(strstr(said, "raft --home the home"), said);
    (void) close(echo);
}

static void test_says_why(void **state) {
    char said[4096];
    (void) state;
    assert_int_equal(run(-1, said, sizeof said), EXIT_SOFTWARE);
    assert_non_null(strstr(said, "cannot run draxd as raft: "));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_without_proc),
        cmocka_unit_test(test_says_why),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
