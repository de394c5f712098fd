/* saved.c: see saved.h. */
#include "store/home/saved.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sha2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/base/etcd_signature.h"
#include "broker/error.h"
#include "broker/limits.h"
#include "store/bytes.h"
#include "store/etcd/writer.h"

#define MAGIC "DRAXSNAP"
#define GZIP_MAGIC "\x1f\x8b"
#define ZIP_MAGIC "PK\3\4"
#define VERSION 1u
#define HEADER_BYTES 12
/* No chunk is larger: it holds about SNAPSHOT_CHUNK_BYTES, or one pair. */
#define CHUNK_MAX_BYTES ((size_t) 2 * LIMIT_ENTRY_BYTES)
#define PIPE_BLOCK_BYTES 16384U
#define CONVERT_READ_PERCENT 50U

_Static_assert(HEADER_BYTES == ETCD_SIGNATURE_BYTES, "the first bytes tell the formats apart");

typedef int chunk_fn(void *hint, uint64_t number, slice_t chunk);

static int fail(saved_t *self, int rc, const char *what) {
    if (!self->detail[0])
        snprintf(self->detail, self->detail_size, "%.4000s: %.400s", self->path, what);
    return rc;
}

static int system_fail(saved_t *self) {
    return fail(self, error_of_errno(errno), strerror(errno));
}

/* For a failure of the chunks, or of a conversion. */
static int content_fail(saved_t *self, int rc) {
    if (self->conversion.problem[0])
        return fail(self, rc, self->conversion.problem);
    return fail(self, rc, rc == DRAX_EVERSION ? "unsupported snapshot version" : error_text(rc));
}

/* ---- writing ---- */

int saved_begin(saved_t *self) {
    uint8_t header[HEADER_BYTES] = MAGIC;
    be32_write(header + sizeof MAGIC - 1, VERSION);
    clearerr(self->file);
    return fseek(self->file, 0, SEEK_SET) == 0 && ftruncate(fileno(self->file), 0) == 0 &&
                   fwrite(header, 1, sizeof header, self->file) == sizeof header
               ? 0
               : system_fail(self);
}

int saved_add(saved_t *self, slice_t chunk) {
    assert(self->file);
    uint8_t header[4];
    be32_write(header, (uint32_t) chunk.size);
    return fwrite(header, 1, sizeof header, self->file) == sizeof header &&
                   fwrite(chunk.data, 1, chunk.size, self->file) == chunk.size
               ? 0
               : system_fail(self);
}

int saved_flush(saved_t *self) {
    return fflush(self->file) == 0 ? 0 : system_fail(self);
}

/* ---- reading ---- */

static int file_read(saved_t *self, void *data, size_t size) {
    if (fread(data, 1, size, self->file) == size)
        return 0;
    return ferror(self->file) ? system_fail(self)
                              : fail(self, DRAX_ECORRUPT, "the file is truncated");
}

static FILE *input_open(void) {
    int fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
    if (!file && fd >= 0)
        (void) close(fd);
    return file;
}

int saved_open(saved_t *self) {
    uint8_t header[HEADER_BYTES];
    self->file = strcmp(self->path, "-") == 0 ? input_open() : fopen(self->path, "re");
    if (!self->file)
        return system_fail(self);
    int rc = file_read(self, header, sizeof header);
    if (rc)
        return rc;
    self->of_etcd = etcd_signature_matches(header);
    if (self->of_etcd) {
        self->spool = spool_empty(&self->conversion);
        return spool_append(&self->spool, (slice_t){header, sizeof header});
    }
    if (memcmp(header, GZIP_MAGIC, sizeof GZIP_MAGIC - 1) == 0)
        return fail(self, DRAX_ECORRUPT, "this is a gzip file; decompress it first, with gunzip");
    if (memcmp(header, ZIP_MAGIC, sizeof ZIP_MAGIC - 1) == 0)
        return fail(self, DRAX_ECORRUPT, "this is a zip archive; extract it first, with unzip");
    if (memcmp(header, MAGIC, sizeof MAGIC - 1) != 0)
        return fail(self, DRAX_ECORRUPT, "not a snapshot of Drax or etcd");
    if (be32_read(header + sizeof MAGIC - 1) != VERSION)
        return fail(self, DRAX_ECORRUPT, "unsupported snapshot version");
    return 0;
}

/* 0 for a pipe. */
static uint64_t file_size(const saved_t *self) {
    struct stat status;
    bool regular = fstat(fileno(self->file), &status) == 0 && S_ISREG(status.st_mode);
    return regular ? (uint64_t) status.st_size : 0;
}

/* etcd's file cannot be read from front to back, so a pipe is copied first. */
static int etcd_open(saved_t *self, bool chunks) {
    uint8_t block[PIPE_BLOCK_BYTES];
    uint64_t size = file_size(self);
    int rc = 0;
    /* etcd locks its database. Without a hash, a change during the read would go unnoticed. */
    if (self->conversion.hash_optional && flock(fileno(self->file), LOCK_SH | LOCK_NB) != 0 &&
        errno == EWOULDBLOCK)
        return fail(self, DRAX_EIO, "etcd is still running; stop it, or use etcdctl snapshot save");
    if (size) {
        spool_free(&self->spool);
        self->spool = spool_of_file(&self->conversion, fileno(self->file), size);
    }
    while (rc == 0 && !size && !feof(self->file)) {
        size_t got = fread(block, 1, sizeof block, self->file);
        rc = ferror(self->file) ? system_fail(self)
                                : spool_append(&self->spool, (slice_t){block, got});
    }
    return rc ? rc : etcd_reader_open(&self->etcd, &self->spool, chunks, clock_wall_us());
}

int saved_etcd_check(saved_t *self, const meta_t **meta) {
    assert(self->of_etcd && !self->etcd);
    int rc = etcd_open(self, false);
    if (rc)
        return content_fail(self, rc);
    *meta = etcd_reader_meta(self->etcd);
    return 0;
}

static int chunk_read(saved_t *self, slice_t *out) {
    uint8_t header[4];
    uint64_t total = self->conversion.observer.progress ? file_size(self) : 0;
    if (total)
        conversion_progress(&self->conversion, 0, 100, (uint64_t) ftello(self->file), total);
    int rc = file_read(self, header, sizeof header);
    if (rc)
        return rc;
    size_t size = be32_read(header);
    if (size == 0 || size > CHUNK_MAX_BYTES)
        return fail(self, DRAX_ECORRUPT, "damaged");
    uint8_t *grown = realloc(self->room, size);
    if (!grown)
        return DRAX_ENOMEM;
    self->room = grown;
    *out = (slice_t){grown, size};
    return file_read(self, grown, size);
}

static int chunks_pass(saved_t *self, chunk_fn *take, void *hint) {
    assert(self->file);
    slice_t chunk = {NULL, 0};
    int rc = self->of_etcd && !self->etcd ? etcd_open(self, true) : 0;
    for (uint64_t number = 0; rc == 0 && !state_chunk_last(chunk); number++) {
        rc = self->of_etcd ? etcd_reader_chunk(self->etcd, number, &chunk)
                           : chunk_read(self, &chunk);
        if (rc == 0)
            rc = take(hint, number, chunk);
    }
    if (rc)
        return content_fail(self, rc);
    return self->of_etcd || getc(self->file) == EOF
               ? 0
               : fail(self, DRAX_ECORRUPT, "unexpected data after the snapshot");
}

static int chunk_stage(void *staging, uint64_t number, slice_t chunk) {
    return state_staging_add(staging, number, chunk, state_chunk_last(chunk));
}

int saved_stage(saved_t *self, state_staging_t *staging) {
    return chunks_pass(self, chunk_stage, staging);
}

int saved_verify(saved_t *self, state_staging_visit_fn *visit, void *hint) {
    state_staging_t *staging = NULL;
    kv_t *nowhere = NULL;
    int rc = state_staging_open(&staging, &nowhere);
    if (rc == 0) {
        state_staging_visit(staging, visit, hint);
        rc = saved_stage(self, staging);
    }
    if (rc == 0)
        rc = state_staging_finish(&staging, &nowhere);
    else
        state_staging_abort(&staging, &nowhere);
    return rc ? fail(self, rc, error_text(rc)) : 0;
}

int saved_rewind(saved_t *self) {
    if (self->of_etcd || fseek(self->file, HEADER_BYTES, SEEK_SET) == 0)
        return 0;
    return fail(self, DRAX_EIO, "a pipe cannot be read twice; save the snapshot to a file first");
}

void saved_close(saved_t *self) {
    etcd_reader_close(&self->etcd);
    if (self->of_etcd)
        spool_free(&self->spool);
    if (self->file)
        (void) fclose(self->file); /* cannot lose data, because it was only read */
    free(self->room);
    self->file = NULL;
    self->room = NULL;
}

int saved_check(const char *path, char *detail, size_t detail_size) {
    saved_t self = {.path = path, .detail = detail, .detail_size = detail_size};
    detail[0] = '\0';
    int rc = saved_open(&self);
    if (rc == 0)
        rc = saved_verify(&self, NULL, NULL);
    saved_close(&self);
    return rc;
}

/* ---- converting ---- */

static int chunk_convert(void *writer, uint64_t number, slice_t chunk) {
    (void) number;
    return etcd_writer_add(writer, chunk);
}

static int hashed_write(saved_t *self, etcd_writer_t *writer, FILE *file) {
    uint8_t digest[ETCD_HASH_BYTES];
    SHA2_CTX hash;
    slice_t piece;
    int rc;
    SHA256Init(&hash);
    while ((rc = etcd_writer_read(writer, &piece)) == 0 && piece.size) {
        SHA256Update(&hash, piece.data, piece.size);
        if (fwrite(piece.data, 1, piece.size, file) != piece.size)
            return system_fail(self);
    }
    if (rc)
        return rc;
    SHA256Final(digest, &hash);
    return fwrite(digest, 1, sizeof digest, file) == sizeof digest ? 0 : system_fail(self);
}

static int pieces_write(saved_t *self, etcd_writer_t *writer, const char *to) {
    uint64_t size;
    int rc = etcd_writer_end(writer, &size);
    if (rc)
        return content_fail(self, rc);
    self->path = to;
    FILE *file = fopen(to, "we");
    if (!file)
        return system_fail(self);
    rc = hashed_write(self, writer, file);
    if (fclose(file) != 0 && rc == 0)
        return system_fail(self);
    return rc ? content_fail(self, rc) : 0;
}

int saved_convert(saved_t *self, const char *to) {
    conversion_t *conversion = &self->conversion;
    etcd_writer_t *writer = etcd_writer_new(conversion, ETCD_PAGE_BYTES);
    conversion->to_percent = CONVERT_READ_PERCENT;
    int rc = writer ? saved_open(self) : DRAX_ENOMEM;
    if (rc == 0)
        rc = chunks_pass(self, chunk_convert, writer);
    saved_close(self);
    conversion->from_percent = CONVERT_READ_PERCENT;
    conversion->to_percent = 100;
    if (rc == 0)
        rc = pieces_write(self, writer, to);
    etcd_writer_destroy(&writer);
    return rc;
}
