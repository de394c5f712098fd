/* drax.h: the client of a Drax cluster.
 *
 *     drax_t *drax;
 *     drax_result_t *result;
 *     if (drax_new(&drax, "127.0.0.1:2380,127.0.0.1:2480") == 0 &&
 *         drax_put(drax, DRAX_TEXT("a/b"), DRAX_TEXT("hello"), NULL, &result) == 0) {
 *         printf("%" PRIu64 "\n", drax_result_index(result));
 *         drax_result_destroy(&result);
 *     }
 *     drax_destroy(&drax);
 *
 * Conventions
 *  1. Functions that can fail return 0, or a negative DRAX_ERR_… code.
 *  2. Keys, directories and values are bytes with a size; a NULL pointer is allowed when the size
 * is 0. Nothing needs to end in NUL. Arguments are copied or sent before the call returns.
 *  3. `drax_result_t **out` gives: the caller owns what is stored there and ends it with
 *     drax_result_destroy. `out` may be NULL when the result is of no interest. After an error *out
 * is NULL. Pointers read from a result live as long as the result.
 *  4. `const drax_options_t *` borrows; NULL means no options. An option that the method does not
 *     know is refused by the server with DRAX_ERR_INVALID_ARGUMENT.
 *  5. Times are in milliseconds and end in _ms. Revisions, indexes and ids are below 2^53.
 *  6. Every call has a deadline (drax_timeout_set, drax_options_timeout_set). Until then reads are
 *     asked again, on any endpoint, after a lost connection or an answer UNAVAILABLE or TIMEOUT.
 *     Writes carry a client id and a counter, so the server applies each one once however often
 *     it is sent, and are sent again in the same way. Changes of the membership and leadership are
 *     sent again only after UNAVAILABLE, which says that nothing was done. If a connected node does
 *     not serve while another one does, the client fails over after about a second, or within half
 *     of the call's timeout. Watches and locks move with it.
 *  7. A client may be used by several threads at once, which share its connection: calls of one do
 *     not wait for those of another. Nothing here prints, exits, aborts or touches signals.
 *  8. After fork() the child may use or destroy its copy of a client, which gets its own identity,
 *     connections and threads. Pending calls and locks stay with the parent, and the child gets no
 *     callbacks for them. Watches continue in both. The child must call drax_fd again. The parent's
 *     ZeroMQ resources stay allocated in the child until exec or exit.
 *  9. A client stays with the first cluster that serves it, and does not use a node of another one.
 *     It moves only on signs of a restore or a rebuild, which CLIENTS.md lists. Its leases
 *     and locks are then lost, its watches end with DRAX_ERR_COMPACTED, and writes that were sent
 *     and not answered fail with DRAX_ERR_TIMEOUT.
 */
#ifndef DRAX_H
#define DRAX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#define DRAX_API __attribute__((visibility("default")))

/* Passes a NUL-terminated string as the two arguments of a key or value. It is evaluated twice. */
#define DRAX_TEXT(text) (text), strlen(text)

/* Passed as the two arguments `end` and `end_size` of a range, this selects only the key `start`.
 * It costs no more than a call for one key, and a missing key is not an error. */
#define DRAX_ONE_KEY NULL, SIZE_MAX

/* ---- errors ---- */

enum {
    /* Local: the request was not sent, or its answer is of no use. */
    DRAX_ERR_NO_MEMORY = -1,   /* out of memory */
    DRAX_ERR_USAGE = -2,       /* an invalid argument, such as a malformed endpoint */
    DRAX_ERR_PROTOCOL = -3,    /* the response is not in the Drax protocol */
    DRAX_ERR_FULL = -4,        /* too many calls in flight: drax_poll, then submit again */
    DRAX_ERR_CLOSED = -5,      /* the client was destroyed before the call completed */
    DRAX_ERR_SYSTEM = -6,      /* out of sockets, file descriptors or randomness */
    DRAX_ERR_IN_USE = -7,      /* a port, data directory or file is already in use */
    DRAX_ERR_STORAGE = -8,     /* the disk failed, or its data is damaged */
    DRAX_ERR_INTERRUPTED = -9, /* the program ended the wait; a write may still be applied */

    /* The store's answer; trying again gives the same. */
    DRAX_ERR_KEY_NOT_FOUND = -101,
    DRAX_ERR_KEY_EXISTS = -102,
    DRAX_ERR_KEY_MODIFIED = -103,
    DRAX_ERR_PREVIOUS_NOT_SPECIFIED = -104,
    DRAX_ERR_CANNOT_LOCK = -105,
    DRAX_ERR_LOCK_LOST = -106,
    DRAX_ERR_LEASE_NOT_FOUND = -107,
    DRAX_ERR_COMPACTED = -108,

    /* The request is at fault. */
    DRAX_ERR_INVALID_ARGUMENT = -109,
    DRAX_ERR_UNKNOWN_METHOD = -110,
    DRAX_ERR_TOO_LARGE = -111,
    DRAX_ERR_PERMISSION_DENIED = -112,

    /* The deadline passed. UNAVAILABLE: no endpoint could be reached, or there is no leader,
     * majority or space; a write was not applied and never will be. TIMEOUT: the outcome of a write
     * is unknown. */
    DRAX_ERR_UNAVAILABLE = -113,
    DRAX_ERR_TIMEOUT = -114
};

/* A short English text for a code above, "ok" for 0, "unknown error" for any other. Static storage.
 */
DRAX_API const char *drax_error_text(int error);

/* The protocol's word for a code above ("KEY_NOT_FOUND"), "OK" for 0, "UNKNOWN" for any other.
 * Static storage. */
DRAX_API const char *drax_error_name(int error);

/* ---- client ---- */

typedef struct drax drax_t;
typedef struct drax_options drax_options_t;
typedef struct drax_result drax_result_t;
typedef struct drax_field drax_field_t;

/* The version of this library, such as "0.1.0". Static storage. */
DRAX_API const char *drax_version(void);

/* Creates a client. `endpoints` is one of:
 *
 *   HOST:PORT[,…]        up to 16 nodes. HOST is a name, an IPv4 address, or an IPv6 address in
 *                        brackets. An entry may also be ipc:///PATH, the local end of a tunnel
 *   FILE                 a credentials file, which has keys and addresses. A path must begin
 *                        with /, ./, ../ or ~/
 *   FILE,HOST:PORT[,…]   the same credentials, with these addresses instead
 *   DIRECTORY            the data directory of a node, also an embedded one; only for root and
 *                        the node's own user
 *   NULL                 ~/.config/drax/default.drax; else DRAX_HOME or draxd's default data
 *                        directory, if a node with --key runs there, or if its node is encrypted
 *                        and down (calls then fail); else 127.0.0.1:2380
 *
 * The environment variable DRAX_CREDENTIALS may hold the text of a credentials file. It is used
 * with HOST:PORT addresses, and for NULL together with its own addresses.
 *
 * The client connects on the first call, so a node that is down is not an error here. FILE is read
 * again, with its addresses, for each new connection. If authentication fails, calls return
 * DRAX_ERR_PERMISSION_DENIED, and drax_error_detail says why. After DRAX_ERR_USAGE (invalid
 * endpoints), DRAX_ERR_NO_MEMORY or DRAX_ERR_SYSTEM (too few file descriptors), *out is NULL.
 */
DRAX_API int drax_new(drax_t **out, const char *endpoints);

/* Checks `endpoints` as drax_new does. With DRAX_ERR_USAGE, `detail` gets the reason. */
DRAX_API int drax_endpoints_check(const char *endpoints, char *detail, size_t detail_size);

/* The endpoints as drax_new resolved them: the addresses or the data directory, and the credentials
 * file or NULL. Both strings live as long as the client. */
DRAX_API const char *drax_endpoints(const drax_t *self);
DRAX_API const char *drax_credentials(const drax_t *self);

/* By default a client learns the addresses of the cluster's members. It uses them while none of its
 * given endpoints serves. drax_status and drax_ping never go to a learned address. A client of a
 * data directory, a tunnel (ipc://) or an embedded node learns none. With false, the client forgets
 * the learned addresses and learns no more. The environment variable DRAX_DISCOVERY=off makes false
 * the default. */
DRAX_API void drax_discovery_set(drax_t *self, bool enabled);

/* Lets the program supply the transport; call it before the first request. For each new connection
 * to `address` (HOST:PORT, given or learned), the client calls `route` instead of using DNS and
 * TCP, and connects to the Unix socket whose path `route` has written to `path`. If `route` returns
 * false, the address is unreachable for now. It runs on the thread that drives the client, which
 * may be the library's own (see drax_lock_t), and must not block, fork or use the client. */
typedef bool drax_route_fn(void *hint, const char *address, char *path, size_t path_size);
DRAX_API void drax_route_set(drax_t *self, drax_route_fn *route, void *hint);

/* As drax_new, in a ZeroMQ context of the caller's, so that inproc://NAME may be among the
 * endpoints: a ROUTER that serves this protocol in the same process and is bound already. When the
 * context is shut down (zmq_ctx_shutdown), calls end at once, as if their deadlines had passed.
 * `released` (may be NULL) is called with `hint` when drax_destroy has closed the client's last
 * socket; until then the context must not be terminated. After an error it is not called. */
DRAX_API int drax_new_in(drax_t **out, void *context, const char *endpoints,
                         void (*released)(void *hint), void *hint);

/* Ends the client and sets *self to NULL; a NULL *self is allowed. Calls that were submitted and
 * have not completed get their callback now, with DRAX_ERR_CLOSED: whether such a write happens is
 * unknown. What these callbacks submit is refused with DRAX_ERR_CLOSED. Waits up to 2 s for locks
 * that are being released or cancelled. No other thread of the program may be using the client,
 * and no callback may destroy it. */
DRAX_API void drax_destroy(drax_t **self);

/* Sets the timeout of calls whose options have none. The default is 5000 ms, not counting the time
 * that a large value takes to transfer. 0 gives DRAX_ERR_USAGE. */
DRAX_API int drax_timeout_set(drax_t *self, uint64_t timeout_ms);

/* Copies the message of the calling thread's last failure on this client into `out`, which has
 * `size` bytes. The message is the server's own if there is one, and "" if nothing has failed. It
 * is always NUL-terminated, and truncated if necessary. In a callback, it describes the error that
 * the callback was given. */
DRAX_API void drax_error_detail(drax_t *self, char *out, size_t size);

/* drax_interrupt ends every wait on this client, in all threads, with DRAX_ERR_INTERRUPTED: calls,
 * drax_poll, watches, locks and elections. Later waits also end at once until drax_resume, so that
 * a signal just before a wait is not missed. A call that waited for a lock leaves the queue.
 * Watches, held locks and submitted calls are not affected. Both functions may be called from any
 * thread, and from a signal handler. */
DRAX_API void drax_interrupt(drax_t *self);
DRAX_API void drax_resume(drax_t *self);

typedef enum {
    DRAX_THREAD_DRIVES = 1,    /* sends, receives and renews; callbacks wait for the program */
    DRAX_THREAD_CALLS_BACK = 2 /* a second thread runs them, so they cannot delay renewals */
} drax_thread_t;

/* Starts a library thread that drives the client until drax_destroy whenever no thread of the
 * program waits in a call, so that submitted calls, watches and caches proceed while the program
 * computes or sleeps. Locks and keepers do not need it. The thread blocks all signals. Calling this
 * again is harmless. DRAX_ERR_USAGE, DRAX_ERR_SYSTEM. */
DRAX_API int drax_thread_start(drax_t *self, drax_thread_t what);

/* ---- options ---- */

/* An empty set of options, which may be used for any number of calls; NULL when out of memory. The
 * caller ends it with drax_options_destroy, which allows a NULL *self. */
DRAX_API drax_options_t *drax_options_new(void);
DRAX_API void drax_options_destroy(drax_options_t **self);

/* Deadline of the call, counted from its start. 0: the client's. */
DRAX_API void drax_options_timeout_set(drax_options_t *self, uint64_t timeout_ms);
/* Any call: false sends it only to the given endpoints, as a health check of those nodes needs. */
DRAX_API void drax_options_discovery_set(drax_options_t *self, bool enabled);
/* put, atomic_put: the key goes with this lease (drax_lease_grant). 0: with none. */
DRAX_API void drax_options_lease_set(drax_options_t *self, uint64_t lease);
/* Whatever writes: only while the lock `key` is held under `token` (drax_lock_token); else
 * DRAX_ERR_LOCK_LOST, and nothing is written. A lost lock's token is 0, with which every write
 * fails. To remove the fence, pass an empty key and 0. The key is copied. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_options_fence_set(drax_options_t *self, const void *key, size_t key_size,
                                    uint64_t token);
/* put, atomic_put: the key goes away this long after the write. 0: it stays. See also drax_add. */
DRAX_API void drax_options_ttl_set(drax_options_t *self, uint64_t ttl_ms);
/* get, exists, list, range: true answers from what the node has, without asking the cluster. */
DRAX_API void drax_options_stale_set(drax_options_t *self, bool stale);
/* list, range: at most so many pairs; 0: as many as fit in a page of about 1 MiB. */
DRAX_API void drax_options_limit_set(drax_options_t *self, uint64_t limit);
/* list, range: true leaves the values out. */
DRAX_API void drax_options_keys_only_set(drax_options_t *self, bool keys_only);
/* range: true gives the count and no pairs. */
DRAX_API void drax_options_count_only_set(drax_options_t *self, bool count_only);
/* range: false leaves the count out, which saves counting the keys beyond the page. */
DRAX_API void drax_options_count_set(drax_options_t *self, bool count);
/* range: true gives the last keys first. */
DRAX_API void drax_options_reverse_set(drax_options_t *self, bool reverse);
/* history; watch and watch_tree as a request: the changes from this revision on. lock_list: the
 * locks from this token on. */
DRAX_API void drax_options_from_set(drax_options_t *self, uint64_t revision);
/* list: begin after this whole key; size 0: from the start. The key is copied. DRAX_ERR_NO_MEMORY.
 */
DRAX_API int drax_options_after_set(drax_options_t *self, const void *key, size_t key_size);

/* For any call whose result comes in pages: true makes one call read all pages, or as many as the
 * option `limit` allows. The result has the fields of the first page, and the items of all pages.
 * The client's timeout applies to each page. The option `timeout` applies to the whole call.
 *
 * A list or range is from one revision, unless the node's disk is full or has failed. If the node
 * loses that revision, for example in a failover, the call starts again up to 20 times, and then
 * fails with DRAX_ERR_COMPACTED. Locks are in the order of their keys, each with its latest holder.
 * A history has no gap from its `first` on, and reaches the revision at which the call began. */
DRAX_API void drax_options_all_pages_set(drax_options_t *self, bool all_pages);

/* With all_pages, gives each page but the last to `take`, so that a long list need not be in memory
 * at once. The last page is the call's result, so read `count` and `revision` from the first. `take`
 * must destroy the page. A NULL page says that the earlier pages are void. `take` runs as a
 * drax_route_fn does. Locks are always joined. */
typedef void drax_page_fn(void *arg, drax_result_t *page);
DRAX_API void drax_options_page_set(drax_options_t *self, drax_page_fn *take, void *arg);

#define DRAX_NO_VIEW UINT64_MAX

/* list, range: for a program that reads one page at a time, at the revision of the first. Pass 0
 * for the first page, and drax_result_view of each page for the next one. A limit then applies to
 * the pages together, so lower it as they arrive. If the node no longer has the view, the call fails
 * with DRAX_ERR_COMPACTED: start again. A node whose disk is full or has failed gives no view, and
 * reads each page at its current revision. DRAX_NO_VIEW is the default. */
DRAX_API void drax_options_view_set(drax_options_t *self, uint64_t view);

/* Read the fields that the options below add to a result with drax_field_find. PROTOCOL.md has the
 * details. */

/* get, list, range, watch_range: each pair also has `created` (the revision that created the key),
 * `version` (the number of writes since then) and, if the key has one, `lease`. */
DRAX_API void drax_options_full_set(drax_options_t *self, bool full);
/* put, delete_range, watch_range: the result or event has the field `previous`, with the full pair
 * that was replaced (nil if there was none), or for delete_range an array of them. */
DRAX_API void drax_options_previous_set(drax_options_t *self, bool previous);
/* get, range: read the keys as they were at this revision; 0 means now. The call fails with
 * DRAX_ERR_COMPACTED if the history does not reach back that far, and with
 * DRAX_ERR_INVALID_ARGUMENT if the revision is in the future. */
DRAX_API void drax_options_revision_set(drax_options_t *self, uint64_t revision);
/* list: only one level. A subdirectory is a single pair, whose key ends in a slash and whose field
 * `directory` is true. */
DRAX_API void drax_options_shallow_set(drax_options_t *self, bool shallow);
/* range: do not end the page at 1 MiB. Beyond 16 MiB the call fails with DRAX_ERR_TOO_LARGE. */
DRAX_API void drax_options_whole_set(drax_options_t *self, bool whole);
/* put: keep the key's value (pass an empty one), or keep its lease or TTL. The call fails with
 * DRAX_ERR_KEY_NOT_FOUND if the key does not exist. */
DRAX_API void drax_options_keep_value_set(drax_options_t *self, bool keep_value);
DRAX_API void drax_options_keep_lease_set(drax_options_t *self, bool keep_lease);
/* lease_get: the result also has `attached`, a page of the lease's keys, and `more`. The options
 * limit and after select the page. */
DRAX_API void drax_options_with_keys_set(drax_options_t *self, bool with_keys);
/* lease_grant: the lease gets this alias, which is the id by which etcd clients know it; 0: none.
 * The call fails with DRAX_ERR_KEY_EXISTS if they know another lease by that id. */
DRAX_API void drax_options_alias_set(drax_options_t *self, int64_t alias);
/* watch_range: false starts the watch now, without DRAX_EVENT_CURRENT for the existing keys. */
DRAX_API void drax_options_pairs_set(drax_options_t *self, bool pairs);

/* ---- the store ---- */

/* Every function below may also return DRAX_ERR_INVALID_ARGUMENT, _TOO_LARGE, _PERMISSION_DENIED,
 * _UNAVAILABLE, _TIMEOUT, _PROTOCOL, _USAGE, _INTERRUPTED and _NO_MEMORY. While too many calls are
 * under way (drax_put_submit) it waits for room, within its time. Each comment names what the
 * result holds and the errors that belong to the call. */

/* key, value, index, revision; ttl_ms when it has one. Options: stale. DRAX_ERR_KEY_NOT_FOUND. */
DRAX_API int drax_get(drax_t *self, const void *key, size_t key_size, const drax_options_t *options,
                      drax_result_t **out);

#define DRAX_WOULD_WAIT 1

/* As drax_get, for a caller that must not block, such as an event loop. Unless the answer is there
 * at once, it sends no get and returns DRAX_WOULD_WAIT. Only an embedded node answers at once. */
DRAX_API int drax_get_try(drax_t *self, const void *key, size_t key_size,
                          const drax_options_t *options, drax_result_t **out);

/* index, revision. Options: ttl. */
DRAX_API int drax_put(drax_t *self, const void *key, size_t key_size, const void *value,
                      size_t value_size, const drax_options_t *options, drax_result_t **out);

/* value, index, revision. Adds `amount` to the decimal number in the key, in one step, and stores
 * the new number in `*sum`, which may be NULL. A missing key counts as 0. The key keeps its TTL or
 * lease, and a key that has neither gets the option ttl. DRAX_ERR_INVALID_ARGUMENT: the value is
 * not a 64-bit integer, or the sum would not be one. Below cluster version 6, the call
 * repeats a compare-and-swap, and only a missing key gets the ttl. */
DRAX_API int drax_add(drax_t *self, const void *key, size_t key_size, int64_t amount,
                      const drax_options_t *options, int64_t *sum, drax_result_t **out);

/* revision. DRAX_ERR_KEY_NOT_FOUND. */
DRAX_API int drax_delete(drax_t *self, const void *key, size_t key_size,
                         const drax_options_t *options, drax_result_t **out);

/* exists, revision. A missing key is no error. Options: stale. */
DRAX_API int drax_exists(drax_t *self, const void *key, size_t key_size,
                         const drax_options_t *options, drax_result_t **out);
/* As drax_exists, but it returns DRAX_WOULD_WAIT in the cases of drax_get_try. */
DRAX_API int drax_exists_try(drax_t *self, const void *key, size_t key_size,
                             const drax_options_t *options, drax_result_t **out);

/* pairs, more, revision: every key that begins with `directory` and a slash, in the order of bytes;
 * "" and "/" are the whole store. When `more` is true, the next page comes after the last key of
 * this one. Options: all_pages, keys_only, limit, after, stale, view. DRAX_ERR_KEY_NOT_FOUND:
 * nothing is there. */
DRAX_API int drax_list(drax_t *self, const void *directory, size_t directory_size,
                       const drax_options_t *options, drax_result_t **out);

/* pairs, count, more, revision: start <= key < end; an empty `end` means to the last key. Options:
 * all_pages, limit, reverse, keys_only, count, count_only, stale, view. */
DRAX_API int drax_range(drax_t *self, const void *start, size_t start_size, const void *end,
                        size_t end_size, const drax_options_t *options, drax_result_t **out);

/* deleted, revision: the keys that drax_list would give. DRAX_ERR_KEY_NOT_FOUND.
 * DRAX_ERR_INVALID_ARGUMENT for "" and "/", which would be every key. */
DRAX_API int drax_delete_tree(drax_t *self, const void *directory, size_t directory_size,
                              const drax_options_t *options, drax_result_t **out);

/* deleted, revision: atomically deletes the keys with start <= key < end. An empty `end` means to
 * the last key. It is not an error if there are none. Options: previous. Two empty ends are refused,
 * so to delete every key, start at the one byte "\0". */
DRAX_API int drax_delete_range(drax_t *self, const void *start, size_t start_size, const void *end,
                               size_t end_size, const drax_options_t *options, drax_result_t **out);

/* key, value, index, revision. Writes if the key's index is `previous`; 0 creates the key. Options:
 * ttl. DRAX_ERR_KEY_EXISTS, DRAX_ERR_KEY_MODIFIED. */
DRAX_API int drax_atomic_put(drax_t *self, const void *key, size_t key_size, const void *value,
                             size_t value_size, uint64_t previous, const drax_options_t *options,
                             drax_result_t **out);

/* revision. Deletes if the key's index is `previous`. DRAX_ERR_KEY_NOT_FOUND,
 * DRAX_ERR_KEY_MODIFIED, DRAX_ERR_PREVIOUS_NOT_SPECIFIED (0). */
DRAX_API int drax_atomic_delete(drax_t *self, const void *key, size_t key_size, uint64_t previous,
                                const drax_options_t *options, drax_result_t **out);

/* events, first, next, revision. `events` are the retained changes, oldest first. Each is a map of
 * type, key, value (for a put) and index, and, if they are known, by (the user's name) and time (in
 * seconds since 1970). `first` is the oldest retained revision. While `next` is not above
 * `revision`, more changes may follow from `next` on, even after a page without events. Options:
 * all_pages, from. */
DRAX_API int drax_history(drax_t *self, const void *key, size_t key_size,
                          const drax_options_t *options, drax_result_t **out);
DRAX_API int drax_history_tree(drax_t *self, const void *directory, size_t directory_size,
                               const drax_options_t *options, drax_result_t **out);

/* revision. Discards the history before `revision` on all nodes, so that reads and watches of
 * earlier revisions fail. It needs the right to compact. DRAX_ERR_COMPACTED: the history was
 * already compacted that far. DRAX_ERR_INVALID_ARGUMENT: the revision is in the future. */
DRAX_API int drax_compact(drax_t *self, uint64_t revision, const drax_options_t *options,
                          drax_result_t **out);

/* revision. Raises the store's revision to `revision`, which may be up to 2^52, unless it is that
 * high already. No key changes, and it cannot be undone. Only an administrator may call it. */
DRAX_API int drax_revision_raise(drax_t *self, uint64_t revision, const drax_options_t *options,
                                 drax_result_t **out);

/* ---- leases ---- */

/* A lease lives for its ttl_ms from the grant or the last keepalive on, and takes the keys that are
 * on it with it (drax_options_lease_set). To keep one alive, use a keeper (drax_keeper_new). */

/* lease, ttl_ms. */
DRAX_API int drax_lease_grant(drax_t *self, uint64_t ttl_ms, const drax_options_t *options,
                              drax_result_t **out);
/* lease, ttl_ms: as if granted now. DRAX_ERR_LEASE_NOT_FOUND. */
DRAX_API int drax_lease_keepalive(drax_t *self, uint64_t lease, const drax_options_t *options,
                                  drax_result_t **out);
/* lease, ttl_ms (what remains) and what else the server tells of it. DRAX_ERR_LEASE_NOT_FOUND. */
DRAX_API int drax_lease_get(drax_t *self, uint64_t lease, const drax_options_t *options,
                            drax_result_t **out);
/* As drax_lease_get, for the lease that etcd clients know by this id: its alias, or its number if
 * it has no alias. */
DRAX_API int drax_lease_find(drax_t *self, int64_t alias, const drax_options_t *options,
                             drax_result_t **out);
/* revision. Its keys are deleted. DRAX_ERR_LEASE_NOT_FOUND. */
DRAX_API int drax_lease_revoke(drax_t *self, uint64_t lease, const drax_options_t *options,
                               drax_result_t **out);

/* A keeper renews a lease in the same way as locks are renewed (see drax_lock_t): at a third of its
 * ttl_ms, whatever the program does meanwhile. The lease counts as lost when the cluster says that
 * it has ended, or when no renewal was confirmed within its ttl_ms by this machine's clock. So the
 * keeper knows of the loss before the lease's keys can expire, even without a connection. In the
 * child of a fork, the lease counts as lost. */
typedef struct drax_keeper drax_keeper_t;

/* A keeper that has not started yet. The caller ends it with drax_keeper_destroy, at the latest
 * before drax_destroy, which ends those that are left. DRAX_ERR_USAGE (a lease of 0),
 * DRAX_ERR_NO_MEMORY: *out is NULL. */
DRAX_API int drax_keeper_new(drax_t *self, uint64_t lease, drax_keeper_t **out);

/* Stops renewing, and sets *self to NULL; a NULL *self is allowed. Does not revoke the lease. A
 * submitted start completes with DRAX_ERR_INTERRUPTED. Waits for its `lost` callback as
 * drax_watch_close does; no other thread may be using it otherwise. */
DRAX_API void drax_keeper_destroy(drax_keeper_t **self);

/* Renews the lease once, with the result and the errors of drax_lease_keepalive, and after a
 * success keeps renewing it. A keeper may be started again after a failure or a loss. Options:
 * timeout. DRAX_ERR_USAGE: it is running. DRAX_ERR_SYSTEM: no thread could be started. */
DRAX_API int drax_keeper_start(drax_keeper_t *self, const drax_options_t *options,
                               drax_result_t **out);

/* Whether the lease exists for certain at this moment, unless somebody has revoked it since the
 * last renewal. It does not wait, and is correct even if nothing has driven the client. */
DRAX_API bool drax_keeper_alive(drax_keeper_t *self);

/* Called once by drax_poll or drax_process when the lease is lost, also if that was before this
 * call. In the callback, drax_error_detail gives the reason. NULL: nobody. The callback may use the
 * keeper, but not destroy it. */
typedef void drax_keeper_lost_fn(void *arg, drax_keeper_t *keeper);
DRAX_API void drax_keeper_lost_set(drax_keeper_t *self, drax_keeper_lost_fn *lost, void *arg);

/* ---- the cluster ---- */

/* version, node, revision: of the node that answers. */
DRAX_API int drax_ping(drax_t *self, const drax_options_t *options, drax_result_t **out);

/* cluster, node, role, leader, term, revision, commit, applied, members, …: of the node that
 * answers, also without a majority. To ask a node that may have left the client's cluster (rule 9),
 * use a client that makes no other calls than this and drax_ping. */
DRAX_API int drax_status(drax_t *self, const drax_options_t *options, drax_result_t **out);

/* members, revision; a member is a map of id, addr, raft_addr, role. Options: stale. */
DRAX_API int drax_member_list(drax_t *self, const drax_options_t *options, drax_result_t **out);

/* id, members. The addresses (HOST:PORT, ended by NUL) are where clients and peers will find the
 * new member. */
DRAX_API int drax_member_add(drax_t *self, const char *addr, const char *raft_addr,
                             const drax_options_t *options, drax_result_t **out);

/* members. */
DRAX_API int drax_member_remove(drax_t *self, uint64_t id, const drax_options_t *options,
                                drax_result_t **out);
DRAX_API int drax_member_promote(drax_t *self, uint64_t id, const drax_options_t *options,
                                 drax_result_t **out);

/* leader. Hands leadership to member `id`; 0 lets the leader choose. */
DRAX_API int drax_leader_transfer(drax_t *self, uint64_t id, const drax_options_t *options,
                                  drax_result_t **out);

/* level. Raises the cluster version to the leader's newest, which a leader of this release also
 * does by itself. Releases that lack that version cannot run afterwards. DRAX_ERR_INVALID_ARGUMENT
 * if the version is lower, and a member is unreachable or lacks the newest. */
DRAX_API int drax_upgrade_finish(drax_t *self, const drax_options_t *options, drax_result_t **out);

/* ---- users ---- */

/* A user has public keys and grants. A grant allows reading, or reading and writing, a key and all
 * keys under it; "/" covers the whole store. A grant of a prefix covers all keys that start with
 * those bytes. An administrator may do anything, and only an administrator may call the
 * drax_user_… functions.
 *
 * Their result is the user: name, admin, keys, and grants (maps of directory or prefix, and right,
 * which is "read" or "write"); also compact, backup and password if they are true, and roles if it
 * has any. Names are NUL-terminated.
 * DRAX_ERR_KEY_NOT_FOUND: there is no such user.
 */

/* The permissions and public keys for drax_user_add, _grant, _revoke and _rekey. The bytes are
 * copied. A public key must be 64 hexadecimal digits or 40 characters of Z85, or the result is
 * DRAX_ERR_USAGE. DRAX_ERR_NO_MEMORY. */
DRAX_API void drax_options_admin_set(drax_options_t *self, bool admin);
DRAX_API int drax_options_read_add(drax_options_t *self, const void *directory,
                                   size_t directory_size);
DRAX_API int drax_options_write_add(drax_options_t *self, const void *directory,
                                    size_t directory_size);
DRAX_API int drax_options_public_key_add(drax_options_t *self, const char *public_key);
/* The same for grants of a raw prefix, and for the right to call drax_compact. */
DRAX_API int drax_options_read_prefix_add(drax_options_t *self, const void *prefix,
                                          size_t prefix_size);
DRAX_API int drax_options_write_prefix_add(drax_options_t *self, const void *prefix,
                                           size_t prefix_size);
DRAX_API void drax_options_compact_set(drax_options_t *self, bool compact);
/* The right to take backups: to save snapshots, and to write the keys that start with
 * ".drax/backup". */
DRAX_API void drax_options_backup_set(drax_options_t *self, bool backup);
/* A role for drax_user_add, _grant and _revoke. The role "root" is the same as `admin`. */
DRAX_API int drax_options_role_add(drax_options_t *self, const char *role);
/* The password for the etcd API, for drax_user_add and _password. `hash` is its bcrypt hash, as
 * crypt(3) returns it. */
DRAX_API int drax_options_password_hash_set(drax_options_t *self, const char *hash);
/* For drax_lease_grant: the lease gets no owner. A user may renew it, revoke it or attach a key if
 * it may write every key on it (SECURITY.md). The option is only for administrators. */
DRAX_API void drax_options_shared_set(drax_options_t *self, bool shared);

/* The calling user. Its name is nil if authentication is disabled. Options: stale. */
DRAX_API int drax_whoami(drax_t *self, const drax_options_t *options, drax_result_t **out);
DRAX_API int drax_user_get(drax_t *self, const char *name, const drax_options_t *options,
                           drax_result_t **out);
/* users, more: in the order of their names. Options: after. */
DRAX_API int drax_user_list(drax_t *self, const drax_options_t *options, drax_result_t **out);

/* Adds a user with the permissions and public keys in the options. DRAX_ERR_KEY_EXISTS. */
DRAX_API int drax_user_add(drax_t *self, const char *name, const drax_options_t *options,
                           drax_result_t **out);
/* Adds the permissions and public keys in the options to the user. */
DRAX_API int drax_user_grant(drax_t *self, const char *name, const drax_options_t *options,
                             drax_result_t **out);
/* Revokes the permissions and public keys in the options, including grants below the given
 * directories. Revoking `write` leaves read access. Once this has returned, only stale reads can
 * still use them. Fails with DRAX_ERR_INVALID_ARGUMENT, and changes nothing, if the user has no
 * such grant or public key, or if a wider grant would still cover the directory. */
DRAX_API int drax_user_revoke(drax_t *self, const char *name, const drax_options_t *options,
                              drax_result_t **out);
/* Replaces the user's public keys with those in the options. */
DRAX_API int drax_user_rekey(drax_t *self, const char *name, const drax_options_t *options,
                             drax_result_t **out);
DRAX_API int drax_user_remove(drax_t *self, const char *name, const drax_options_t *options,
                              drax_result_t **out);
/* Replaces the user's password by the one in the options, or removes it if they have none. That
 * ends the tokens of the old password. */
DRAX_API int drax_user_password(drax_t *self, const char *name, const drax_options_t *options,
                                drax_result_t **out);

/* ---- roles ---- */

/* A role is a named set of grants on ranges of keys. These functions are for administrators, except
 * that a user may get its own roles. The result of a change has only the revision.
 * DRAX_ERR_KEY_NOT_FOUND: there is no such role. */

typedef enum {
    DRAX_RIGHT_READ = 0,
    DRAX_RIGHT_WRITE = 1, /* and read */
    DRAX_RIGHT_WRITE_ONLY = 2
} drax_right_t;

/* name, and grants: maps of start, end (false for one key, empty for no bound) and right, which is
 * "read", "write" or "write_only". */
DRAX_API int drax_role_get(drax_t *self, const char *name, const drax_options_t *options,
                           drax_result_t **out);
/* roles, more: in the order of their names. Options: after. */
DRAX_API int drax_role_list(drax_t *self, const drax_options_t *options, drax_result_t **out);
/* Adds a role without grants. DRAX_ERR_KEY_EXISTS. */
DRAX_API int drax_role_add(drax_t *self, const char *name, const drax_options_t *options,
                           drax_result_t **out);
/* Sets the role's right on a range, which is given as for drax_range. Options: timeout. */
DRAX_API int drax_role_grant(drax_t *self, const char *name, drax_right_t right, const void *start,
                             size_t start_size, const void *end, size_t end_size,
                             const drax_options_t *options, drax_result_t **out);
/* Removes the grant for exactly this range. DRAX_ERR_INVALID_ARGUMENT: the role has none. */
DRAX_API int drax_role_revoke(drax_t *self, const char *name, const void *start, size_t start_size,
                              const void *end, size_t end_size, const drax_options_t *options,
                              drax_result_t **out);
/* Removes the role, and takes it from all its users. */
DRAX_API int drax_role_remove(drax_t *self, const char *name, const drax_options_t *options,
                              drax_result_t **out);

/* ---- cluster secrets and credentials (SECURITY.md) ---- */

/* Files are written atomically, and only its owner can access a new file. On failure `detail` gets
 * a message. DRAX_ERR_IN_USE: the file to create already exists. DRAX_ERR_USAGE: an existing file
 * is invalid. DRAX_ERR_STORAGE: the file cannot be written. */

/* Creates a cluster secret file. */
DRAX_API int drax_key_new(const char *file, char *detail, size_t detail_size);

typedef enum { DRAX_PAIR_NODE, DRAX_PAIR_SERVER } drax_pair_t;
typedef enum {
    DRAX_KEY_ADD,  /* adds a second pair, which nodes accept */
    DRAX_KEY_SWAP, /* swaps the two pairs, so that nodes use the new one */
    DRAX_KEY_DROP  /* removes the second pair */
} drax_key_step_t;

/* One step of rotating a key pair in a cluster secret file. All nodes must have reloaded the file
 * before the next step. */
DRAX_API int drax_key_change(const char *file, drax_pair_t pair, drax_key_step_t step, char *detail,
                             size_t detail_size);

/* Enables encryption and authentication, which cannot be undone. DRAX_ERR_INVALID_ARGUMENT: not all
 * members have the same cluster secret file. */
DRAX_API int drax_key_on(drax_t *self, const drax_options_t *options, drax_result_t **out);

#define DRAX_PUBLIC_KEY_BYTES 65 /* in hexadecimal digits, with a NUL */
#define DRAX_PASSWORD_BYTES 65   /* likewise */

/* Gives the password with which the owner of a credentials file logs in to the etcd API. It is the
 * file's secret key, so it must be protected like the file. */
DRAX_API int drax_credentials_password(const char *file, char password[DRAX_PASSWORD_BYTES],
                                       char *detail, size_t detail_size);

/* Creates a credentials file for this client's cluster, with a new key pair. The credentials work
 * once `public_key` has been added to a user. Can also fail like drax_status. */
DRAX_API int drax_credentials_new(drax_t *self, const char *file,
                                  char public_key[DRAX_PUBLIC_KEY_BYTES], char *detail,
                                  size_t detail_size);

/* Updates a credentials file with the cluster's current server keys, and with whether
 * authentication is enabled. Appends the addresses of members that the file does not have yet, as
 * far as 16 addresses reach, and keeps those that it has. Fails like drax_credentials_new. */
DRAX_API int drax_credentials_refresh(drax_t *self, const char *file, char *detail,
                                      size_t detail_size);

/* ---- without waiting ---- */

/* Called once for each submitted call, inside drax_poll, drax_process or drax_destroy of whichever
 * thread calls these (or see drax_thread_start), with no lock held: it may use the client, but not
 * destroy it. `error` is 0 or DRAX_ERR_…; `detail` ("" when ok) and `result` (NULL after an error)
 * are borrowed and live until it returns. */
typedef void drax_done_fn(void *arg, int error, const char *detail, const drax_result_t *result);

/* As drax_put, without waiting. Calls in flight may take effect in any order, so wait for one
 * before submitting another that must follow it. Not 0: `done` will not be called; DRAX_ERR_FULL
 * when the call would stand more than 512 writes behind the oldest that has not completed, or 1,024
 * calls are under way. */
DRAX_API int drax_put_submit(drax_t *self, const void *key, size_t key_size, const void *value,
                             size_t value_size, const drax_options_t *options, drax_done_fn *done,
                             void *arg);

/* A request of any method, made step by step: its name, then its parameters in order. */
typedef struct drax_request drax_request_t;

typedef enum {
    DRAX_READ,  /* changes nothing: may be sent again at will */
    DRAX_WRITE, /* is sent again with the same {client, seq}, and so applied once */
    DRAX_ONCE   /* changes something, and is not sent again when its outcome is unknown */
} drax_request_kind_t;

/* NULL when out of memory. The caller ends it with drax_request_destroy, which allows a NULL *self;
 * it may be submitted any number of times. */
DRAX_API drax_request_t *drax_request_new(const char *method, drax_request_kind_t kind);
DRAX_API void drax_request_destroy(drax_request_t **self);

/* The next parameter, copied. What is wrong with it is told when the request is sent:
 * DRAX_ERR_NO_MEMORY, DRAX_ERR_TOO_LARGE, DRAX_ERR_USAGE (NULL with a size). */
DRAX_API void drax_request_key_add(drax_request_t *self, const void *key, size_t key_size);
DRAX_API void drax_request_value_add(drax_request_t *self, const void *value, size_t value_size);
DRAX_API void drax_request_text_add(drax_request_t *self, const char *text);
DRAX_API void drax_request_uint_add(drax_request_t *self, uint64_t number);
DRAX_API void drax_request_bool_add(drax_request_t *self, bool value);
DRAX_API void drax_request_nil_add(drax_request_t *self);
/* An array, whose items are the next `count` that are added; an item may be an array. */
DRAX_API void drax_request_array_add(drax_request_t *self, size_t count);
/* A map: the next `count` pairs of a name and a value that are added. */
DRAX_API void drax_request_map_add(drax_request_t *self, size_t count);

/* Makes the call and waits. DRAX_ERR_USAGE: also for a name that is too long, an array that is not
 * complete, or arrays deeper than 6 (44 for a txn). Else as the method. */
DRAX_API int drax_request_call(drax_t *self, const drax_request_t *request,
                               const drax_options_t *options, drax_result_t **out);

/* The same without waiting, see drax_put_submit. The request is not needed after it returns. */
DRAX_API int drax_request_submit(drax_t *self, const drax_request_t *request,
                                 const drax_options_t *options, drax_done_fn *done, void *arg);

/* drax_keeper_start without waiting, see drax_put_submit. */
DRAX_API int drax_keeper_submit(drax_keeper_t *self, const drax_options_t *options,
                                drax_done_fn *done, void *arg);

/* Ends the submitted calls that have this `arg` and no outcome yet. Their callbacks still come,
 * with DRAX_ERR_INTERRUPTED. A write that was already sent may still be applied, a request for a
 * lock leaves the queue, and the release of a lock is not affected. May be called from any thread.
 * Returns false if it ended no call. */
DRAX_API bool drax_cancel(drax_t *self, const void *arg);

/* Sends and receives until a callback is due (of a submitted call or a watch) or `timeout_ms` have
 * passed (0: only what can be done at once), then calls back. Returns how many callbacks it made,
 * or a negative error. It also returns when another thread has called back the last submitted
 * call. With nothing that could call back it returns 0: at once the first time after a callback,
 * else after 100 ms at most. */
DRAX_API int drax_poll(drax_t *self, uint64_t timeout_ms);

/* For a host's own event loop: a descriptor that is readable (POLLIN, level-triggered) whenever
 * drax_process has something to do, be it that something arrived, that a time came, or that a call
 * was submitted. It is the client's, to be polled and for nothing else, until drax_destroy.
 * DRAX_ERR_SYSTEM. */
DRAX_API int drax_fd(drax_t *self);

/* Does what can be done at once, without waiting, calls back, and sends what the callbacks have
 * submitted. Returns how many calls completed, or a negative error. */
DRAX_API int drax_process(drax_t *self);

/* The number of submitted calls whose callback has not returned yet. At 0, the memory that they use
 * may be freed. Inside a callback, it counts only the calls whose callback has not begun. */
DRAX_API size_t drax_pending(drax_t *self);

/* ---- transactions ---- */

/* Compares, and what is done when all of them hold, or else: in one step, and in one revision. Each
 * operation sees those before it; if one fails, nothing is done and its error is the
 * transaction's. */
typedef struct drax_txn drax_txn_t;

typedef enum { DRAX_THEN, DRAX_ELSE } drax_branch_t;
typedef enum { DRAX_EQUAL, DRAX_UNEQUAL, DRAX_LESS, DRAX_GREATER } drax_compare_t;

/* An empty transaction, which may be sent any number of times; NULL when out of memory. The caller
 * ends it with drax_txn_destroy, which allows a NULL *self. */
DRAX_API drax_txn_t *drax_txn_new(void);
DRAX_API void drax_txn_destroy(drax_txn_t **self);

/* All bytes are copied. What is wrong is told when the transaction is sent: DRAX_ERR_USAGE,
 * DRAX_ERR_TOO_LARGE, DRAX_ERR_NO_MEMORY. The index and version (how often it was written since it
 * was made) of a missing key are 0; a compare with its value holds for DRAX_UNEQUAL alone. */
DRAX_API void drax_txn_compare_index(drax_txn_t *self, const void *key, size_t key_size,
                                     drax_compare_t op, uint64_t index);
DRAX_API void drax_txn_compare_version(drax_txn_t *self, const void *key, size_t key_size,
                                       drax_compare_t op, uint64_t version);
DRAX_API void drax_txn_compare_value(drax_txn_t *self, const void *key, size_t key_size,
                                     drax_compare_t op, const void *value, size_t value_size);
DRAX_API void drax_txn_compare_exists(drax_txn_t *self, const void *key, size_t key_size,
                                      bool exists);
/* The revision that created the key, and the id of its lease. Each is 0 if there is none. */
DRAX_API void drax_txn_compare_created(drax_txn_t *self, const void *key, size_t key_size,
                                       drax_compare_t op, uint64_t created);
DRAX_API void drax_txn_compare_lease(drax_txn_t *self, const void *key, size_t key_size,
                                     drax_compare_t op, uint64_t lease);
/* Makes the next compare cover the range from its key up to `end`, which is as for drax_range. It
 * then holds if it holds for every key in the range. An empty range counts as one missing key. */
DRAX_API void drax_txn_compare_until(drax_txn_t *self, const void *end, size_t end_size);

/* The next operation of a branch, with the options of the call of that name. */
DRAX_API void drax_txn_get(drax_txn_t *self, drax_branch_t branch, const void *key,
                           size_t key_size);
DRAX_API void drax_txn_exists(drax_txn_t *self, drax_branch_t branch, const void *key,
                              size_t key_size);
DRAX_API void drax_txn_put(drax_txn_t *self, drax_branch_t branch, const void *key, size_t key_size,
                           const void *value, size_t value_size, const drax_options_t *options);
/* Its result has the sum as decimal text in `value`. It needs cluster version 6. */
DRAX_API void drax_txn_add(drax_txn_t *self, drax_branch_t branch, const void *key, size_t key_size,
                           int64_t amount, const drax_options_t *options);
DRAX_API void drax_txn_delete(drax_txn_t *self, drax_branch_t branch, const void *key,
                              size_t key_size);
/* `previous` as for drax_atomic_put (0: there must be no such key) and drax_atomic_delete. */
DRAX_API void drax_txn_atomic_put(drax_txn_t *self, drax_branch_t branch, const void *key,
                                  size_t key_size, const void *value, size_t value_size,
                                  uint64_t previous, const drax_options_t *options);
DRAX_API void drax_txn_atomic_delete(drax_txn_t *self, drax_branch_t branch, const void *key,
                                     size_t key_size, uint64_t previous);
DRAX_API void drax_txn_delete_tree(drax_txn_t *self, drax_branch_t branch, const void *directory,
                                   size_t directory_size);
DRAX_API void drax_txn_list(drax_txn_t *self, drax_branch_t branch, const void *directory,
                            size_t directory_size, const drax_options_t *options);
DRAX_API void drax_txn_range(drax_txn_t *self, drax_branch_t branch, const void *start,
                             size_t start_size, const void *end, size_t end_size,
                             const drax_options_t *options);
DRAX_API void drax_txn_delete_range(drax_txn_t *self, drax_branch_t branch, const void *start,
                                    size_t start_size, const void *end, size_t end_size,
                                    const drax_options_t *options);
/* Adds a copy of `inner` as the next operation of a branch. Its compares see the state before the
 * outermost transaction, and its result has succeeded, results and revision. Up to 14 transactions
 * can be nested in each other. */
DRAX_API void drax_txn_nest(drax_txn_t *self, drax_branch_t branch, const drax_txn_t *inner);

/* succeeded, results, revision: `results` are the result maps of the operations of the branch that
 * was taken (drax_result_map, drax_field_find). Options: fence. The errors of its operations. */
DRAX_API int drax_txn_call(drax_t *self, const drax_txn_t *txn, const drax_options_t *options,
                           drax_result_t **out);
/* The same without waiting, see drax_put_submit. */
DRAX_API int drax_txn_submit(drax_t *self, const drax_txn_t *txn, const drax_options_t *options,
                             drax_done_fn *done, void *arg);

/* ---- watches ---- */

/* What is there, then every change, once and in order, over lost connections, changes of leader and
 * restarts of nodes. */
typedef struct drax_watch drax_watch_t;

typedef enum {
    DRAX_EVENT_CURRENT, /* a key that was there when the watch began: key, value, index */
    DRAX_EVENT_SYNCED,  /* once, after the last of these: changes follow. No key */
    DRAX_EVENT_PUT,     /* key, value, index */
    DRAX_EVENT_DELETE,  /* key, index; so for a key that ran out of time: */
    DRAX_EVENT_EXPIRE,
    DRAX_EVENT_RESTART /* discard all keys; CURRENT and SYNCED follow again. No key. See below */
} drax_event_type_t;

/* All borrowed from the watch, until its next event is asked for or its callback returns. `index`
 * is the revision of the change; events of one revision follow each other. */
typedef struct drax_event {
    drax_event_type_t type;
    const void *key;
    size_t key_size;
    const void *value;
    size_t value_size;
    uint64_t index;
} drax_event_t;

/* Watches a key, or a directory as drax_list has it. `from` 0: begins with what is there now; else
 * with the changes of revision `from`, and without CURRENT. Does not wait: what is wrong is told by
 * the first event. The caller ends the watch with drax_watch_close, at the latest before
 * drax_destroy, which ends those that are left. DRAX_ERR_USAGE, DRAX_ERR_NO_MEMORY: *out is NULL.
 */
DRAX_API int drax_watch(drax_t *self, const void *key, size_t key_size, uint64_t from,
                        drax_watch_t **out);
DRAX_API int drax_watch_tree(drax_t *self, const void *directory, size_t directory_size,
                             uint64_t from, drax_watch_t **out);

/* The same for the keys with start <= key < end, where an empty `end` means to the last key. It
 * uses only the options from, pairs, full and previous. With previous, the node must run with
 * --history-previous, or the watch ends with DRAX_ERR_INVALID_ARGUMENT. */
DRAX_API int drax_watch_range(drax_t *self, const void *start, size_t start_size, const void *end,
                              size_t end_size, const drax_options_t *options, drax_watch_t **out);

/* A watch restarts if its connection is lost before SYNCED. A key that was reported as CURRENT may
 * have been deleted meanwhile, and no DELETE event follows. So a program that keeps a copy of the
 * keys needs DRAX_EVENT_RESTART. It must enable that event before it reads the first event or sets
 * a callback, because programs written for release 0.1.0 do not know it. */
typedef enum {
    DRAX_RESTART_UNTOLD, /* the default: restarts are not reported */
    DRAX_RESTART_TOLD,
    DRAX_RESTART_ALWAYS /* reported, and it also restarts instead of ending with _COMPACTED */
} drax_restart_t;
DRAX_API void drax_watch_restart_set(drax_watch_t *self, drax_restart_t restart);

/* Sets *self to NULL; a NULL *self is allowed. Waits for its callback if that runs in another
 * thread, so hold nothing that the callback needs; afterwards none comes. Its own callback may
 * close it, and two callbacks each other's watches. No thread may be in drax_watch_next. */
DRAX_API void drax_watch_close(drax_watch_t **self);

/* Ends the watch with DRAX_ERR_INTERRUPTED, after the events that it has already received. May be
 * called from any thread. The watch must still be closed. */
DRAX_API void drax_watch_cancel(drax_watch_t *self);

/* Waits for the next event. What is not read waits at the server, or here as far as 64 messages
 * reach. When the connection is lost before SYNCED, CURRENT begins anew. One thread at a time.
 * DRAX_ERR_TIMEOUT: none yet; ask again, as after drax_interrupt. Any other error has ended the
 * watch, and comes again; DRAX_ERR_COMPACTED: what comes next is no longer known (see
 * drax_watch_compacted): watch anew to begin with what is there. */
DRAX_API int drax_watch_next(drax_watch_t *self, uint64_t timeout_ms, drax_event_t *out);

/* Instead of drax_watch_next: calls back from drax_poll and drax_process for each event, and with
 * `event` NULL once when an error has ended the watch. Not twice at the same time for one watch. */
typedef void drax_event_fn(void *arg, drax_watch_t *watch, int error, const drax_event_t *event);
DRAX_API int drax_watch_event_set(drax_watch_t *self, drax_event_fn *event, void *arg);

/* While a watch is paused, its callback is not called, and events wait as for a slow reader. */
DRAX_API void drax_watch_pause_set(drax_watch_t *self, bool paused);

/* What to give as `from` to a new watch, perhaps of another process, so that it goes on after the
 * last event read here. Within the events of one revision it is that revision, all of which come
 * again. 0: SYNCED has not been read yet. */
DRAX_API uint64_t drax_watch_from(drax_watch_t *self);

/* Whether the event that was read last is the last one of its revision, so that a copy of the keys
 * is now consistent. It is true for DRAX_EVENT_SYNCED, and false for DRAX_EVENT_CURRENT and
 * DRAX_EVENT_RESTART. A revision arrives whole, so its other events can be read without waiting. */
DRAX_API bool drax_watch_revision_ends(const drax_watch_t *self);

/* The name of the user who made the change that was read last. It is borrowed like that event, and
 * is not NUL-terminated. NULL if no user made it, as for an expiry or without authentication. */
DRAX_API const char *drax_watch_by(const drax_watch_t *self, size_t *size);

/* All fields of the event that was read last, such as `created` and `previous`. The map is borrowed
 * like that event. NULL after DRAX_EVENT_SYNCED and DRAX_EVENT_RESTART. */
DRAX_API const drax_field_t *drax_watch_fields(const drax_watch_t *self);

/* progress, revision. Asks the watch's node how far the watch has come. All events up to the
 * revision `progress` have been received, and can be read without waiting. `revision` is the newest
 * that the node knows. To catch up with it, read events and ask again until `progress` has reached
 * it. The watch must not be closed during the call. Options: timeout. Fails like drax_ping, with
 * DRAX_ERR_FULL, or with the error that has ended the watch. */
DRAX_API int drax_watch_progress(drax_watch_t *self, const drax_options_t *options,
                                 drax_result_t **out);

/* After DRAX_ERR_COMPACTED: the first revision that is still known. */
DRAX_API uint64_t drax_watch_compacted(drax_watch_t *self);

/* ---- caches ---- */

/* A copy of a directory, which follows it whenever the client is driven, even if nobody reads it.
 * Its memory is proportional to the size of the directory. It always has whole revisions, keeps its
 * last state while no node is available, and continues on both sides of a fork.
 *
 * If the cluster does not serve for 2 s, or for half of the client's timeout, a new cache starts
 * from a stale read of up to 16 MiB, and reloads when the cluster is back. A node that has never
 * had the data does not answer that read. */
typedef struct drax_cache drax_cache_t;

typedef struct drax_changes {
    uint64_t revision; /* with these events, the caller has the directory at this revision */
    uint64_t cursor;   /* for the next call; it never decreases */
    size_t count;
    const drax_event_t *events;
} drax_changes_t;

/* Starts to load the directory, and does not wait. Destroy the cache before drax_destroy.
 * DRAX_ERR_USAGE, DRAX_ERR_NO_MEMORY: *out is NULL. */
DRAX_API int drax_cache_new(drax_t *self, const void *directory, size_t directory_size,
                            drax_cache_t **out);

/* Sets *self to NULL; a NULL *self is allowed. */
DRAX_API void drax_cache_destroy(drax_cache_t **self);

/* Returns the last event of each key that has changed since the call that returned `cursor`. If
 * `cursor` is 0 or too old, DRAX_EVENT_RESTART comes first, and all keys follow. The call neither
 * waits nor consumes anything, so any number of readers and threads can share a cache.
 * DRAX_ERR_TIMEOUT: the directory is not loaded yet. DRAX_ERR_NO_MEMORY, or the error that has
 * ended the cache's watch. *out is NULL after an error. */
DRAX_API int drax_cache_changes(drax_cache_t *self, uint64_t cursor, drax_changes_t **out);

/* Makes the cache add 1 to `*counter`, atomically, whenever drax_cache_changes may have new events
 * or an error, so that a reader can skip that call while the number is unchanged. The counter must
 * live until drax_cache_destroy. NULL: none. */
DRAX_API void drax_cache_counter_set(drax_cache_t *self, uint64_t *counter);

/* Sets *self to NULL; a NULL *self is allowed. */
DRAX_API void drax_changes_destroy(drax_changes_t **self);

/* ---- locks ---- */

/* A lock is a key, held by one client at a time and passed on in the order in which they asked. It
 * ends by itself `ttl_ms` after its holder was last heard of, so the client renews it at a third
 * of that time. The first lock or keeper starts a library thread for this, which blocks all signals
 * and runs no callbacks. So a lock stays held while the program computes, sleeps or hangs.
 * drax_poll waits while a lock is held.
 *
 * A lock creates its key if there is none, and deletes that key when it ends. A lock without a
 * value can also guard an existing key that does not expire, and never changes its value. */
typedef struct drax_lock drax_lock_t;

/* No end to the waiting. */
#define DRAX_FOREVER UINT64_MAX

/* A lock that is not taken yet. `value` (may be NULL) is what the key holds while it is held; both
 * are copied. The caller ends it with drax_lock_destroy, at the latest before drax_destroy, which
 * ends those that are left. DRAX_ERR_USAGE (a ttl_ms of 0), DRAX_ERR_NO_MEMORY, DRAX_ERR_SYSTEM:
 * *out is NULL. */
DRAX_API int drax_lock_new(drax_t *self, const void *key, size_t key_size, uint64_t ttl_ms,
                           const void *value, size_t value_size, drax_lock_t **out);

/* Sets *self to NULL; a NULL *self is allowed. Does not release: a lock that is held ends by
 * itself. One that is asked for is cancelled. Waits for its `lost` callback as drax_watch_close
 * does; no other thread may be using it otherwise. */
DRAX_API void drax_lock_destroy(drax_lock_t **self);

/* Makes later grants last `margin_ms` longer in the cluster. The lock still counts as lost here
 * after its ttl_ms, so a holder that is cut off has the margin to stop its work before the next
 * holder begins. A dead holder keeps the lock that much longer. */
DRAX_API void drax_lock_margin_set(drax_lock_t *self, uint64_t margin_ms);

/* Waits up to `wait_ms` for its turn; 0: tries once; DRAX_FOREVER. Keeps its place in the queue
 * over lost connections and changes of leader. DRAX_ERR_CANNOT_LOCK: the time is up.
 * DRAX_ERR_LOCK_LOST: it was granted, and over before that was known. DRAX_ERR_UNAVAILABLE,
 * DRAX_ERR_TIMEOUT: no server answered for the client's timeout after that; a grant that comes of
 * it ends after its ttl_ms. DRAX_ERR_USAGE: it is held. DRAX_ERR_INTERRUPTED: it has left the
 * queue. DRAX_ERR_FULL: 2,048 locks of this client wait. DRAX_ERR_KEY_EXISTS: the key has a TTL
 * or a lease, or the lock's value would replace data, or an etcd client uses the name for a lock.
 * DRAX_ERR_SYSTEM: no thread could be started.
 *
 * A grant within a third of the ttl_ms counts as renewed when it was requested, so the next
 * renewal may be due at once. */
DRAX_API int drax_lock_take(drax_lock_t *self, uint64_t wait_ms);

/* As drax_lock_take, and `*token` gets the token of the grant, or 0 after an error. Threads that
 * share a lock must use this token with drax_options_fence_set and drax_lock_release_grant. The
 * other functions refer to the lock's current grant, which after a loss may be another thread's. */
DRAX_API int drax_lock_take_grant(drax_lock_t *self, uint64_t wait_ms, uint64_t *token);

/* drax_lock_take without waiting, see drax_put_submit; `done` gets no result. */
DRAX_API int drax_lock_submit(drax_lock_t *self, uint64_t wait_ms, drax_done_fn *done, void *arg);

/* Ends drax_lock_take or drax_lock_submit with DRAX_ERR_INTERRUPTED, and leaves the queue. May be
 * called from any thread. Returns false if no request was waiting; the lock may then be held. */
DRAX_API bool drax_lock_cancel(drax_lock_t *self);

/* Passes it on. DRAX_ERR_LOCK_LOST: it had been lost. DRAX_ERR_USAGE: it was not held. Any other
 * error: it ends after its ttl_ms at the latest, and is not held in any case. */
DRAX_API int drax_lock_release(drax_lock_t *self);
/* The same without waiting, see drax_put_submit. The lock may be destroyed at once. */
DRAX_API int drax_lock_release_submit(drax_lock_t *self, drax_done_fn *done, void *arg);
/* As drax_lock_release if `token` is that of the lock's current grant. Otherwise it changes
 * nothing, and returns DRAX_ERR_LOCK_LOST. */
DRAX_API int drax_lock_release_grant(drax_lock_t *self, uint64_t token);

/* Held for certain at this moment, by what was renewed so far: nobody else can have it. */
DRAX_API bool drax_lock_held(drax_lock_t *self);

/* Fences the writes that use these options with the current grant of the lock: they fail with
 * DRAX_ERR_LOCK_LOST once that grant has ended. This function fails likewise if the lock is not
 * held. Use it for every write that must not be applied late, because the lock can be lost right
 * after drax_lock_held returns true. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_lock_fence(drax_lock_t *self, drax_options_t *options);

/* The fencing token, which grows with every grant of this key; 0 if drax_lock_held is false.
 * Other systems can use it to refuse an earlier holder.
 *
 * It is also the id of the lock's lease. A key that is attached to it (drax_options_lease_set) is
 * deleted in the revision in which the lock is released or expires, so the next holder never sees
 * that key. Set the fence too, because a lease of 0 means no lease. Revoking the lease ends the
 * lock at once, and drax_lock_held notices that at the next renewal.
 */
DRAX_API uint64_t drax_lock_token(drax_lock_t *self);

/* Called once by drax_poll or drax_process when the lock has been lost while it was held, at the
 * latest when somebody else could have it. NULL: nobody. It may use the lock, but not destroy it.
 */
typedef void drax_lock_lost_fn(void *arg, drax_lock_t *lock);
DRAX_API void drax_lock_lost_set(drax_lock_t *self, drax_lock_lost_fn *lost, void *arg);

/* key, value, index, lease (the token), revision: of the lock's current holder, or of an election's
 * leader. DRAX_ERR_KEY_NOT_FOUND if the lock is free, even if its key exists. Options: timeout. */
DRAX_API int drax_lock_holder(drax_t *self, const void *key, size_t key_size,
                              const drax_options_t *options, drax_result_t **out);
/* The same without waiting, see drax_put_submit. */
DRAX_API int drax_lock_holder_submit(drax_t *self, const void *key, size_t key_size,
                                     const drax_options_t *options, drax_done_fn *done, void *arg);

/* locks, more, revision: the locks whose keys are in a range as for drax_range, in the order of
 * their tokens. Each is a map of key, token, holder, waiters (the first 100, in order) and waiting
 * (their total). A holder or waiter is a map of those of host, pid, age_ms and user that are known.
 * While `more` is true, ask again from the last token plus 1. Options: all_pages, from, stale. */
DRAX_API int drax_lock_list(drax_t *self, const void *start, size_t start_size, const void *end,
                            size_t end_size, const drax_options_t *options, drax_result_t **out);

/* As drax_watch from 0, for a key that serves only as a lock. The key appears to exist only while
 * it is locked, so a release after which nobody holds the lock is always DRAX_EVENT_DELETE or
 * DRAX_EVENT_EXPIRE. */
DRAX_API int drax_watch_holder(drax_t *self, const void *key, size_t key_size, drax_watch_t **out);

/* ---- elections ---- */

/* An election is a lock whose value names who holds it: to campaign is to take it, to resign is to
 * release it, to observe is to watch its key, which serves nothing else. What is said of locks
 * holds: who is elected is out of office `ttl_ms` after it was last heard of. One thread may
 * campaign while another observes. */
typedef struct drax_election drax_election_t;

/* The election at this key, which is copied. The caller ends it with drax_election_destroy, before
 * drax_destroy. DRAX_ERR_USAGE, DRAX_ERR_NO_MEMORY: *out is NULL. */
DRAX_API int drax_election_new(drax_t *self, const void *key, size_t key_size,
                               drax_election_t **out);

/* Sets *self to NULL; a NULL *self is allowed. Does not resign: who is elected stays so until the
 * ttl_ms have passed. No other thread may be using it. */
DRAX_API void drax_election_destroy(drax_election_t **self);

/* Stands under `name` (copied) and waits up to `wait_ms` to be elected, in the order in which they
 * stood; 0: tries once; DRAX_FOREVER. DRAX_ERR_USAGE: is elected already, or a ttl_ms of 0. Other
 * errors as drax_lock_take. */
DRAX_API int drax_election_campaign(drax_election_t *self, const void *name, size_t name_size,
                                    uint64_t ttl_ms, uint64_t wait_ms);

/* The next one is elected. Errors as drax_lock_release. */
DRAX_API int drax_election_resign(drax_election_t *self);

/* Elected for certain at this moment: nobody else can be. */
DRAX_API bool drax_election_elected(drax_election_t *self);

/* Grows with every election at this key; 0: not elected. */
DRAX_API uint64_t drax_election_term(drax_election_t *self);

/* Makes writes with these options ones of this term: they fail with DRAX_ERR_LOCK_LOST once it is
 * over, as this does when it is over by now. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_election_fence(drax_election_t *self, drax_options_t *options);

/* Called by drax_poll or drax_process when a term ended without drax_election_resign, at the latest
 * when somebody else could be elected. NULL: nobody. It may use the election, but not destroy it or
 * campaign. */
typedef void drax_election_lost_fn(void *arg, drax_election_t *election);
DRAX_API void drax_election_lost_set(drax_election_t *self, drax_election_lost_fn *lost, void *arg);

/* Who is elected: nobody, or the one of that name. The bytes are borrowed until the next
 * observation or the callback's return. `index` is the revision of the change; 0: nobody was
 * elected when the observation began. */
typedef struct drax_leader {
    bool elected;
    const void *name;
    size_t name_size;
    uint64_t index;
} drax_leader_t;

/* Waits: the first call for who is elected now, each further one for the next change. A candidate
 * that follows another at once is told without a time of nobody between them. DRAX_ERR_TIMEOUT:
 * none yet. DRAX_ERR_USAGE: it has a callback. Other errors end the observation, and come again.
 * One thread at a time. */
DRAX_API int drax_election_observe(drax_election_t *self, uint64_t timeout_ms, drax_leader_t *out);

/* Instead: calls back from drax_poll and drax_process for each of these, and with `leader` NULL
 * once when an error has ended the observation. It must not destroy the election. DRAX_ERR_USAGE:
 * has been observed already, or no callback. */
typedef void drax_election_leader_fn(void *arg, drax_election_t *election, int error,
                                     const drax_leader_t *leader);
DRAX_API int drax_election_leader_set(drax_election_t *self, drax_election_leader_fn *leader,
                                      void *arg);

/* ---- without callbacks ---- */

/* Futures and notifiers serve a language runtime that cannot take callbacks, or must not sleep
 * inside this library. Let DRAX_THREAD_DRIVES drive the client, ask for the state of an object
 * without waiting, and sleep on the descriptor of a notifier until that state may have changed.
 * Destroy all futures and notifiers before drax_destroy. */

/* The outcome of one call. */
typedef struct drax_future drax_future_t;

/* DRAX_ERR_NO_MEMORY: *out is NULL. */
DRAX_API int drax_future_new(drax_t *self, drax_future_t **out);

/* Sets *self to NULL; a NULL *self is allowed. Ends an unfinished call as drax_cancel does. */
DRAX_API void drax_future_destroy(drax_future_t **self);

/* Pass this as `done`, and an unused future of the same client as `arg`, to any drax_…_submit
 * function. The future then receives the outcome, without drax_poll or drax_process. */
DRAX_API drax_done_fn *drax_future_callback(void);

/* Submits a request for an unused future. Takes over the request and the options, which may point
 * to NULL, and sets both to NULL. It does not fail with DRAX_ERR_FULL: requests wait for room in
 * order, and that time counts towards their timeouts. */
DRAX_API void drax_future_request(drax_future_t *self, drax_request_t **request,
                                  drax_options_t **options);

#define DRAX_FUTURE_PENDING 1

/* Returns DRAX_FUTURE_PENDING, or the outcome: an error, or 0 with a result that is borrowed from
 * the future. Ask again when the timeout of a drax_future_request has passed, even without a
 * notification. In the child of a fork, a call of the parent has failed with DRAX_ERR_CLOSED. */
DRAX_API int drax_future_poll(drax_future_t *self, const drax_result_t **out);

/* Reports which objects may have changed: a future that got its outcome, a watch without a callback
 * that has an event or has ended, a cache, a lock or a keeper that was granted or lost. Add the
 * object first, then check its state, and only then sleep. A client can have any number of
 * notifiers, for example one for each thread or event loop. In the child of a fork, those of the
 * parent report nothing. */
typedef struct drax_notifier drax_notifier_t;

/* `fd` is a new, non-blocking eventfd, which is then readable while drax_notifier_next has an
 * object. The caller only polls it, and closes it after drax_notifier_destroy, which leaves it as
 * it is. DRAX_ERR_NO_MEMORY: *out is NULL. */
DRAX_API int drax_notifier_new(drax_t *self, int fd, drax_notifier_t **out);

/* Sets *self to NULL; a NULL *self is allowed. */
DRAX_API void drax_notifier_destroy(drax_notifier_t **self);

/* Starts and stops the reports of an object. Both may be repeated. Only the address is used, so the
 * object may be destroyed at any time. DRAX_ERR_NO_MEMORY. DRAX_ERR_USAGE: the object is NULL, or
 * the notifier belongs to the parent process. */
DRAX_API int drax_notifier_add(drax_notifier_t *self, const void *object);
DRAX_API void drax_notifier_remove(drax_notifier_t *self, const void *object);

/* The next object that may have changed since it was added or last returned, or NULL. */
DRAX_API const void *drax_notifier_next(drax_notifier_t *self);

/* Makes the client's notifiers report `object`, or with NULL all of their objects. */
DRAX_API void drax_notify(drax_t *self, const void *object);

/* ---- results ---- */

/* Ends a result and sets *self to NULL; a NULL *self is allowed. */
DRAX_API void drax_result_destroy(drax_result_t **self);

/* The fields that most callers want. All allow a NULL `self`; a field that is not there is 0,
 * false, or NULL with size 0. `size` may be NULL. Bytes are not ended by NUL. */
DRAX_API uint64_t drax_result_index(const drax_result_t *self);
DRAX_API uint64_t drax_result_revision(const drax_result_t *self);
DRAX_API uint64_t drax_result_ttl_ms(const drax_result_t *self);
DRAX_API uint64_t drax_result_lease(const drax_result_t *self);
DRAX_API int64_t drax_result_alias(const drax_result_t *self);
DRAX_API bool drax_result_succeeded(const drax_result_t *self); /* of a txn: its compares held */
DRAX_API const void *drax_result_key(const drax_result_t *self, size_t *size);
DRAX_API const void *drax_result_value(const drax_result_t *self, size_t *size);
DRAX_API bool drax_result_exists(const drax_result_t *self);
DRAX_API uint64_t drax_result_deleted(const drax_result_t *self);
DRAX_API uint64_t drax_result_count(const drax_result_t *self);
DRAX_API bool drax_result_more(const drax_result_t *self);
DRAX_API uint64_t drax_result_view(const drax_result_t *self);
DRAX_API size_t drax_result_pair_count(const drax_result_t *self);
DRAX_API const void *drax_result_pair_key(const drax_result_t *self, size_t at, size_t *size);
DRAX_API const void *drax_result_pair_value(const drax_result_t *self, size_t at, size_t *size);
DRAX_API uint64_t drax_result_pair_index(const drax_result_t *self, size_t at);

/* Any field of an answer, also one that this library does not know. Fields are borrowed from their
 * result. */
typedef enum {
    DRAX_FIELD_NIL,
    DRAX_FIELD_BOOL,
    DRAX_FIELD_INTEGER,
    DRAX_FIELD_BYTES,
    DRAX_FIELD_ARRAY,
    DRAX_FIELD_MAP,
    DRAX_FIELD_OTHER
} drax_field_kind_t;

/* The result map itself; NULL for a NULL `self`. */
DRAX_API const drax_field_t *drax_result_map(const drax_result_t *self);

/* All of these allow a NULL field, which is NIL. Asked for what it is not, a field gives 0, false
 * or NULL. */
DRAX_API drax_field_kind_t drax_field_kind(const drax_field_t *self);
DRAX_API bool drax_field_bool(const drax_field_t *self);
DRAX_API uint64_t drax_field_uint(const drax_field_t *self); /* 0 for a negative integer */
DRAX_API const void *drax_field_bytes(const drax_field_t *self, size_t *size);
DRAX_API size_t drax_field_count(const drax_field_t *self); /* items of an array or map */
/* Item `at`, counted from 0, of an array, or the value of that item of a map; NULL beyond the end.
 */
DRAX_API const drax_field_t *drax_field_at(const drax_field_t *self, size_t at);
/* The name of item `at` of a map; NULL beyond the end. */
DRAX_API const drax_field_t *drax_field_name(const drax_field_t *self, size_t at);
/* The value of the item with this name (ended by NUL) of a map; NULL when it is not there. */
DRAX_API const drax_field_t *drax_field_find(const drax_field_t *self, const char *name);
/* Reads the field `name` of every map in an array, such as "pairs", for languages in which a call
 * into C is expensive. `numbers` and `bytes` need room for drax_field_count items. An integer goes
 * into `numbers`. Bytes go into `bytes`, which may be NULL, and their size into `numbers`. All
 * other items become 0 or NULL. Returns the number of maps that have the field. */
DRAX_API size_t drax_field_column(const drax_field_t *self, const char *name, uint64_t *numbers,
                                  const char **bytes);
/* Copies the bytes of such a column to `out`, one after the other, and their sizes to `sizes`.
 * Returns their total size. If that is above `capacity`, `out` is incomplete. */
DRAX_API size_t drax_field_column_copy(const drax_field_t *self, const char *name, uint64_t *sizes,
                                       char *out, size_t capacity);

/* ---- items: a request in one call, for languages in which a call into C is expensive ---- */

/* One element of a flat array. An array is followed by its items, and a map by the name and the
 * value of each of its items. In a request, this also holds for nested arrays and maps. */
typedef struct drax_item {
    drax_field_kind_t kind;
    uint64_t number;           /* a bool, an integer, the size of bytes, or the count of items */
    const char *bytes;         /* borrowed, and not ended by NUL */
    bool text;                 /* in a request: the bytes are a name or a key, and not a value */
    const drax_field_t *field; /* in a result: the field that the item describes */
} drax_item_t;

/* Writes the item of a field to `out`, and after it those directly in the field, if all of them fit
 * into `capacity`. To read a nested array or map, call this again with its `field`. */
DRAX_API void drax_field_items(const drax_field_t *self, drax_item_t *out, size_t capacity);

/* Sets options from a map. Its names are after, alias, all_pages, count, count_only, fence (an array
 * of key and token), from, full, keep_lease, keep_value, keys_only, lease, limit, pairs, previous,
 * reverse, revision, shallow, stale, timeout_ms, ttl_ms, view and with_keys. DRAX_ERR_USAGE:
 * another name, or a value of the wrong kind. DRAX_ERR_NO_MEMORY. */
DRAX_API int drax_options_items_set(drax_options_t *self, const drax_item_t *map);

/* As drax_future_poll, but first waits up to `wait_ms` for the outcome, or until drax_interrupt. A
 * result is written as by drax_field_items, and is borrowed from the future. The caller drives the
 * client while it waits, which is faster than to sleep on a notifier. With an embedded node, it may
 * outlast `wait_ms` by one sync (drax_node_store). */
DRAX_API int drax_future_wait(drax_future_t *self, uint64_t wait_ms, drax_item_t *result,
                              size_t capacity);

#define DRAX_FUTURE_PAGE 2

/* Does drax_future_new, drax_future_request and drax_future_wait. `params` is an array, and
 * `options` is as for drax_options_items_set. Destroy *out whatever the outcome. It is NULL if the
 * items are invalid (DRAX_ERR_USAGE), and can be NULL after DRAX_ERR_NO_MEMORY.
 *
 * With all_pages, this call and drax_future_wait return DRAX_FUTURE_PAGE for each page but the
 * last. They write the page to `result`, where it is valid until the next wait. Nil in place of a
 * page means that the list starts again. drax_future_poll returns that code too, without a page. */
DRAX_API int drax_future_call(drax_t *self, const char *method, drax_request_kind_t kind,
                              const drax_item_t *params, const drax_item_t *options,
                              uint64_t wait_ms, drax_future_t **out, drax_item_t *result,
                              size_t capacity);

/* As drax_future_call for a get, but it copies the value to `value`, and returns its size.
 * DRAX_ERR_FULL: there is no outcome yet, or the value exceeds `capacity`, so poll *out. */
DRAX_API int drax_future_get(drax_t *self, const char *key, size_t key_size,
                             const drax_item_t *options, uint64_t wait_ms, drax_future_t **out,
                             char *value, size_t capacity);

/* As drax_future_call for a put, but it returns the key's new index. DRAX_ERR_FULL: there is no
 * outcome yet, so poll *out. */
DRAX_API int64_t drax_future_put(drax_t *self, const char *key, size_t key_size, const char *value,
                                 size_t value_size, const drax_item_t *options, uint64_t wait_ms,
                                 drax_future_t **out);

/* As drax_get_try, but it copies the value to `value`, and returns its size. DRAX_ERR_FULL: the get
 * would wait, or the value exceeds `capacity`. Only the second case leaves a result in *out. */
DRAX_API int drax_get_try_copy(drax_t *self, const char *key, size_t key_size,
                               const drax_options_t *options, char *value, size_t capacity,
                               drax_result_t **out);

#ifdef __cplusplus
}
#endif

#endif
