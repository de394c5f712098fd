/* host_helper.c: see host_helper.h. */
#include "tests/embed/host_helper.h"

#include <assert.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

typedef struct {
    void *folder;
    char addr[32];
    pid_t node;
} host_t;

int host_setup(void **state) {
    static host_t host;
    assert_int_equal(node_folder_setup(&host.folder), 0);
    drax_node_options_t *options = node_options(host.folder, "node", NULL, host.addr);
    host.node = fork();
    if (host.node == 0) {
        drax_node_t *node;
        if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && drax_node_start(&node, options, NULL, 0) == 0)
            (void) drax_node_end_wait(node, DRAX_FOREVER, NULL, 0);
        _exit(1);
    }
    drax_node_options_destroy(&options);
    *state = &host;
    return host.node > 0 ? 0 : -1;
}

int host_teardown(void **state) {
    host_t *host = *state;
    if (host->node > 0 && kill(host->node, SIGKILL) == 0)
        (void) waitpid(host->node, NULL, 0);
    return node_folder_teardown(&host->folder);
}

drax_t *host_client(void **state) {
    const host_t *host = *state;
    drax_t *drax;
    assert_int_equal(drax_new(&drax, host->addr), 0);
    assert_int_equal(drax_timeout_set(drax, NODE_WAIT_MS), 0);
    return drax;
}

drax_lock_t *host_lock(drax_t *drax, const char *key, uint64_t ttl_ms) {
    drax_lock_t *lock;
    assert_int_equal(drax_lock_new(drax, DRAX_TEXT(key), ttl_ms, NULL, 0, &lock), 0);
    return lock;
}

pthread_t host_thread(void *(*run)(void *), void *arg) {
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, run, arg), 0);
    return thread;
}

void count_await(const atomic_int *count, int least) {
    uint64_t until_ms = clock_ms() + 2 * (uint64_t) NODE_WAIT_MS;
    while (*count < least && clock_ms() < until_ms)
        (void) usleep(1000);
    assert(*count >= least);
}

void child_await(pid_t pid) {
    int status = -1;
    assert_true(pid > 0);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

void error_store(void *arg, int error, const char *detail, const drax_result_t *result) {
    (void) detail, (void) result;
    *(atomic_int *) arg = error;
}
