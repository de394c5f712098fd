/* bolt.h: reads and writes bbolt's database files, as far as etcd uses them: named buckets of
 * sorted pairs, and no buckets inside those. All numbers are little-endian.
 *
 *   file     = page*                       numbered from 0; pages 0 and 1 are `meta`
 *   header   = id:u64 kind:u16 count:u16 overflow:u32      a node takes 1 + overflow pages
 *   meta     = header magic:u32 version:u32 page_size:u32 flags:u32 bucket freelist:u64
 *              pages:u64 txid:u64 checksum:u64             FNV-1a of the fields after the header
 *   bucket   = root:u64 sequence:u64
 *   branch   = header (at:u32 key_size:u32 child:u64){count} key*     the first key of each child
 *   leaf     = header (is_bucket:u32 at:u32 key_size:u32 value_size:u32){count} (key value)*
 *
 * `at` counts from the start of its own element. The meta with the higher txid is the current one.
 * Its bucket is the directory, whose values are a `bucket` each. If that has the root 0, its only
 * leaf follows in the value.
 *
 * Must not know: etcd.
 */
#ifndef DRAX_STORE_ETCD_BOLT_H
#define DRAX_STORE_ETCD_BOLT_H

#include "store/bytes.h"
#include "store/etcd/spool.h"

#define BOLT_MAGIC 0xED0CDAEDU
#define BOLT_VERSION 2U
#define BOLT_HEADER_BYTES 16U
#define BOLT_ELEMENT_BYTES 16U
#define BOLT_BUCKET_BYTES 16U
#define BOLT_KEY_BYTES 32768U
#define BOLT_PAGE_LEAST_BYTES 512U
#define BOLT_LEVELS 64U /* a branch has at least two children */

enum { BOLT_BRANCH = 1, BOLT_LEAF = 2, BOLT_META = 4, BOLT_FREELIST = 16 };

/* Offsets in a header, and in a meta page. */
enum { BOLT_KIND_AT = 8, BOLT_COUNT_AT = 10, BOLT_OVERFLOW_AT = 12 };
enum {
    BOLT_MAGIC_AT = 16,
    BOLT_VERSION_AT = 20,
    BOLT_PAGE_SIZE_AT = 24,
    BOLT_ROOT_AT = 32,
    BOLT_FREELIST_AT = 48,
    BOLT_PAGES_AT = 56,
    BOLT_TXID_AT = 64,
    BOLT_CHECKSUM_AT = 72,
    BOLT_META_BYTES = 80
};

uint64_t bolt_meta_checksum(const uint8_t meta[BOLT_META_BYTES]);

/* ---- bolt_read.c ----
 *
 * Nothing in the file is trusted. A cursor reads no more bytes of nodes than the file has, and
 * returns keys in strictly ascending order. Functions fail with DRAX_ECORRUPT, or as those of
 * spool.h do, and tell the spool's conversion why.
 */

typedef struct bolt {
    spool_t *file;
    size_t page_size;
    uint64_t pages, directory;
    size_t value_most_bytes; /* longer values are cut */
} bolt_t;

typedef struct bolt_pair {
    slice_t key, value;
    size_t value_size; /* of the whole value */
} bolt_pair_t;

typedef struct bolt_cursor bolt_cursor_t;

/* The database is the first `size` bytes of `file`, which is borrowed. */
int bolt_open(bolt_t *self, spool_t *file, uint64_t size, size_t value_most_bytes);

/* A cursor before the first pair of a bucket. DRAX_ENOTFOUND: there is no such bucket. */
int bolt_cursor_open(bolt_cursor_t **out, const bolt_t *bolt, const char *bucket);
void bolt_cursor_close(bolt_cursor_t **self);
enum { BOLT_END = 0, BOLT_PAIR };
/* Returns BOLT_PAIR with the next pair, which is valid until the next call; BOLT_END; or an
 * error. */
int bolt_cursor_next(bolt_cursor_t *self, bolt_pair_t *out);
/* The same for the last pair of the bucket. The cursor must be new. */
int bolt_cursor_last(bolt_cursor_t *self, bolt_pair_t *out);
/* The bytes of all nodes that the cursor has entered. */
uint64_t bolt_cursor_bytes(const bolt_cursor_t *self);

/* ---- bolt_write.c ----
 *
 * A builder appends the pages from the third on to a buffer, which its owner may empty between
 * calls. The two meta pages come first in the file, but describe all the others. So the same pairs
 * are built twice: first without a buffer, to learn the layout, and then after bolt_head_write.
 */

typedef struct bolt_layout {
    size_t page_size;
    uint64_t pages, directory;
} bolt_layout_t;

typedef struct bolt_builder bolt_builder_t;

/* `out` is borrowed. If it is NULL, only the sizes of the values count. NULL: out of memory. */
bolt_builder_t *bolt_builder_new(size_t page_size, buffer_t *out);
void bolt_builder_destroy(bolt_builder_t **self);
/* Adds a pair to the open bucket. Keys must ascend. These three fail only with DRAX_ENOMEM. */
[[nodiscard]] int bolt_builder_put(bolt_builder_t *self, slice_t key, slice_t value);
/* Names the open bucket, and opens the next one. Names must ascend. */
[[nodiscard]] int bolt_builder_bucket_end(bolt_builder_t *self, const char *name);
[[nodiscard]] int bolt_builder_end(bolt_builder_t *self, bolt_layout_t *out);

/* Appends the two meta pages. */
void bolt_head_write(const bolt_layout_t *layout, buffer_t *out);

#endif
