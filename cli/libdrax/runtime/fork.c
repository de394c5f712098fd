/* fork.c: see fork.h. */
#include "cli/libdrax/runtime/fork.h"

#include "cli/libdrax/runtime/context.h"

static pthread_once_t handlers_once = PTHREAD_ONCE_INIT;
static bool handlers_installed;
static pthread_mutex_t clients_lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, drax) clients = LIST_HEAD_INITIALIZER(clients);

static void all_lock(void) {
    (void) pthread_mutex_lock(&clients_lock);
    for (drax_t *client = LIST_FIRST(&clients); client; client = LIST_NEXT(client, of_process))
        (void) pthread_mutex_lock(&client->lock);
    context_lock();
}

static void all_unlock(void) {
    context_unlock();
    for (drax_t *client = LIST_FIRST(&clients); client; client = LIST_NEXT(client, of_process))
        (void) pthread_mutex_unlock(&client->lock);
    (void) pthread_mutex_unlock(&clients_lock);
}

/* The other threads do not exist in the child, and their stacks will be reused. */
static void child_begin(void) {
    for (drax_t *client = LIST_FIRST(&clients); client; client = LIST_NEXT(client, of_process)) {
        client->inherited = true;
        client->driven = false;
        client->waiters = NULL;
        client->thread_count = 0;
        callbacks_inherit(&client->callbacks);
        wakeup_close(&client->wakeup);
    }
    all_unlock();
}

static void handlers_install(void) {
    handlers_installed = pthread_atfork(all_lock, all_unlock, child_begin) == 0;
}

int fork_prepare(void) {
    (void) pthread_once(&handlers_once, handlers_install);
    return handlers_installed ? 0 : DRAX_ERR_NO_MEMORY;
}

void fork_register(drax_t *client) {
    (void) pthread_mutex_lock(&clients_lock);
    LIST_INSERT_HEAD(&clients, client, of_process);
    (void) pthread_mutex_unlock(&clients_lock);
}

void fork_unregister(drax_t *client) {
    (void) pthread_mutex_lock(&clients_lock);
    LIST_REMOVE(client, of_process);
    (void) pthread_mutex_unlock(&clients_lock);
}
