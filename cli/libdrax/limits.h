/* limits.h: every bound of the client library. Units stand at the end of each name. */
#ifndef DRAX_CLI_CLIENT_LIMITS_H
#define DRAX_CLI_CLIENT_LIMITS_H

#define CLIENT_ENDPOINTS 16u
#define CLIENT_CONNECTIONS (CLIENT_ENDPOINTS + CLIENT_ENDPOINTS) /* given and learned */
#define CLIENT_TIMEOUT_MS 5000u
/* A call that has this much time left has about the default timeout, or more. */
#define CLIENT_PATIENT_MS (CLIENT_TIMEOUT_MS - 50)
#define CLIENT_ID_BYTES 16u
#define CLIENT_HOST_BYTES 256u  /* the name of this host, with its NUL */
#define CLIENT_METHOD_BYTES 32u /* the name of a method, with its NUL */

/* Calls under way at once. Locks have room of their own, of which those that wait leave a part to
 * renewals and releases. A call is found in a table by its msgid. */
#define CLIENT_SLOTS 1024u
#define CLIENT_LOCK_SLOTS 3072u
#define CLIENT_LOCK_WAITS 2048u
#define CLIENT_TABLE (CLIENT_SLOTS + CLIENT_LOCK_SLOTS)
/* A write is refused when it would be so far ahead of the oldest write without an outcome. Servers
 * remember the last 1,024 answers of a client; within half of that no answer that may still be
 * asked for is gone. */
#define CLIENT_WRITES_AHEAD 512u

#define CLIENT_ANSWER_BYTES (32 << 20) /* a larger frame drops the connection */
#define CLIENT_ANSWER_NESTING 32u /* nested txns need it */
#define CLIENT_ANSWER_ELEMENTS (4u << 20)
#define CLIENT_DETAIL_BYTES 256u
#define CLIENT_TURN_MESSAGES 1024u /* taken from one connection before anything else is done */

/* A connection that takes longer than HEDGE gets company, and is given up after CONNECT. */
#define CLIENT_HEDGE_MS 300u
#define CLIENT_CONNECT_MS 4000u
#define CLIENT_RECONNECT_MIN_MS 50u
#define CLIENT_RECONNECT_MAX_MS 1000u
#define CLIENT_HEARTBEAT_MS 500u
/* A connection on which nothing comes for so long is lost; see liveness.h. */
#define CLIENT_SILENCE_MS 2000u
/* Unsent, or received of a message that is not whole: it is a long one, and takes its time. */
#define CLIENT_LONG_BYTES 4096

/* A gateway answers within 5 s; one that has not by then does not count as connected any more. What
 * long messages take on their way is not counted. */
#define CLIENT_ATTEMPT_MS 6000u
/* With less time left than this nothing is sent again: an answer that does not come in time would
 * turn a known outcome into an unknown one. */
#define CLIENT_ATTEMPT_MIN_MS 100u
/* Pause before a call that was answered UNAVAILABLE or TIMEOUT is sent again; doubles each time. */
#define CLIENT_RETRY_MIN_MS 20u
#define CLIENT_RETRY_MAX_MS 320u

/* The longest pause after a conflict of a compare-and-swap starts at 2 ms, and doubles up to 2 to
 * the power of this. */
#define CLIENT_CONFLICT_DOUBLINGS 6u
/* How long conflicts are retried if the caller has chosen no timeout. This is longer than the
 * default, because each conflict means that another client made progress. */
#define CLIENT_CONFLICTS_MS 60000u

/* See failover.h. A step is this part of a call's time, and no longer than STEP_MS. A node that
 * only has watches, or locks that wait, is probed every QUIET_MS. */
#define CLIENT_FAILOVER_STEPS 8u
#define CLIENT_FAILOVER_STEP_MS 400u
#define CLIENT_FAILOVER_QUIET_MS 2000u

/* See discovery.h. How often a client asks for the members while it makes calls, and otherwise. */
#define CLIENT_DISCOVERY_BUSY_MS 1000u
#define CLIENT_DISCOVERY_IDLE_MS 2000u

/* See identity.h. The client follows a restore only after its cluster was unreachable for this
 * long. */
#define CLIENT_RESTORE_PATIENCE_MS 10000u
/* How long the outcome of an attempt to connect counts: until the next attempt must have ended. */
#define CLIENT_FINDING_MS (CLIENT_CONNECT_MS + 2 * CLIENT_RECONNECT_MAX_MS)

/* Even a long lease is renewed this often, so that its keeper notices a revocation. */
#define CLIENT_RENEW_MAX_MS 60000u

/* The file descriptors that a connection needs: for three ZeroMQ sockets, and for TCP. */
#define CLIENT_CONNECTION_DESCRIPTORS 4u
/* A new ZeroMQ context needs this many free: 6 for itself, those of a connection, and a margin for
 * what the program's other threads open at the same moment. */
#define CLIENT_START_DESCRIPTORS 14u

/* drax_poll waits no longer than this while nothing could call back. */
#define CLIENT_IDLE_POLL_MS 100u
/* drax_destroy waits no longer than this for locks to be given back. */
#define CLIENT_PARTING_MS 2000u

/* Notifications that a server sends a new watch unasked (its own LIMIT_WATCH_CREDIT); half of it is
 * given back at a time. */
#define CLIENT_WATCH_CREDIT 64u
#define CLIENT_WATCH_BUCKETS 1024u
/* Watches that ask at the same time, so that calls find room beside them. */
#define CLIENT_WATCHES_ASKING 256u
/* A watch with nothing to say says so every 10 s; one silent for longer than MUTE is lost. */
#define CLIENT_WATCH_CHECK_MS 1000u
#define CLIENT_WATCH_MUTE_MS 25000u

/* A cache remembers this many more deleted keys than it has existing keys. */
#define CLIENT_CACHE_DELETIONS 1024u
/* A new cache waits this long for the cluster, which outlasts an election, before it starts from a
 * stale read. */
#define CLIENT_CACHE_PATIENCE_MS 2000u

#endif
