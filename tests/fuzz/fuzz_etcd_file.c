/* fuzz_etcd_file.c: any bytes as the database in a snapshot file of etcd.
 *
 * The harness fills up the last sector, corrects the checksums of the meta pages, and appends the
 * hash. A file that opens must give chunks that can be restored. Those are written as a file again,
 * which must give the same state, except for the sessions, which lose their stored responses.
 */
#include <openssl/evp.h>

#include "broker/error.h"
#include "store/etcd/bolt.h"
#include "store/etcd/reader.h"
#include "store/etcd/schema.h"
#include "store/etcd/writer.h"
#include "store/state/state.h"
#include "store/state/sum.h"
#include "tests/fuzz/fuzz.h"

#define SORT_BYTES 300U /* so that a few pairs make several runs */
#define WALL_US (UINT64_C(1) << 51)

static void meta_correct(buffer_t *file, uint64_t offset) {
    if (offset + BOLT_META_BYTES <= file->size)
        le_write(file->data + offset + BOLT_CHECKSUM_AT, 8,
                 bolt_meta_checksum(file->data + offset));
}

static void hash_append(buffer_t *file) {
    uint8_t hash[ETCD_HASH_BYTES];
    int hashed = EVP_Digest(file->data, file->size, hash, NULL, EVP_sha256(), NULL);
    buffer_append(file, hash, sizeof hash);
    assert(hashed && !file->failed);
}

static void file_make(buffer_t *file, slice_t input) {
    static const uint8_t zeros[BOLT_PAGE_LEAST_BYTES];
    buffer_append(file, input.data, input.size);
    buffer_append(file, zeros, (sizeof zeros - input.size % sizeof zeros) % sizeof zeros);
    meta_correct(file, 0);
    if (file->size)
        meta_correct(file, le_read(file->data + BOLT_PAGE_SIZE_AT, 4));
    hash_append(file);
}

/* The writer checks the chunks as a restore does. */
static void file_rewrite(etcd_reader_t *reader, spool_t *out) {
    etcd_writer_t *writer = etcd_writer_new(out->conversion, BOLT_PAGE_LEAST_BYTES);
    slice_t bytes = {NULL, 0};
    uint64_t size;
    assert(writer);
    for (uint64_t number = 0; !state_chunk_last(bytes); number++)
        assert(etcd_reader_chunk(reader, number, &bytes) == 0 &&
               etcd_writer_add(writer, bytes) == 0);
    assert(etcd_writer_end(writer, &size) == 0);
    while (bytes.size) {
        assert(etcd_writer_read(writer, &bytes) == 0);
        buffer_append(&out->tail, bytes.data, bytes.size);
    }
    assert(spool_size(out) == size);
    hash_append(&out->tail);
    etcd_writer_destroy(&writer);
}

static int session_sum(void *sum, slice_t key, slice_t value) {
    return key.data[0] == PREFIX_SESSION ? sum_add(sum, NULL, key, value) : 0;
}

static uint64_t digest_without_sessions(etcd_reader_t *reader) {
    state_staging_t *staging;
    kv_t *nowhere = NULL;
    sum_t sessions = {0};
    slice_t chunk = {NULL, 0};
    assert(state_staging_open(&staging, &nowhere) == 0);
    state_staging_visit(staging, session_sum, &sessions);
    for (uint64_t number = 0; !state_chunk_last(chunk); number++)
        assert(etcd_reader_chunk(reader, number, &chunk) == 0 &&
               state_staging_add(staging, number, chunk, state_chunk_last(chunk)) == 0);
    assert(state_staging_finish(&staging, &nowhere) == 0);
    return etcd_reader_meta(reader)->digest - sessions.digest;
}

static void round_trip(etcd_reader_t *reader, conversion_t *conversion) {
    spool_t file = spool_empty(conversion);
    etcd_reader_t *again;
    file_rewrite(reader, &file);
    assert(etcd_reader_open(&again, &file, true, WALL_US + 1) == 0);
    const meta_t *before = etcd_reader_meta(reader);
    const meta_t *after = etcd_reader_meta(again);
    assert(digest_without_sessions(reader) == digest_without_sessions(again));
    assert(before->revision == after->revision && before->config.keyed == after->config.keyed &&
           before->config.etcd_open == after->config.etcd_open);
    etcd_reader_close(&again);
    spool_free(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    conversion_t conversion = {.sort_bytes = SORT_BYTES};
    spool_t file = spool_empty(&conversion);
    etcd_reader_t *reader;
    file_make(&file.tail, (slice_t){data, size});
    int rc = etcd_reader_open(&reader, &file, true, WALL_US);
    if (rc == 0)
        round_trip(reader, &conversion);
    else
        assert(conversion.problem[0] &&
               (rc == DRAX_ECORRUPT || rc == DRAX_EVERSION || rc == DRAX_ETOOLARGE));
    etcd_reader_close(&reader);
    spool_free(&file);
    return 0;
}
