/* hasher.h: hashes and checks chosen passwords on other threads, because each takes about 60 ms.
 *
 * Anyone who reaches the port can ask for a check. So the queue is bounded, and is ordered by how
 * many jobs the same connection, and then the same address, had in it when a job was added. A flood
 * of guesses therefore mostly delays itself.
 *
 * All functions, and the callbacks, run on the thread of the event loop.
 */
#ifndef DRAX_ACTORS_ETCD_HASHER_H
#define DRAX_ACTORS_ETCD_HASHER_H

#include <stdint.h>

#include "broker/password/bcrypt.h"

#define HASHER_QUEUE_MAX 1024u

typedef enum {
    HASHING_DONE,   /* the hash was computed, or the password matches */
    HASHING_FAILED, /* libcrypt has failed, or the password does not match */
    HASHING_REFUSED /* the job has lost its place in the queue */
} hashing_outcome_t;

/* `hash` is the new hash, and is valid during the call. */
typedef void hashed_fn(void *hint, hashing_outcome_t outcome, const char *hash);

typedef struct hashing_spec {
    const char *password;
    const char *hash; /* to check the password against (bcrypt_matches); NULL: compute one */
    uint64_t connection, address;
    hashed_fn *hashed;
    void *hint;
} hashing_spec_t;

typedef struct hasher hasher_t;
typedef struct hashing hashing_t;

/* Returns NULL if it runs out of memory or descriptors. Threads are started on demand. */
hasher_t *hasher_new(void);
/* Waits for the jobs that are running. All jobs must have been reported or cancelled. */
void hasher_destroy(hasher_t **self);

/* Adds a job, and copies its texts. `*job` stands for it, and becomes NULL before the callback.
 * Returns false if there is no memory or no thread. */
bool hasher_add(hasher_t *self, const hashing_spec_t *spec, hashing_t **job);
/* The callback of `*job`, which may be NULL, will not be called. */
void hasher_cancel(hasher_t *self, hashing_t **job);

/* A descriptor that is readable while hasher_report has work. */
int hasher_fd(const hasher_t *self);
/* Calls the callbacks of the jobs that have ended. */
void hasher_report(hasher_t *self);

#endif
