/* sigterm.c: see sigterm.h. */
#include "actors/node/sigterm.h"

#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/thread.h"
#include "drax_node.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static sigterm_entry_t *listed;
static sem_t signalled;
/* These name a process, so that they do not apply to a forked child. */
static _Atomic pid_t has_thread, has_signal;

[[noreturn]] static void process_end() {
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, SIGTERM);
    (void) signal(SIGTERM, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &only, nullptr);
    (void) raise(SIGTERM);
    _exit(128 + SIGTERM); /* the kernel does not deliver it to process 1 */
}

void drax_node_sigterm(int number) {
    (void) number;
    if (has_thread != getpid())
        process_end();
    has_signal = getpid();
    sem_post(&signalled);
}

bool sigterm_arrived() {
    return has_signal == getpid();
}

static void *sigterm_main(void *) {
    while (sem_wait(&signalled) != 0)
        ;
    pthread_mutex_lock(&lock); /* for good */
    for (const sigterm_entry_t *each = listed; each; each = each->next)
        (void) each->leave(each->hint, 0);
    for (const sigterm_entry_t *each = listed; each; each = each->next)
        (void) each->leave(each->hint, DRAX_FOREVER);
    process_end();
}

static void exit_delay() {
    while (sigterm_arrived())
        pause();
}

static void child_reset() {
    pthread_mutex_init(&lock, nullptr);
    listed = nullptr;
}

static void hooks_add() {
    (void) pthread_atfork(nullptr, nullptr, child_reset);
    (void) atexit(exit_delay);
}

void sigterm_list(sigterm_entry_t *entry) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, hooks_add);
    pthread_mutex_lock(&lock);
    entry->next = listed;
    listed = entry;
    struct sigaction found;
    sigaction(SIGTERM, nullptr, &found);
    pthread_t thread; /* also beside another handler, because that one may pass the signal on */
    if (has_thread != getpid() && sem_init(&signalled, 0, 0) == 0 &&
        thread_start(&thread, sigterm_main, nullptr)) {
        pthread_detach(thread);
        has_thread = getpid();
    }
    const struct sigaction ours = {.sa_handler = drax_node_sigterm,
                                   .sa_flags = SA_RESTART | SA_ONSTACK};
    if (found.sa_handler == SIG_DFL)
        sigaction(SIGTERM, &ours, nullptr);
    pthread_mutex_unlock(&lock);
}

void sigterm_unlist(sigterm_entry_t *entry) {
    if (!entry->leave)
        return;
    pthread_mutex_lock(&lock);
    sigterm_entry_t **at = &listed;
    while (*at != entry)
        at = &(*at)->next;
    *at = entry->next;
    pthread_mutex_unlock(&lock);
}
