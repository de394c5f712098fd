/* kubeload.c: cheap load for any server of etcd's v3 API, in the shape of kube-apiserver's.
 * tools.py compiles and runs it.
 *
 *   kubeload -e HOST:PORT[,...] [-w kube|put|get] [-c CLIENTS] [-r PER_SECOND] [-n COUNT]
 *            [-t SECONDS] [-k KEYS] [-s VALUE_BYTES] [-p PREFIX]
 *
 * kube: each write is a Txn that compares mod_revision and puts a value; the first pass over the
 * keys creates them, and later passes replace them. One watch with prev_kv covers all keys, and
 * each endpoint has one watch of other keys. The prefix must be unused.
 * put and get: plain Put, and linearizable Range of keys that a put has written.
 *
 * Like etcd's Go client, it has one connection to each endpoint, uses them in turn, and answers
 * data with a PING. With -r, requests arrive at random (Poisson), and latency counts from then.
 * It prints one line of JSON, and exits 1 if a call or a compare failed or an event was wrong.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <math.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ENDPOINTS_MAX 16
#define POOL_BYTES (4L << 20) /* of random text, from which values are cut */
#define PATIENCE_S 60.0
#define WRITING UINT64_MAX /* in `revisions`, while the Txn of a key is under way */

typedef struct {
    uint8_t *data;
    size_t size, capacity;
} bytes_t;
typedef struct {
    const uint8_t *at, *end;
} view_t;
typedef struct {
    nghttp2_session *session;
    bytes_t out;
    int fd;
    bool ping_due, pinged;
} conn_t;
typedef struct {
    bytes_t out, in;
    size_t sent;
    double began;
    long key;
    bool watch;
} call_t;

static const char *work = "kube", *prefix = "/registry/configmaps/default/";
static long clients = 32, count = 50000000, keys = 20000;
static size_t value_bytes = 4096;
static double rate, seconds = 10;

static conn_t conns[ENDPOINTS_MAX];
static call_t **idle;
static uint64_t *revisions;
static float *latencies;
static uint8_t *pool;
static long conn_count, idle_count, started, finished, failed, events, last_event;
static long watching;

static void exchange(double wait_s);

static void fail(const char *what) {
    fprintf(stderr, "kubeload: %s\n", what);
    exit(2);
}

static double number_parse(const char *text) {
    char *end;
    double number = strtod(text, &end);
    if (end == text || *end || !(number >= 0 && number <= INT_MAX))
        fail("a number is malformed or out of range");
    return number;
}

static void *allocated(void *memory) {
    if (!memory)
        fail("out of memory");
    return memory;
}

static double now_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double) now.tv_sec + (double) now.tv_nsec * 1e-9;
}

/* ---- protobuf ---- */

static void add(bytes_t *self, const void *data, size_t size) {
    if (!self->data || self->size + size > self->capacity) {
        self->capacity = 2 * (self->size + size) + 1;
        self->data = allocated(realloc(self->data, self->capacity));
    }
    memcpy(self->data + self->size, data, size);
    self->size += size;
}

static void drop(bytes_t *self, size_t size) {
    self->size -= size;
    memmove(self->data, self->data + size, self->size);
}

static void add_varint(bytes_t *self, uint64_t number) {
    for (; number > 127; number >>= 7)
        add(self, &(uint8_t){(uint8_t) (number | 128)}, 1);
    add(self, &(uint8_t){(uint8_t) number}, 1);
}

static void add_number(bytes_t *self, unsigned field, uint64_t number) {
    add_varint(self, field << 3);
    add_varint(self, number);
}

static void add_field(bytes_t *self, unsigned field, const void *data, size_t size) {
    add_varint(self, field << 3 | 2);
    add_varint(self, size);
    add(self, data, size);
}

/* Appends `inner` as a field, and empties it. */
static void add_message(bytes_t *self, unsigned field, bytes_t *inner) {
    add_field(self, field, inner->data, inner->size);
    inner->size = 0;
}

static uint64_t varint(view_t *self) {
    uint64_t number = 0;
    for (int shift = 0; self->at < self->end && shift < 64; shift += 7) {
        number |= (uint64_t) (*self->at & 127) << shift;
        if (*self->at++ < 128)
            break;
    }
    return number;
}

/* Moves behind the next field `wanted`. Returns its number, or its size and `*inner`; 0: none. */
static uint64_t next(view_t *self, unsigned wanted, view_t *inner) {
    while (self->at < self->end) {
        uint64_t tag = varint(self), number = varint(self);
        view_t found = {self->at, self->at};
        if ((tag & 7) == 2 && number > (uint64_t) (self->end - self->at))
            fail("a malformed response");
        if ((tag & 7) == 2)
            found.end = self->at += number;
        if (tag >> 3 != wanted)
            continue;
        if (inner)
            *inner = found;
        return number;
    }
    return 0;
}

static uint64_t first(view_t self, unsigned wanted, view_t *inner) {
    return next(&self, wanted, inner);
}

/* ---- calls ---- */

static ssize_t body_read(nghttp2_session *session, int32_t id, uint8_t *out, size_t size,
                         uint32_t *flags, nghttp2_data_source *source, void *hint) {
    (void) session, (void) id, (void) hint;
    call_t *call = source->ptr;
    size_t left = call->out.size - call->sent;
    if (!left)
        return NGHTTP2_ERR_DEFERRED; /* a watch stays open */
    size = size < left ? size : left;
    memcpy(out, call->out.data + call->sent, size);
    call->sent += size;
    if (size == left && !call->watch)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t) size;
}

static nghttp2_nv header(const char *name, const char *value) {
    return (nghttp2_nv){(uint8_t *) name, (uint8_t *) value, strlen(name), strlen(value), 0};
}

/* call->out has five free bytes, and then the request. */
static void submit(conn_t *conn, call_t *call, const char *path) {
    uint32_t size = htonl((uint32_t) call->out.size - 5);
    memcpy(call->out.data + 1, &size, 4);
    call->sent = call->in.size = 0;
    nghttp2_nv head[] = {header(":method", "POST"),
                         header(":scheme", "http"),
                         header(":path", path),
                         header(":authority", "localhost"),
                         header("content-type", "application/grpc"),
                         header("te", "trailers")};
    nghttp2_data_provider body = {.source.ptr = call, .read_callback = body_read};
    if (nghttp2_submit_request(conn->session, NULL, head, 6, &body, call) < 0)
        fail("cannot send a request");
}

static void request_start(double began) {
    static bytes_t a, b;
    char key[512];
    call_t *call = idle[--idle_count];
    conn_t *conn = &conns[started % conn_count];
    call->began = began;
    call->key = started++ % keys;
    call->out.size = 0;
    add(&call->out, "\0\0\0\0", 5);
    /* Scattered, so that new keys do not arrive in key order. */
    (void) snprintf(key, sizeof key, "%.400s%08x", prefix, (uint32_t) call->key * 2654435761u);
    size_t size = strlen(key);
    bytes_t *pair = work[0] == 'k' ? &a : &call->out;
    add_field(pair, 1, key, size);
    if (work[0] != 'g')
        add_field(pair, 2, pool + random() % POOL_BYTES, value_bytes);
    if (work[0] != 'k') {
        submit(conn, call, work[0] == 'g' ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/Put");
        return;
    }
    add_message(&b, 2, &a);
    add_message(&call->out, 2, &b); /* then: put */
    add_number(&a, 2, 2);
    add_field(&a, 3, key, size);
    add_number(&a, 6, revisions[call->key]);
    add_message(&call->out, 1, &a); /* if: mod_revision is equal */
    if (revisions[call->key]) {
        add_field(&a, 1, key, size);
        add_message(&b, 1, &a);
        add_message(&call->out, 3, &b); /* else: range */
    }
    revisions[call->key] = WRITING;
    submit(conn, call, "/etcdserverpb.KV/Txn");
}

static void watch_start(conn_t *conn, const char *start) {
    call_t *call = allocated(calloc(1, sizeof *call));
    bytes_t create = {0};
    add_field(&create, 1, start, strlen(start));
    add_field(&create, 2, start, strlen(start));
    create.data[create.size - 1]++;
    add_number(&create, 4, 1); /* progress_notify */
    add_number(&create, 6, 1); /* prev_kv */
    call->watch = true;
    add(&call->out, "\0\0\0\0", 5);
    add_message(&call->out, 1, &create);
    free(create.data);
    submit(conn, call, "/etcdserverpb.Watch/Watch");
    for (long before = watching; watching == before;)
        exchange(PATIENCE_S);
}

static void watch_read(bytes_t *in) {
    size_t at = 0;
    for (uint32_t size; in->size - at >= 5; at += 5 + size) {
        memcpy(&size, in->data + at + 1, 4);
        size = ntohl(size);
        if (in->size - at - 5 < size)
            break;
        view_t response = {in->data + at + 5, in->data + at + 5 + size}, event = {0}, pair = {0},
               old = {0};
        watching += first(response, 3, NULL) != 0; /* created */
        while (next(&response, 11, &event)) {
            first(event, 2, &pair);
            long revision = (long) first(pair, 3, NULL);
            bool replaced = first(event, 3, &old) && first(old, 5, NULL) == value_bytes;
            failed += revision <= last_event || replaced != (first(pair, 4, NULL) > 1);
            last_event = revision;
            events++;
        }
    }
    drop(in, at);
}

static int data_received(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                         size_t size, void *hint) {
    (void) flags;
    call_t *call = nghttp2_session_get_stream_user_data(session, id);
    ((conn_t *) hint)->ping_due |= !((conn_t *) hint)->pinged;
    add(&call->in, data, size);
    if (call->watch)
        watch_read(&call->in);
    return 0;
}

static int frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *hint) {
    (void) session;
    if (frame->hd.type == NGHTTP2_PING && frame->hd.flags & NGHTTP2_FLAG_ACK)
        ((conn_t *) hint)->pinged = false;
    return 0;
}

static int stream_closed(nghttp2_session *session, int32_t id, uint32_t error, void *hint) {
    (void) error, (void) hint;
    call_t *call = nghttp2_session_get_stream_user_data(session, id);
    if (call->watch)
        fail("the watch has ended");
    view_t response = {0}, head = {0};
    if (call->in.size >= 5)
        response = (view_t){call->in.data + 5, call->in.data + call->in.size};
    /* Field 2 is `succeeded` of a Txn, and the pair of a Range. */
    bool succeeded = first(response, 1, &head) && (work[0] == 'p' || first(response, 2, NULL));
    revisions[call->key] = succeeded ? first(head, 3, NULL) : 0;
    failed += !succeeded;
    latencies[finished++] = (float) ((now_s() - call->began) * 1e6);
    idle[idle_count++] = call;
    return 0;
}

/* ---- connections ---- */

static void conn_open(char *endpoint) {
    conn_t *self = &conns[conn_count++];
    char *port = strrchr(endpoint, ':');
    if (!port || conn_count == ENDPOINTS_MAX)
        fail("-e takes a few endpoints such as 127.0.0.1:2379");
    *port++ = '\0';
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons((uint16_t) (long) number_parse(port)),
                                  .sin_addr = {inet_addr(endpoint)}};
    self->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (self->fd < 0 || connect(self->fd, (struct sockaddr *) &address, sizeof address))
        fail("cannot connect");
    setsockopt(self->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    nghttp2_session_callbacks *callbacks;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, data_received);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, frame_received);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, stream_closed);
    nghttp2_session_client_new(&self->session, callbacks, self);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 16 << 20};
    nghttp2_submit_settings(self->session, 0, &window, 1);
    nghttp2_session_set_local_window_size(self->session, 0, 0, 16 << 20);
}

static void conn_write(conn_t *self) {
    const uint8_t *data;
    if (self->ping_due)
        self->pinged = !nghttp2_submit_ping(self->session, 0, NULL);
    self->ping_due = false;
    for (ssize_t size; (size = nghttp2_session_mem_send(self->session, &data)) > 0;)
        add(&self->out, data, (size_t) size);
    ssize_t sent = self->out.size
                       ? send(self->fd, self->out.data, self->out.size, MSG_DONTWAIT | MSG_NOSIGNAL)
                       : 0;
    if (sent > 0)
        drop(&self->out, (size_t) sent);
}

static void exchange(double wait_s) {
    static uint8_t in[1 << 18];
    struct pollfd fds[ENDPOINTS_MAX] = {0};
    for (long i = 0; i < conn_count; i++) {
        conn_write(&conns[i]);
        fds[i] = (struct pollfd){conns[i].fd, conns[i].out.size ? POLLIN | POLLOUT : POLLIN, 0};
    }
    wait_s = fmax(wait_s, 0);
    struct timespec wait = {(time_t) wait_s, (long) (fmod(wait_s, 1) * 1e9)};
    if (ppoll(fds, (nfds_t) conn_count, &wait, NULL) == 0 && wait_s == PATIENCE_S)
        fail("no response");
    for (long i = 0; i < conn_count; i++) {
        if (!(fds[i].revents & ~POLLOUT))
            continue;
        ssize_t size = recv(conns[i].fd, in, sizeof in, 0);
        if (size <= 0 || nghttp2_session_mem_recv(conns[i].session, in, (size_t) size) < 0)
            fail("a connection has ended");
    }
}

/* ---- the run ---- */

/* A Txn needs the revision that the previous Txn of its key returns. */
static bool request_can_start(void) {
    return idle_count && revisions[started % keys] != WRITING;
}

static void run(void) {
    double due = now_s(), end = due + seconds;
    for (;;) {
        double now = now_s();
        while (started < count && now < end && request_can_start() && due <= now) {
            request_start(rate > 0 ? due : now);
            due -= rate > 0 ? log(1 - drand48()) / rate : 0;
        }
        bool more = started < count && now < end;
        if (!more && finished == started && (!watching || failed || events >= finished))
            return;
        exchange(more && request_can_start() ? fmin(due - now, 1) : PATIENCE_S);
    }
}

static int ascending(const void *a, const void *b) {
    return (*(const float *) a > *(const float *) b) - (*(const float *) a < *(const float *) b);
}

static void flags_parse(int argc, char **argv) {
    for (int flag; (flag = getopt(argc, argv, "e:w:c:r:n:t:k:s:p:")) != -1;)
        switch (flag) {
        case 'e':
            for (char *endpoint; (endpoint = strsep(&optarg, ","));)
                conn_open(endpoint);
            break;
        case 'w':
            work = optarg;
            break;
        case 'c':
            clients = (long) number_parse(optarg);
            break;
        case 'r':
            rate = number_parse(optarg);
            break;
        case 'n':
            count = (long) number_parse(optarg);
            seconds = INFINITY;
            break;
        case 't':
            seconds = number_parse(optarg);
            break;
        case 'k':
            keys = (long) number_parse(optarg);
            break;
        case 's':
            value_bytes = (size_t) number_parse(optarg);
            break;
        case 'p':
            prefix = optarg;
            break;
        default:
            fail("see the first lines of kubeload.c");
        }
    if (conn_count < 1 || !work[0] || !strchr("kpg", work[0]) || !prefix[0] || clients < 1 ||
        keys < 1 || value_bytes < 1 || count < 1)
        fail("needs -e, a known -w and positive numbers");
}

int main(int argc, char **argv) {
    flags_parse(argc, argv);
    revisions = allocated(calloc((size_t) keys, sizeof *revisions));
    latencies = allocated(calloc((size_t) count, sizeof *latencies));
    idle = allocated(calloc((size_t) clients, sizeof(call_t *)));
    pool = allocated(malloc(POOL_BYTES + value_bytes));
    for (size_t i = 0; i < POOL_BYTES + value_bytes; i++)
        pool[i] = (uint8_t) ('0' + random() % 64);
    while (idle_count < clients)
        idle[idle_count++] = allocated(calloc(1, sizeof(call_t)));
    for (long i = 0; work[0] == 'k' && i < conn_count; i++)
        watch_start(&conns[i], "/nothing/");
    if (work[0] == 'k')
        watch_start(&conns[conn_count - 1], prefix);
    double began = now_s();
    run();
    double per_s = (double) finished / (now_s() - began);
    qsort(latencies, (size_t) finished, sizeof *latencies, ascending);
    printf(
        "{\"count\": %ld, \"rate\": %.1f, \"p50_us\": %.0f, \"p99_us\": %.0f, \"failed\": %ld}\n",
        finished, per_s, latencies[finished / 2], latencies[finished * 99 / 100], failed);
    return failed != 0;
}
