/* snapshot.c: the method Snapshot, which sends the node's native snapshot as a file of etcd.
 *
 *   (ask for a chunk -> ADD)... -> END -> (READ -> send a piece)... -> CLOSE
 *
 * The steps in capitals use the disk, so they run on a thread of their own (store/etcd/writer.h).
 * A snapshot takes as much temporary space as the store, so the calls are served one at a time.
 * A client that stops reading loses its turn if another call waits.
 *
 * Invariant: while `working`, only that thread touches the fields of the step. A call may end
 * meanwhile, and the next one begins after CLOSE.
 */
#include "actors/etcd/services/snapshot.h"

#include <assert.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#include "actors/etcd/services/task.h"
#include "actors/storage/worker.h"
#include "broker/error.h"
#include "store/etcd/writer.h"

#define STALL_MS 10000U
/* The lowest limit. The file needs only the last record, which a snapshot always has. */
#define HISTORY_BYTES 1

typedef enum { STEP_ADD, STEP_END, STEP_READ, STEP_CLOSE } step_t;

typedef struct download {
    task_t task;
    uint64_t snapshot, chunk; /* of the next native request */
    bool last;                /* the chunk that is being added is */
    bool congested;           /* the next piece waits for `drained` */
    timeout_t stall;          /* runs while it does */
    TAILQ_ENTRY(download) link;
} download_t;

struct snapshots {
    worker_job_t job;
    worker_t *worker;
    TAILQ_HEAD(, download) waiting;
    download_t *current; /* it is not among those; NULL: none, or it has ended */
    bool working;
    /* The step: */
    step_t step;
    conversion_t conversion;
    etcd_writer_t *writer; /* NULL: no snapshot has begun */
    buffer_t chunk;
    slice_t piece;
    uint64_t bytes_left; /* as in etcd, without the hash */
    EVP_MD_CTX *hash;
    uint8_t digest[ETCD_HASH_BYTES];
    int rc;
};

/* ---- on the worker's thread ---- */

/* etcd's API has no way to pass a warning to the client. */
static void warning_log(void *log, const char *text) {
    log_warning(log, "if this snapshot is restored in etcd: %s", text);
}

static int hash_fail(snapshots_t *self) {
    return conversion_fail(&self->conversion, DRAX_EIO, "OpenSSL cannot compute SHA-256");
}

static int pieces_begin(snapshots_t *self) {
    self->hash = EVP_MD_CTX_new();
    if (!self->hash || !EVP_DigestInit(self->hash, EVP_sha256()))
        return hash_fail(self);
    return etcd_writer_end(self->writer, &self->bytes_left);
}

/* With the last piece, `digest` is complete too. */
static int piece_read(snapshots_t *self) {
    int rc = etcd_writer_read(self->writer, &self->piece);
    if (rc)
        return rc;
    self->bytes_left -= self->piece.size;
    if (!EVP_DigestUpdate(self->hash, self->piece.data, self->piece.size) ||
        (!self->bytes_left && !EVP_DigestFinal(self->hash, self->digest, NULL)))
        return hash_fail(self);
    return 0;
}

static void step_run(worker_job_t *job) {
    snapshots_t *self = (snapshots_t *) job;
    switch (self->step) {
    case STEP_ADD:
        if (!self->writer)
            self->writer = etcd_writer_new(&self->conversion, ETCD_PAGE_BYTES);
        self->rc =
            self->writer && !self->chunk.failed
                ? etcd_writer_add(self->writer, (slice_t){self->chunk.data, self->chunk.size})
                : DRAX_ENOMEM;
        break;
    case STEP_END:
        self->rc = pieces_begin(self);
        break;
    case STEP_READ:
        self->rc = piece_read(self);
        break;
    case STEP_CLOSE:
        etcd_writer_destroy(&self->writer);
        buffer_free(&self->chunk);
        EVP_MD_CTX_free(self->hash);
        self->hash = NULL;
        self->conversion.problem[0] = '\0';
        break;
    }
}

/* ---- on the main thread ---- */

static void step_begin(snapshots_t *self, step_t step) {
    assert(!self->working);
    self->working = true;
    self->step = step;
    worker_submit(self->worker, &self->job);
}

/* etcdctl has no timeout for this call, and retries it after UNAVAILABLE without a word. */
static void chunk_refused(task_t *task, const native_answer_t *answer) {
    static const failure_t no_quorum = {
        GRPC_FAILED_PRECONDITION,
        "drax: this node cannot reach a working quorum, so try another member. If the quorum is "
        "lost for good, stop the node, and run `drax-cli snapshot save --home DATA-DIR FILE`"};
    bool unserved = answer->code == RPC_UNAVAILABLE || answer->code == RPC_TIMEOUT;
    if (unserved && node_is_cut_off(&task->context->node))
        task_fail(task, &no_quorum);
    else
        task_fail_native(task, answer);
}

static void chunk_answered(void *hint, const native_answer_t *answer) {
    download_t *download = hint;
    snapshots_t *self = download->task.context->snapshots;
    assert(download == self->current && !self->working);
    if (answer->code) {
        chunk_refused(&download->task, answer);
        return;
    }
    slice_t data = field_bytes(&answer->fields, "data");
    download->snapshot = field_number(&answer->fields, "snapshot");
    download->last = field_number(&answer->fields, "last");
    download->chunk++;
    buffer_reset(&self->chunk);
    buffer_append(&self->chunk, data.data, data.size);
    step_begin(self, STEP_ADD);
}

/* The gateway checks the right to take backups. */
static void chunk_ask(download_t *download) {
    task_t *task = &download->task;
    encode_method(&task->request.body, METHOD_SNAPSHOT, 2);
    pack_uint(&task->request.body.bytes, download->snapshot);
    pack_uint(&task->request.body.bytes, download->chunk);
    encode_options(&task->request.body);
    encode_number(&task->request.body, "max_bytes", HISTORY_BYTES);
    task_send(task, &task->request, NATIVE_REPEATABLE, chunk_answered, download);
}

static void next_begin(snapshots_t *self) {
    if (self->current || self->working || TAILQ_EMPTY(&self->waiting))
        return;
    assert(!self->writer);
    self->current = TAILQ_FIRST(&self->waiting);
    TAILQ_REMOVE(&self->waiting, self->current, link);
    chunk_ask(self->current);
}

static void stall_expired(void *hint) {
    static const failure_t not_reading = {
        GRPC_UNAVAILABLE, "drax: the client has stopped reading, and another snapshot is waiting"};
    download_t *download = hint;
    context_t *context = download->task.context;
    if (TAILQ_EMPTY(&context->snapshots->waiting) || !call_stalled(download->task.call))
        timeout_start(&download->stall, &context->timeouts, STALL_MS, stall_expired, download);
    else
        task_fail(&download->task, &not_reading);
}

static void piece_want(snapshots_t *self) {
    download_t *download = self->current;
    task_t *task = &download->task;
    timeout_stop(&download->stall);
    download->congested = call_congested(task->call) || !call_reserve(task->call, ETCD_PIECE_BYTES);
    if (download->congested)
        timeout_start(&download->stall, &task->context->timeouts, STALL_MS, stall_expired,
                      download);
    else
        step_begin(self, STEP_READ);
}

static void piece_send(snapshots_t *self) {
    task_t *task = &self->current->task;
    Etcd__SnapshotResponse response = ETCD__SNAPSHOT_RESPONSE__INIT;
    assert(!self->working);
    response.remaining_bytes = self->bytes_left;
    response.blob = (ProtobufCBinaryData){self->piece.size, (uint8_t *) self->piece.data};
    call_send(task->call, &response.base);
    if (self->bytes_left) {
        piece_want(self);
        return;
    }
    response.blob = (ProtobufCBinaryData){sizeof self->digest, self->digest};
    task_reply(task, &response.base);
}

static void conversion_refuse(const snapshots_t *self) {
    char text[CONVERSION_TEXT_BYTES + 100];
    bool no_space = self->rc == DRAX_ENOSPC;
    snprintf(text, sizeof text, "drax: cannot make the snapshot%s: %s",
             no_space ? " here; use `drax-cli snapshot save --for-etcd`" : "",
             self->conversion.problem[0] ? self->conversion.problem : error_text(self->rc));
    task_fail(&self->current->task,
              &(failure_t){no_space ? GRPC_RESOURCE_EXHAUSTED : GRPC_INTERNAL, text});
}

static void step_done(worker_job_t *job) {
    snapshots_t *self = (snapshots_t *) job;
    assert(self->working);
    self->working = false;
    if (self->step == STEP_CLOSE)
        next_begin(self);
    else if (!self->current)
        step_begin(self, STEP_CLOSE);
    else if (self->rc)
        conversion_refuse(self);
    else if (self->step == STEP_READ)
        piece_send(self);
    else if (self->step == STEP_END)
        piece_want(self);
    else if (self->current->last)
        step_begin(self, STEP_END);
    else
        chunk_ask(self->current);
}

/* ---- the method ---- */

static void snapshot_begin(task_t *task) {
    snapshots_t *self = task->context->snapshots;
    TAILQ_INSERT_TAIL(&self->waiting, (download_t *) task, link);
    next_begin(self);
}

static void snapshot_drained(task_t *task) {
    if (((download_t *) task)->congested)
        piece_want(task->context->snapshots);
}

static void snapshot_release(task_t *task) {
    snapshots_t *self = task->context->snapshots;
    download_t *download = (download_t *) task;
    timeout_stop(&download->stall);
    if (download == self->current) {
        self->current = NULL;
        if (!self->working)
            step_begin(self, STEP_CLOSE);
    } else if (download->link.tqe_prev) { /* a call can fail before it is served */
        TAILQ_REMOVE(&self->waiting, download, link);
    }
}

const service_t snapshot_service = {.size = sizeof(download_t),
                                    .request = snapshot_begin,
                                    .drained = snapshot_drained,
                                    .release = snapshot_release};

snapshots_t *snapshots_new(const char *directory, const log_t *log, uint64_t memory_bytes) {
    snapshots_t *self = calloc(1, sizeof *self);
    if (!self || worker_new(&self->worker, WORKER_THREAD)) {
        free(self);
        return NULL;
    }
    self->job = (worker_job_t){.run = step_run, .done = step_done};
    self->conversion = (conversion_t){
        .directory = directory,
        .spares_disk = true,
        .observer = {.warn = warning_log, .warn_hint = (void *) log},
        .sort_bytes = memory_bytes < CONVERSION_SORT_BYTES ? (size_t) memory_bytes : 0};
    TAILQ_INIT(&self->waiting);
    return self;
}

void snapshots_destroy(snapshots_t **self) {
    snapshots_t *old = *self;
    *self = NULL;
    if (!old)
        return;
    assert(!old->current && TAILQ_EMPTY(&old->waiting));
    while (old->working)
        worker_wait(old->worker);
    worker_destroy(&old->worker);
    free(old);
}

int snapshots_fd(const snapshots_t *self) {
    return worker_fd(self->worker);
}

void snapshots_turn(snapshots_t *self) {
    if (self->working)
        worker_collect(self->worker);
}
