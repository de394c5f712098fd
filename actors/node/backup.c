/* backup.c: saves a snapshot of a running cluster, through a client. */
#include <errno.h>
#include <stdio.h>

#include "broker/base/outfile.h"
#include "drax_node.h"
#include "store/home/saved.h"

/* A snapshot exists only on the node where it began, so a download restarts if that node fails. */
#define DOWNLOAD_TRIES 3u

typedef struct download {
    drax_t *store;
    saved_t file;
    drax_node_chunk_fn *each;
    void *hint;
    struct position {
        uint64_t snapshot; /* its id; 0 asks for a new snapshot */
        uint64_t chunk;    /* the next one */
        uint64_t bytes, revision;
        bool complete;
    } at;
} download_t;

static int chunk_call(const download_t *self, drax_result_t **out) {
    drax_request_t *request = drax_request_new("snapshot", DRAX_READ);
    if (!request)
        return DRAX_ERR_NO_MEMORY;
    drax_request_uint_add(request, self->at.snapshot);
    drax_request_uint_add(request, self->at.chunk);
    int error = drax_request_call(self->store, request, NULL, out);
    if (error)
        drax_error_detail(self->store, self->file.detail, self->file.detail_size);
    drax_request_destroy(&request);
    return error;
}

static int chunk_write(download_t *self, const drax_field_t *result) {
    slice_t chunk;
    chunk.data = drax_field_bytes(drax_field_find(result, "data"), &chunk.size);
    if (self->each && !self->each(self->hint, self->at.bytes, chunk.size))
        return DRAX_ERR_INTERRUPTED;
    self->at.snapshot = drax_field_uint(drax_field_find(result, "snapshot"));
    self->at.revision = drax_field_uint(drax_field_find(result, "revision"));
    self->at.complete = drax_field_bool(drax_field_find(result, "last"));
    self->at.chunk++;
    self->at.bytes += chunk.size;
    return saved_add(&self->file, chunk) ? DRAX_ERR_STORAGE : 0;
}

static int download_try(download_t *self) {
    self->at = (struct position){0};
    self->file.detail[0] = '\0';
    int error = saved_begin(&self->file) ? DRAX_ERR_STORAGE : 0;
    while (error == 0 && !self->at.complete) {
        drax_result_t *result = NULL;
        error = chunk_call(self, &result);
        if (error == 0)
            error = chunk_write(self, drax_result_map(result));
        drax_result_destroy(&result);
    }
    return error;
}

/* If even the first chunk times out, the client has already tried the nodes that it could. */
static bool may_start_again(const download_t *self, int error) {
    return error == DRAX_ERR_INVALID_ARGUMENT || (error == DRAX_ERR_TIMEOUT && self->at.chunk > 0);
}

static int write_fail(const char *file, char *detail, size_t detail_size) {
    snprintf(detail, detail_size, "cannot write %s: %s", file, outfile_problem(errno));
    return DRAX_ERR_STORAGE;
}

int drax_node_snapshot_download(drax_t *store, FILE *stream, const char *name,
                                drax_node_chunk_fn *each, void *hint, uint64_t *revision,
                                char *detail, size_t detail_size) {
    char problem[DRAX_NODE_DETAIL_BYTES];
    download_t self = {
        .store = store,
        .file = {.file = stream, .path = name, .detail = problem, .detail_size = sizeof problem},
        .each = each,
        .hint = hint};
    int error = download_try(&self);
    for (unsigned tries = 1; tries < DOWNLOAD_TRIES && may_start_again(&self, error); tries++)
        error = download_try(&self);
    if (error == 0 && saved_flush(&self.file) != 0)
        error = DRAX_ERR_STORAGE;
    snprintf(detail, detail_size, "%s", error && !problem[0] ? drax_error_text(error) : problem);
    if (error == 0 && revision)
        *revision = self.at.revision;
    return error;
}

int drax_node_snapshot_save(drax_t *store, const char *file, uint64_t *revision, char *detail,
                            size_t detail_size) {
    outfile_t output;
    if (!outfile_open(&output, file, OUTFILE_STAGED))
        return write_fail(file, detail, detail_size);
    /* A child that is forked meanwhile would append the buffer to the backup when it exits. */
    (void) setvbuf(output.file, NULL, _IONBF, 0);
    uint64_t saved = 0;
    int error = drax_node_snapshot_download(store, output.file, output.temporary, NULL, NULL,
                                            &saved, detail, detail_size);
    if (error == 0 && revision)
        *revision = saved;
    if (error == 0)
        error =
            drax_node_snapshot_replace_check(output.temporary, saved, file, detail, detail_size);
    if (error == 0)
        error = drax_node_snapshot_check(output.temporary, detail, detail_size);
    if (error == 0 && !outfile_commit(&output))
        error = write_fail(file, detail, detail_size);
    outfile_abort(&output);
    return error;
}
