/* gzip.c: see gzip.h. zlib does the work.
 *
 *   message = 0x1f 0x8b header deflate crc:u32 size:u32       little-endian (RFC 1952)
 */
#include "actors/etcd/transport/encoding/gzip.h"

#include <stdlib.h>

#define ZLIB_CONST
#include <zlib.h>

#define MAGIC "\x1f\x8b"
#define FRAMING_BYTES 18u /* the shortest header, and the trailer */
#define SIZE_BYTES 4u
#define ONLY_GZIP (16 + MAX_WBITS) /* how inflateInit2 is told the format */

bool gzip_measure(slice_t packed, size_t *size, problem_t *problem) {
    if (packed.size < FRAMING_BYTES || memcmp(packed.data, MAGIC, strlen(MAGIC)) != 0)
        return problem_set(problem, GRPC_UNIMPLEMENTED,
                           "drax: a request can be compressed only with gzip");
    *size = 0;
    for (unsigned i = 1; i <= SIZE_BYTES; i++)
        *size = *size << 8 | packed.data[packed.size - i];
    return true;
}

/* Returns 0, Z_MEM_ERROR or Z_DATA_ERROR. */
static int inflate_whole(z_stream *stream) {
    if (inflateInit2(stream, ONLY_GZIP) != Z_OK)
        return Z_MEM_ERROR;
    int rc = inflate(stream, Z_FINISH);
    bool whole = rc == Z_STREAM_END && stream->avail_in == 0 && stream->avail_out == 0;
    (void) inflateEnd(stream);
    if (whole)
        return 0;
    return rc == Z_MEM_ERROR ? Z_MEM_ERROR : Z_DATA_ERROR;
}

uint8_t *gzip_unpack(slice_t packed, size_t size, problem_t *problem) {
    assert(packed.size <= UINT_MAX && size <= UINT_MAX);
    uint8_t *data = malloc(size ? size : 1);
    z_stream stream = {.next_in = packed.data,
                       .avail_in = (unsigned) packed.size,
                       .next_out = data,
                       .avail_out = (unsigned) size};
    int rc = data ? inflate_whole(&stream) : Z_MEM_ERROR;
    if (rc == 0)
        return data;
    free(data);
    if (rc == Z_MEM_ERROR)
        problem_no_memory(problem);
    else
        problem_set(problem, GRPC_INVALID_ARGUMENT, "drax: the request is not valid gzip");
    return NULL;
}
