/* drax_node.h: a node of a Drax cluster inside a program.
 *
 *     drax_node_options_t *options = drax_node_options_new();
 *     drax_node_t *node;
 *     drax_t *store;
 *     char why[DRAX_NODE_DETAIL_BYTES];
 *     drax_node_options_set(options, "home", "/var/lib/app/drax");
 *     if (drax_node_start(&node, options, why, sizeof why) == 0 &&
 *         drax_node_ready_wait(node, 10000) == 0 && drax_node_store(node, &store) == 0) {
 *         drax_put(store, "a", 1, "b", 1, NULL, NULL);
 *         drax_destroy(&store);
 *     }
 *     drax_node_stop(&node);
 *     drax_node_options_destroy(&options);
 *
 * The three actors that draxd runs as processes share two threads here; the protocol, the files and
 * what is promised are the same, and nodes in programs and draxd processes form clusters together.
 * A process may hold any number of nodes, of the same cluster or of several.
 *
 * Conventions
 *  1. Those of drax.h: 0 or a negative DRAX_ERR_… code, `T **out` gives, times in milliseconds.
 *  2. Nothing here handles or sends signals (the node's threads block all of them, and a broken
 *     connection raises none), exits, prints, reads the environment, or changes the working
 *     directory, the umask or limits. An expected failure is returned or told. The one
 *     exception is SIGTERM with the setting "voters", see drax_node_sigterm.
 *  3. A node does not survive fork(): in the child its functions give DRAX_ERR_CLOSED and
 *     drax_node_stop does nothing. The child keeps neither the locks nor the ports, and may
 *     start nodes of its own. EMBEDDED-NODES.md has the exceptions.
 *  4. dlclose leaves this library, and libdrax, loaded.
 */
#ifndef DRAX_NODE_H
#define DRAX_NODE_H

#include <stdio.h>

#include "drax.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Enough for any sentence about a failure, with the path of a home in it. */
#define DRAX_NODE_DETAIL_BYTES 4608

typedef struct drax_node drax_node_t;
typedef struct drax_node_options drax_node_options_t;

/* ---- options ---- */

/* An empty set of options, which may be used for any number of nodes; NULL when out of memory. The
 * caller ends it with drax_node_options_destroy, which allows a NULL *self; a node does not need it
 * after drax_node_start. */
DRAX_API drax_node_options_t *drax_node_options_new(void);
DRAX_API void drax_node_options_destroy(drax_node_options_t **self);

/* A setting of draxd, by the name of its flag without the dashes, and its value as text; both are
 * copied. "home" must be set; a relative one is taken from the working directory at the start.
 *
 *   home            directory with all state of the node; made when it is missing
 *   addr            HOST:PORT for clients and joining nodes     127.0.0.1:2380
 *   raft-addr       HOST:PORT for peers                         host of addr, its port + 1
 *   advertise, raft-advertise   what others are told to connect to     the two above
 *   peer            addr of active nodes to join, separated by commas; may be set more than once
 *   voters          3, 5 or 7: the cluster is a fleet that manages its own members, and `peer` may
 *                   be one host name for all of its instances                      none
 *   start-wait      with `voters`: how long a first start waits for the data       5min
 *   stop-wait       with `voters`: how long a needed voter waits to be replaced    25s
 *                   On loopback, both default to 0
 *   existing        on: a node with an empty home only joins, and never bootstraps off
 *   key             the cluster secret file (drax_key_new)      none: only on loopback
 *   open            on: serve other machines without `key`, and keep `key` from securing an
 *                   existing store                                                 off
 *   max-request     largest request in bytes                    1572864
 *   quota           size of the state at which writes that add data are refused     none
 *   memory          what the node sizes its buffers for, such as 128MiB; not a flag of draxd.
 *                   Without it, caches and write buffers follow the control group's limit
 *   history-size    how much history to keep for watches, 1MiB to 8GiB             64MiB
 *   history-age     keep changes this long, even beyond the default history-size   0
 *   history-previous   keep previous values, for reads at a revision: on or off    off
 *   election-timeout   how long a leader may be silent, 500ms to 10s               800ms
 *   group-commit       how long the leader may wait to commit writes together      0
 *   power-loss-wait    how long to wait for missing members after a power loss, or forever   30s
 *   witness-dir     a directory outside `home`, for files that detect restores of it and a disk
 *                   that is not mounted, or none. Default: $XDG_STATE_HOME/drax or
 *                   ~/.local/state/drax, where an unbound node notes only its disk
 *   log-level       error, warning, info or debug               info
 *
 * A name or value that is not right is told by drax_node_start. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_node_options_set(drax_node_options_t *self, const char *name, const char *value);

/* True: no port is bound, so that only drax_node_store and clients of the home, such as drax-cli,
 * reach the node: a cluster of one. What addr and raft-addr say is recorded all the same, and
 * counts when the home is opened otherwise. */
DRAX_API void drax_node_options_unbound_set(drax_node_options_t *self, bool unbound);

/* A node without ports first removes the keys that have expired while its store was closed, which
 * can take many seconds. drax_node_start and drax_node_standby_start wait for that, so that the
 * first call does not time out. False: they do not wait, for a program that wants to be able to
 * give up, for example at a signal. Before its first call, it then polls drax_node_starting or
 * drax_node_standby_starting. False also skips the wait of a fleet's first start, which the program
 * then does with drax_node_start_poll or drax_node_standby_start_poll. */
DRAX_API void drax_node_options_start_wait_set(drax_node_options_t *self, bool wait);

/* A node has a port for clients and joining nodes (addr), and one for its peers (raft-addr). */
typedef enum { DRAX_PORT_CLIENTS, DRAX_PORT_PEERS } drax_node_port_t;

/* Tells the node how to reach `port` of another node, whose advertised HOST:PORT is `address`.
 * Writes the path of a listening Unix stream socket to `path`, or @NAME for an abstract one. The
 * program forwards each connection to that socket to the other node, and closes it if it cannot.
 * After false, the node asks again later.
 *
 * The node asks repeatedly. Keep the socket open until drax_node_stop has returned, or until it has
 * been neither named nor used for 30 s. Called by the node's threads, and by
 * those of its clients: it must be thread-safe, must not wait, must not take a lock that callers
 * hold, and must not call the node or a client. */
typedef bool drax_node_route_fn(void *hint, drax_node_port_t port, const char *address, char *path,
                                size_t path_size);

/* Makes the program carry all of the node's connections, for example over TLS. The node binds no
 * TCP port, opens no TCP connection and resolves no name but a fleet's "peer". It connects through
 * `route`, and the program passes incoming connections to drax_node_connect. The settings
 * "advertise" and "raft-advertise" are what other nodes pass to their `route`, and may be equal.
 * NULL: use TCP. */
DRAX_API void drax_node_options_transport_set(drax_node_options_t *self, drax_node_route_fn *route,
                                              void *hint);

typedef enum { DRAX_LOG_ERROR, DRAX_LOG_WARNING, DRAX_LOG_INFO, DRAX_LOG_DEBUG } drax_log_level_t;

/* Gets the node's log: `actor` is "storage", "raft" or "gateway", `text` one line of printable
 * characters without a newline; both are borrowed. It must be thread-safe. A running node calls it
 * a moment after the event, on a thread that does nothing else, so it may use the node and its
 * clients, but must not stop the node. If it falls 4096 lines behind, lines are dropped.
 * drax_node_stop waits for the last call, so destroy a client that it uses only after that. */
typedef void drax_node_log_fn(void *hint, drax_log_level_t level, const char *actor,
                              const char *text);

/* NULL, as at first: no log. */
DRAX_API void drax_node_options_log_set(drax_node_options_t *self, drax_node_log_fn *log,
                                        void *hint);

/* Instead, for a runtime that cannot take callbacks: writes lines of "LEVEL ACTOR: TEXT" to the
 * non-blocking pipe `fd`, where LEVEL is as in "log-level". A line is dropped if the pipe is full.
 * Keep both ends open until drax_node_stop has returned. */
DRAX_API void drax_node_options_log_pipe_set(drax_node_options_t *self, int fd);

/* Told once when a node that had started ends by a failure, see drax_node_end_wait; not after
 * drax_node_stop. Called by one of the node's threads: it may tell another thread, and must not
 * call the node. */
typedef void drax_node_ended_fn(void *hint, int error, const char *detail);

DRAX_API void drax_node_options_ended_set(drax_node_options_t *self, drax_node_ended_fn *ended,
                                          void *hint);

/* Told often, by the calling thread, how far drax_node_restore or drax_node_snapshot_to_etcd is. */
typedef void drax_node_progress_fn(void *hint, unsigned percent);

DRAX_API void drax_node_options_progress_set(drax_node_options_t *self,
                                             drax_node_progress_fn *progress, void *hint);

/* Lets the functions that take options and read a snapshot accept a file of etcd that has no hash,
 * such as member/snap/db, with a warning. A hash that is there must still match. */
DRAX_API void drax_node_options_hash_optional_set(drax_node_options_t *self, bool optional);

/* ---- from a snapshot ---- */

/* Makes a home from `file`, which drax_node_snapshot_save wrote: a node that is started there is a
 * cluster of one, which others may join, with all that the file holds: keys, times to live, leases,
 * locks, and the answers that clients may still ask for. Of the options, "home" must be missing or
 * hold no node yet, and the four addresses say where the node will be. The file is checked whole;
 * after an error the home holds no node.
 *
 * Wherever a snapshot is read, it may also be one of etcd 3.4 to 3.7 (docs/AS-ETCD.md). That needs
 * temporary space of up to its own size: here in the home, and elsewhere in $TMPDIR. What the
 * operator should know of it goes to the log of the options, as warnings.
 *
 * The revision goes on `skip` higher than the file's, which `revision` (may be NULL) gets: enough
 * that no client sees it go back, though the cluster had gone on after the file was written. So do
 * the numbers of leases and the tokens of locks, so that an old owner's fence never fits a new one;
 * they also go on above the present time in microseconds, as in a new cluster. Watches from before
 * then end with COMPACTED. With 0 the file's history and its numbers are kept. `detail` as for
 * drax_node_start. DRAX_ERR_USAGE (options; a skip that is too large), DRAX_ERR_IN_USE (the home),
 * DRAX_ERR_STORAGE (the file is damaged; the disk), DRAX_ERR_SYSTEM, DRAX_ERR_NO_MEMORY. */
#define DRAX_NODE_SKIP_DEFAULT 1000000000u
DRAX_API int drax_node_restore(const drax_node_options_t *options, const char *file, uint64_t skip,
                               uint64_t *revision, char *detail, size_t detail_size);

/* Like drax_node_restore with DRAX_NODE_SKIP_DEFAULT, but the revision also goes on that much above
 * a clock value, so that a second restore does not reuse the revisions of the first (CLI.md). This
 * is what drax-cli does without --skip, and the right choice for a backup. */
DRAX_API int drax_node_restore_by_clock(const drax_node_options_t *options, const char *file,
                                        uint64_t *revision, char *detail, size_t detail_size);

/* ---- to a snapshot ---- */

/* Saves a backup of a running cluster to `file`, with every write that was acknowledged before the
 * call. `store` is any client that may take backups, such as one from drax_node_store. `file` is
 * replaced only when the snapshot is complete, verified and durable. `revision` (may be NULL) gets
 * the snapshot's revision, and `detail` is as for drax_node_start. The client's timeout applies to
 * each chunk. DRAX_ERR_STORAGE (the file), and the errors of the client's calls. */
DRAX_API int drax_node_snapshot_save(drax_t *store, const char *file, uint64_t *revision,
                                     char *detail, size_t detail_size);

/* Called before a chunk of `size` bytes is written after `written` others. Returns false to end the
 * download with DRAX_ERR_INTERRUPTED. */
typedef bool drax_node_chunk_fn(void *hint, uint64_t written, size_t size);

/* Only the first step of drax_node_snapshot_save: overwrites `stream`, which is a regular file, and
 * neither verifies nor syncs it. `name` is for messages, and `each` may be NULL. */
DRAX_API int drax_node_snapshot_download(drax_t *store, FILE *stream, const char *name,
                                         drax_node_chunk_fn *each, void *hint, uint64_t *revision,
                                         char *detail, size_t detail_size);

/* Another step of it: whether the downloaded snapshot `saved`, which has `revision`, may replace
 * `file`. DRAX_ERR_STORAGE: its store has never had a key, and `file` is a snapshot with keys. */
DRAX_API int drax_node_snapshot_replace_check(const char *saved, uint64_t revision,
                                              const char *file, char *detail, size_t detail_size);

typedef struct drax_node_saved {
    uint64_t revision;
    uint64_t term, index; /* of the last entry of the node's log */
} drax_node_saved_t;

/* Saves the data of one node to `file`, for drax_node_restore. Use it for a cluster that has
 * permanently lost quorum. The option "home" names the data directory, which is not changed. The
 * whole log is applied, because an entry that is not known to be committed may still have been
 * acknowledged. So of several data directories, the one with the highest term, then the highest
 * index, has every write that any of them acknowledged. Damaged data is left out, and is reported
 * as warnings to the log of the options. The call then writes `file`, unless that is a snapshot
 * already, and fails with DRAX_ERR_STORAGE. `out` is zeros unless `file` was written. The node may
 * be stopped, or run if it writes nothing during the save.
 *
 * `file` is written as drax-cli writes its files (CLI.md), so "-" means standard output. It is
 * written only when the snapshot is complete and verified. Until then the snapshot is FILE.part,
 * beside a folder FILE.part.home that is about as large as the node's log; for a stream, both are
 * in $TMPDIR. `detail` is as for drax_node_start. DRAX_ERR_USAGE, DRAX_ERR_IN_USE (the node has
 * written meanwhile), DRAX_ERR_STORAGE (there is no node or no consistent state, or `file` cannot
 * be written), DRAX_ERR_SYSTEM, DRAX_ERR_NO_MEMORY.
 */
DRAX_API int drax_node_save(const drax_node_options_t *options, const char *file,
                            drax_node_saved_t *out, char *detail, size_t detail_size);

/* Reads all of `file`, and checks that drax_node_restore could restore it. `detail` and the errors
 * are as for that function. */
DRAX_API int drax_node_snapshot_check(const char *file, char *detail, size_t detail_size);

/* The same, but the log of the options gets the warnings about the file, as in a restore, and their
 * progress function is called. `options` may be NULL. */
DRAX_API int drax_node_snapshot_check_with(const drax_node_options_t *options, const char *file,
                                           char *detail, size_t detail_size);

typedef struct drax_node_snapshot {
    uint64_t revision, keys, leases;
    uint64_t time_s; /* Unix time of the last change; 0 if the file does not record it */
} drax_node_snapshot_t;

typedef struct drax_node_pair {
    const void *key, *value; /* valid during the callback */
    size_t key_size, value_size;
    uint64_t ttl_ms; /* what was left of its TTL or lease; 0 if it does not expire */
    bool lock;       /* the key is a held lock */
} drax_node_pair_t;

/* Returns false to stop the reading, which then succeeds. */
typedef bool drax_node_pair_fn(void *hint, const drax_node_pair_t *pair);

/* Checks `file` as drax_node_snapshot_check does, and describes it in `out`. Unless `each` is NULL,
 * it then reads the file a second time, which a pipe does not allow, and calls `each` for every key
 * in order. Wherever a snapshot is read, the name "-" means standard input. */
DRAX_API int drax_node_snapshot_read(const char *file, drax_node_snapshot_t *out,
                                     drax_node_pair_fn *each, void *hint, char *detail,
                                     size_t detail_size);

/* Like drax_node_snapshot_read without `each`, but also sets `*cluster` to the id of the cluster
 * that saved the file. That is 0 if etcd has written or changed the data, or if the file was saved
 * before cluster version 3. */
DRAX_API int drax_node_snapshot_info(const char *file, drax_node_snapshot_t *out, uint64_t *cluster,
                                     char *detail, size_t detail_size);

/* Checks the snapshot `from`, and then overwrites the file `to`, which may be the same one, with a
 * snapshot that both etcd and Drax can restore. If that fails, `to` may be incomplete. It needs
 * temporary space of the snapshot's size beside `to`. Of the options, only the log and the progress
 * count: the log gets a warning for each feature in use that does not work in etcd. `detail` and
 * the errors are as for drax_node_restore. */
DRAX_API int drax_node_snapshot_to_etcd(const drax_node_options_t *options, const char *from,
                                        const char *to, char *detail, size_t detail_size);

/* ---- life ---- */

/* Makes the home when it is missing, locks it, opens it, binds the ports and starts the threads.
 * The files say what the node is; an empty home founds a cluster of one or, with "peer", joins.
 * Give every node of a cluster all addresses in "peer", so that it rejoins after losing its disk.
 * `detail` (may be NULL with size 0) gets a sentence about a failure, else "". The node then serves
 * as soon as it can, see drax_node_ready_wait. After an error *out is NULL and nothing is left
 * running. DRAX_ERR_USAGE (options), DRAX_ERR_IN_USE (a port; or the home, and whoever has it did
 * not end within 2 s), DRAX_ERR_STORAGE, DRAX_ERR_SYSTEM, DRAX_ERR_NO_MEMORY.
 * Without ports, it also waits for overdue keys, see drax_node_options_start_wait_set.
 *
 * With "voters", a node that has never had the data, or whose fleet is paused, waits until it is
 * ready, and fails with DRAX_ERR_TIMEOUT after "start-wait". If the calling thread handles SIGINT
 * or SIGTERM meanwhile, or has blocked one that arrives, the call returns 0 at once, so that the
 * program can stop. A node with a transport does not wait here, because it needs drax_node_connect
 * to get the data. */
DRAX_API int drax_node_start(drax_node_t **out, const drax_node_options_t *options, char *detail,
                             size_t detail_size);

/* One step of that wait for the data, which takes up to a second. Returns DRAX_WOULD_WAIT while the
 * wait goes on, and otherwise 0 or an error as drax_node_start does. It does not stop the node. */
DRAX_API int drax_node_start_poll(drax_node_t *self, char *detail, size_t detail_size);

/* Whether the node is still removing expired keys, see drax_node_options_start_wait_set. */
DRAX_API bool drax_node_starting(drax_node_t *self);

/* Waits until the node can serve: it is a member and knows a leader. Each call checks that anew,
 * which takes up to a second more if the node hangs. A node notices a lost quorum within a few
 * election timeouts. With the setting "voters", the node must also have the data, as a voter or a
 * spare. DRAX_ERR_TIMEOUT: it is not ready. The node's failure, when it has ended.
 * DRAX_ERR_CLOSED: it is being stopped. Also fails like drax_node_store. */
DRAX_API int drax_node_ready_wait(drax_node_t *self, uint64_t timeout_ms);

/* Waits until the node is ready, is a voter that has caught up, and knows that its cluster has at
 * least `count` voters, whether they are up or not. drax_node_ready_wait returns while a joining
 * node is still a learner, so three nodes survive the loss of one only after each has waited here
 * for 3. With the setting "voters", the node may be a spare instead of a voter. Fails like
 * drax_node_ready_wait. */
DRAX_API int drax_node_voters_wait(drax_node_t *self, size_t count, uint64_t timeout_ms);

/* Writes one sentence about the node's state to `out`, which says why a wait above has timed out:
 * for example that a peer does not answer or has other secrets, that there is no quorum, or that
 * the node is still a learner. After a failure it is the reason for that failure. It also reports
 * a spare. The text is for people, and may change between releases. Takes up to a second. */
DRAX_API void drax_node_explain(drax_node_t *self, char *out, size_t size);

/* For an event loop, because it never waits. `status` is the result map of a `status` request to
 * this node. Returns whether the node was ready then. `out` is as for drax_node_explain. */
DRAX_API bool drax_node_status_ready(drax_node_t *self, const drax_field_t *status, char *out,
                                     size_t size);

/* Returns the node's metrics in Prometheus' text format, as a NUL-terminated string that the caller
 * releases with free(). They are those of draxd's /metrics, without the series about processes,
 * backups and the etcd API, and without drax_mvcc_db_total_size_in_bytes. The call does not wait
 * for the node, so it also works while the node hangs or after it has failed. After an error *out
 * is NULL. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_node_metrics(drax_node_t *self, char **out);
#define DRAX_NODE_METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* Waits until the node has ended by itself, which it does when one of its actors cannot go on (the
 * disk failed; memory ran out): nothing that was not durable has been acknowledged then, the others
 * of the cluster go on without it, and the threads are gone. It is not started again by itself: the
 * program, which knows whether the disk is any better, may stop it and start another. Gives the
 * failure and a sentence. DRAX_ERR_TIMEOUT: it lives. DRAX_ERR_CLOSED: it is being stopped. */
DRAX_API int drax_node_end_wait(drax_node_t *self, uint64_t timeout_ms, char *detail,
                                size_t detail_size);

/* Hands leadership over, answers what is under way, flushes, closes the home, and sets *self to
 * NULL; a NULL *self is allowed. Takes up to 5 s, or as long as the disk needs for what it was
 * given. Ends every wait for the node with DRAX_ERR_CLOSED. Clients from drax_node_store may be
 * left: their calls end at once, see drax_new_in. With "voters", it can take 3 s more, and a voter
 * that the quorum needs first waits to be replaced, for up to "stop-wait". Without a leader, every
 * member waits. */
DRAX_API void drax_node_stop(drax_node_t **self);

/* Begins that stop, unless it has begun, and waits up to `timeout_ms`. Returns true once
 * drax_node_stop, which must follow, has only to free the node. Until then a program with a
 * transport must go on carrying connections, because the replacement joins through them. */
DRAX_API bool drax_node_leave(drax_node_t *self, uint64_t timeout_ms);

/* Makes the node's stop skip "stop-wait", or ends that wait. It does not begin a stop. A signal
 * handler may call it, for example at Ctrl-C. drax_node_stop sets *self to NULL only after the
 * wait. If another thread may call this meanwhile, wait with drax_node_leave instead. */
DRAX_API void drax_node_hurry(drax_node_t *self);

/* The handler that a start with "voters" installs if SIGTERM has its default action. It returns at
 * once. A thread then stops all nodes with "voters", and ends the process by that signal. Meanwhile
 * exit(), drax_node_stop and a start that waits for the data do not return. The program's calls are
 * served and its locks are renewed until the gateway has ended, which can be some seconds before
 * the process ends. The program's own handler, set earlier or later, wins, and may end by calling
 * this. */
DRAX_API void drax_node_sigterm(int number);

/* A client of this node, without a network between them; the caller ends it with drax_destroy,
 * before or after the node is stopped. It reaches no other node: what the node answers is
 * linearizable as anywhere, but when the node is cut off, so is this client. It is an
 * administrator. Its blocking calls do the node's work on the calling thread, so without ports, a
 * disk that hangs can make one outlast a timeout of 5 s or more (EMBEDDED-NODES.md).
 * DRAX_ERR_NO_MEMORY, DRAX_ERR_SYSTEM. */
DRAX_API int drax_node_store(drax_node_t *self, drax_t **out);

/* Opens a connection to a port of a node that has a transport, without waiting. Returns a
 * non-blocking descriptor, which the caller must close, or a negative error. The program copies the
 * bytes between it and an incoming connection. DRAX_ERR_USAGE: the node has no transport.
 * DRAX_ERR_SYSTEM: fewer than 32 descriptors are free. DRAX_ERR_UNAVAILABLE: the port takes no
 * connection at the moment. DRAX_ERR_CLOSED: the node has ended. */
DRAX_API int drax_node_connect(drax_node_t *self, drax_node_port_t port);

/* Makes the node reload its cluster secret file shortly, as SIGHUP does for draxd. DRAX_ERR_USAGE:
 * the node has no such file, or the file is invalid and the current secrets stay in use. `detail`
 * is as for drax_node_start. */
DRAX_API int drax_node_key_reload(drax_node_t *self, char *detail, size_t detail_size);

/* ---- one node for several processes ---- */

/* The base of Python's drax.open(shared=True), which EMBEDDED-NODES.md describes. Each process has
 * a standby, whose thread runs the node whenever no other process does, and a client from drax_new
 * with the path of the home. */
typedef struct drax_node_standby drax_node_standby_t;

/* Starts the node unless an embedded one runs in the home, and then stands by. It waits up to
 * `timeout_ms`, but at least 2 s, for the home's lock and for the creation of a new store. It fails
 * like drax_node_start, and with DRAX_ERR_USAGE if the running node has another addr, peer or key.
 * It then waits without a limit for overdue keys, see drax_node_options_start_wait_set, and in a
 * fleet for the data, as drax_node_start does.
 *
 * A standby does not survive fork(). The child passes the inherited one as `parent`, which is
 * otherwise NULL. The new one then stands by for the same store, with the parent's settings. */
DRAX_API int drax_node_standby_start(drax_node_standby_t **out, const drax_node_options_t *options,
                                     const drax_node_standby_t *parent, uint64_t timeout_ms,
                                     char *detail, size_t detail_size);

/* As drax_node_starting, for the node in any process. It is also true during a takeover, because
 * the next node may find expired keys. It turns false after 5 s without a sign of such a node, for
 * example if the node's process is stopped. */
DRAX_API bool drax_node_standby_starting(drax_node_standby_t *self);

/* As drax_node_start_poll, through the client `store`. */
DRAX_API int drax_node_standby_start_poll(drax_node_standby_t *self, drax_t *store, char *detail,
                                          size_t detail_size);

/* Returns 0 while a node runs or is about to, and otherwise the reason, with a sentence. */
DRAX_API int drax_node_standby_check(drax_node_standby_t *self, char *detail, size_t detail_size);

/* Asks once through the client `store`, for up to a second, whether drax_node_voters_wait would
 * succeed, or drax_node_ready_wait if `voters` is 0. `out` is as for drax_node_explain. */
DRAX_API bool drax_node_standby_ready(drax_node_standby_t *self, drax_t *store, size_t voters,
                                      char *out, size_t size);

/* As drax_node_status_ready. */
DRAX_API bool drax_node_standby_status_ready(drax_node_standby_t *self, const drax_field_t *status,
                                             char *out, size_t size);

/* The id of the process that runs the node, in that process's own PID namespace. It also works
 * while that process is stopped. 0: no node runs. */
DRAX_API int drax_node_standby_process(const drax_node_standby_t *self);

typedef enum { DRAX_STANDBY_METRICS = 1, DRAX_STANDBY_KEY_RELOAD = 2 } drax_standby_request_t;

/* Calls the method `metrics` or `key_reload` of the node, without waiting. Returns a non-blocking
 * descriptor, which the caller must close. It yields the result of drax_node_metrics or
 * drax_node_key_reload in decimal, a space, the metrics or the detail, and a NUL. If it ends
 * earlier, the node has not answered within 5 s, so ask again. The call has a thread of its own,
 * which may outlive the standby by that time. DRAX_ERR_SYSTEM, DRAX_ERR_UNKNOWN_METHOD. */
DRAX_API int drax_node_standby_request(const drax_node_standby_t *self,
                                       drax_standby_request_t request);

/* Also stops the node if it runs here, and sets *self to NULL; a NULL *self is allowed. No other
 * call of the standby may be in progress. Only the last standby of a home, or that of process 1,
 * waits for "stop-wait". */
DRAX_API void drax_node_standby_stop(drax_node_standby_t **self);

/* As drax_node_leave and drax_node_hurry. */
DRAX_API bool drax_node_standby_leave(drax_node_standby_t *self, uint64_t timeout_ms);
DRAX_API void drax_node_standby_hurry(drax_node_standby_t *self);

#ifdef __cplusplus
}
#endif

#endif
