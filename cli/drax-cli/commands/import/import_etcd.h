/* import_etcd.h: `import --from-etcd`, which copies the contents of a running etcd.
 *
 *   import_etcd.c     the steps, and the check that nobody still uses etcd
 *   import_keys.c     writing keys, and the marker of an unfinished import
 *   import_leases.c   granting leases
 *   import_users.c    copying users and roles
 *   import_source.c   reading from etcd
 *   import_renewals.c renewing the leases until the import ends
 *   import_failure.c  the first failure
 *
 * A function that returns bool has called migration_fail if it returns false.
 *
 * Invariants
 *  1. All keys are read at one revision of etcd, and Drax's revision is above it before the first
 *     key is written.
 *  2. The key MIGRATION_MARKER exists until the import has succeeded, and each batch of keys
 *     rewrites it. So a key with a higher index than the marker's is not from an import, and a
 *     repeated import deletes no such key.
 *  3. A batch is applied only if the marker has the index that this import gave it. So a later
 *     import ends an earlier one.
 */
#ifndef DRAX_CLI_IMPORT_ETCD_H
#define DRAX_CLI_IMPORT_ETCD_H

#include "actors/etcd/transport/methods.h"
#include "cli/drax-cli/commands/import/grpc_client.h"
#include "cli/drax-cli/commands/import/import_access.h"
#include "cli/drax-cli/commands/io/pages.h"
#include "cli/drax-cli/commands/progress.h"

#define MIGRATION_MARKER "drax-import-unfinished"

typedef struct migration_settings {
    grpc_settings_t etcd;
    const char *user, *password; /* NULL: no login */
    const char *prefix;          /* "": all keys */
    uint64_t observe_ms;         /* etcd must be unused for at least this long */
    bool open;                   /* Drax may lack the authentication that etcd has */
    bool allow_writes, progress;
} migration_settings_t;

/* Returns an exit code. */
int migration_run(drax_t *drax, const migration_settings_t *settings);

/* ---- the rest is shared by those files ---- */

/* A key of etcd. It borrows its bytes. */
typedef struct pair {
    slice_t key, value;
    int64_t lease; /* 0: none */
    uint64_t created, modified;
} pair_t;

typedef struct pairs {
    pair_t *items;
    size_t count, capacity;
} pairs_t;

typedef struct imported_lease {
    struct migration *migration;
    int64_t id;
    uint64_t number;      /* in Drax; 0: it had already ended in etcd */
    uint64_t ttl_ms;      /* as granted */
    uint64_t renew_ms;    /* when to renew it in Drax */
    uint64_t deadline_ms; /* unless somebody renews it, it ends in etcd before this time */
} imported_lease_t;

typedef struct migration {
    const migration_settings_t *settings;
    bound_t start, end; /* of the keys to import */
    progress_t progress;
    int code; /* the exit code of the first failure */
    char failure[800];

    grpc_t *etcd;
    char *token;  /* owned; NULL: not logged in */
    bool reached; /* etcd has answered once, so a failure may be temporary */

    drax_t *drax;
    drax_options_t *options;
    uint64_t marker_index; /* 0: there is no marker */
    uint64_t written, refused, expired;
    uint64_t uncounted; /* of the written keys, those that have the names of the daily backup's */
    pairs_t waiters;    /* keys of locks and elections, which are written last; owns their bytes */

    void *leases_by_id; /* a tree of search.h */
    imported_lease_t **leases;
    size_t lease_count, lease_capacity;
    uint64_t renew_ms; /* no lease has to be renewed earlier */
    bool leases_owned; /* the cluster is too old for leases without an owner */

    access_import_t access;
    const char *users_omitted; /* why the users and roles were not copied; NULL: they were */
    bool protected;            /* etcd has authentication enabled */
    bool exposed;              /* and Drax has not */
} migration_t;

/* ---- import_failure.c ---- */

/* Keeps the first failure. Each returns false. */
bool migration_fail(migration_t *self, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
bool migration_out_of_memory(migration_t *self);
/* The same for a call to Drax, but it returns true if `error` is 0. */
bool migration_check(migration_t *self, int error, const char *action);

/* ---- import_renewals.c ---- */

/* Call this when the lease has been granted or renewed. */
void renewal_schedule(migration_t *self, imported_lease_t *lease);
/* Renews the leases for which it is time. */
bool leases_renew_due(migration_t *self);
bool leases_renew_all(migration_t *self);

/* ---- import_source.c ---- */

typedef struct source_state {
    uint64_t revision, keys; /* the number of keys to import */
} source_state_t;

typedef struct source_lease {
    int64_t left_s; /* rounded down; negative if the lease has ended */
    uint64_t granted_s;
} source_lease_t;

/* The pairs are borrowed until it returns. It may call the source_ functions. */
typedef bool source_page_fn(migration_t *self, pairs_t *page, void *hint);
typedef bool source_lease_fn(migration_t *self, int64_t id);

/* As grpc_call, but it logs in again and repeats the call if that may help. A `request` of NULL is
 * a message without fields. */
void *source_call(migration_t *self, etcd_method_t method, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *response_type, int *status);
/* The same for a call that must succeed. It has called migration_fail if it returns NULL. */
void *source_read(migration_t *self, etcd_method_t method, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *response_type);
bool source_status_check(migration_t *self, int status);
bool source_login(migration_t *self);
/* Whether etcd has authentication enabled. If it has, this may leave a failed login in its log. */
bool source_checks_passwords(migration_t *self);
bool source_state_read(migration_t *self, source_state_t *out);
/* Reads all keys to import as they were at that state, in pages. */
bool source_pages_visit(migration_t *self, const source_state_t *state, source_page_fn *visit,
                        void *hint);
bool source_lease_read(migration_t *self, int64_t id, source_lease_t *out);
bool source_leases_visit(migration_t *self, source_lease_fn *visit);

/* ---- import_keys.c ---- */

/* Refuses a store that has keys in the range, except those of an unfinished import. */
bool keys_target_check(migration_t *self);
/* Writes the marker, and deletes what an unfinished import has left. */
bool keys_begin(migration_t *self);
/* Writes a page, apart from the keys of locks and elections. It reorders the page. */
bool keys_page_write(migration_t *self, pairs_t *page);
/* Writes those keys, in the order in which they were created. */
bool keys_waiters_write(migration_t *self);
/* Checks the number of keys, and deletes the marker. */
bool keys_finish(migration_t *self);
void keys_free(migration_t *self);

/* ---- import_users.c ---- */

/* Sets `protected`. Fails if only etcd has authentication enabled, unless that is meant. */
bool users_protection_check(migration_t *self);
bool users_copy(migration_t *self);
/* Says what was copied, and what was left out. */
void users_report(const migration_t *self);

/* ---- import_leases.c ---- */

/* Grants the lease in Drax, unless that has been done. NULL after a failure. */
const imported_lease_t *lease_import(migration_t *self, int64_t id);
/* The same for all leases of etcd. */
bool leases_import_all(migration_t *self);
/* Finds a lease that a client has renewed in etcd since it was imported; 0: there is none. */
bool leases_renewed_find(migration_t *self, int64_t *id);
void leases_free(migration_t *self);

#endif
