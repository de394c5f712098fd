/* host_helper.h: helpers for the tests of a client in a demanding host program: functions that
 * wait, and a node in a separate process, so that the test's process is idle unless the client is
 * busy. */
#ifndef DRAX_TESTS_HOST_HELPER_H
#define DRAX_TESTS_HOST_HELPER_H

#include <stdatomic.h>
#include <sys/types.h>

#include "tests/embed/node_helper.h"
#include "tests/support/test.h"

#define HOST_THREADS 16
#define HOST_TTL_MS 600000 /* a lock that no test outlives */

/* cmocka's setup and teardown of a group. Before the process has threads. */
int host_setup(void **state);
int host_teardown(void **state);

drax_t *host_client(void **state);
drax_lock_t *host_lock(drax_t *drax, const char *key, uint64_t ttl_ms);
pthread_t host_thread(void *(*run)(void *), void *arg);

/* Waits until *count is at least `least`; aborts when that takes too long. */
void count_await(const atomic_int *count, int least);
/* Waits for a child, which must end with 0. */
void child_await(pid_t pid);

/* A drax_done_fn that stores the error in the atomic_int at `arg`. */
drax_done_fn error_store;

#endif
