/* busy.c: an application in C that embeds a node, as one of many instances of a fleet (crowd.py).
 *
 *   busy PAUSE_MS SETTING=VALUE...
 *
 * After each pause, it writes a new key, and now and then holds a lock for a moment. With a pause
 * of 0, it is idle after one write. SIGUSR1 makes it measure its calls. It prints these
 * lines, whose times are microseconds of CLOCK_MONOTONIC:
 *
 *   ready | wrote KEY | failed DETAIL | held TOKEN FROM UNTIL | measured PUT_P50 GET_P50
 */
#include <drax_node.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr unsigned WRITES_PER_LOCK = 5;
constexpr uint64_t LOCK_TTL_MS = 5000;
constexpr uint64_t LOCK_WAIT_MS = 500;
constexpr unsigned HOLD_US = 10000;
constexpr size_t MEASURED_CALLS = 1001;

static char detail[DRAX_NODE_DETAIL_BYTES];
static drax_t *store;

static void check(int error) {
    if (!error)
        return;
    fprintf(stderr, "busy: %s: %s\n", drax_error_text(error), detail);
    exit(1);
}

static uint64_t now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t) now.tv_sec * 1000000 + (uint64_t) now.tv_nsec / 1000;
}

static void log_print(void *, drax_log_level_t, const char *actor, const char *text) {
    fprintf(stderr, "%.3f %s: %s\n", (double) now_us() / 1e6, actor, text);
}

static void node_start(char **settings) {
    drax_node_t *node;
    drax_node_options_t *options = drax_node_options_new();
    check(options ? 0 : DRAX_ERR_NO_MEMORY);
    for (; *settings; settings++) {
        const char *name = strsep(settings, "=");
        check(*settings ? drax_node_options_set(options, name, *settings) : DRAX_ERR_USAGE);
    }
    drax_node_options_log_set(options, log_print, nullptr);
    check(drax_node_start(&node, options, detail, sizeof detail));
    check(drax_node_store(node, &store));
    drax_node_options_destroy(&options);
    check(drax_thread_start(store, DRAX_THREAD_DRIVES));
}

static bool key_write(unsigned number) {
    char key[64];
    const int size =
        snprintf(key, sizeof key, "written/%" PRIu64 "/%d/%u", now_us(), getpid(), number);
    if (drax_put(store, key, (size_t) size, DRAX_TEXT("x"), nullptr, nullptr) == 0) {
        printf("wrote %s\n", key);
        return true;
    }
    drax_error_detail(store, detail, sizeof detail);
    printf("failed %s\n", detail);
    return false;
}

/* It was certainly held from the first time to the second if it is still held afterwards. */
static void lock_hold(drax_lock_t *lock) {
    uint64_t token;
    if (drax_lock_take_grant(lock, LOCK_WAIT_MS, &token) != 0)
        return;
    const uint64_t from_us = now_us();
    (void) usleep(HOLD_US);
    const uint64_t until_us = now_us();
    if (drax_lock_held(lock))
        printf("held %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", token, from_us, until_us);
    (void) drax_lock_release(lock);
}

static int time_order(const void *one, const void *other) {
    const uint64_t first = *(const uint64_t *) one, second = *(const uint64_t *) other;
    return (first > second) - (first < second);
}

static uint64_t median_us(bool puts) {
    static uint64_t took_us[MEASURED_CALLS];
    for (size_t i = 0; i < MEASURED_CALLS; i++) {
        const uint64_t begin_us = now_us();
        check(puts ? drax_put(store, DRAX_TEXT("measured"), DRAX_TEXT("x"), nullptr, nullptr)
                   : drax_get(store, DRAX_TEXT("measured"), nullptr, nullptr));
        took_us[i] = now_us() - begin_us;
    }
    qsort(took_us, MEASURED_CALLS, sizeof *took_us, time_order);
    return took_us[MEASURED_CALLS / 2];
}

static void calls_measure(void) {
    const uint64_t put_us = median_us(true);
    printf("measured %" PRIu64 " %" PRIu64 "\n", put_us, median_us(false));
}

int main(int argc, char **argv) {
    sigset_t measure;
    drax_lock_t *lock;
    check(argc > 2 ? 0 : DRAX_ERR_USAGE);
    const long pause_ms = strtol(argv[1], nullptr, 10);
    const struct timespec pause = {pause_ms / 1000, pause_ms % 1000 * 1000000};
    sigemptyset(&measure);
    sigaddset(&measure, SIGUSR1);
    sigprocmask(SIG_BLOCK, &measure, nullptr);
    (void) setvbuf(stdout, nullptr, _IOLBF, 0);
    node_start(argv + 2);
    check(drax_lock_new(store, DRAX_TEXT("lock"), LOCK_TTL_MS, nullptr, 0, &lock));
    puts("ready");
    while (!key_write(0))
        (void) sleep(1);
    for (unsigned number = 1;; number++) { /* until SIGTERM, which the library handles */
        const int got = sigtimedwait(&measure, nullptr, pause_ms ? &pause : nullptr);
        if (got == SIGUSR1)
            calls_measure();
        if (pause_ms)
            key_write(number);
        if (pause_ms && (number + (unsigned) getpid()) % WRITES_PER_LOCK == 0)
            lock_hold(lock);
    }
}
