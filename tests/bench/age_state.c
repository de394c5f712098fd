/* age_state DIRECTORY FLUSHES: makes a stopped node's LevelDB as old as that many flushes would.
 *
 * Each flush writes the unchanged meta record and becomes a table of its own, as with the smallest
 * possible write buffer. A reader is open all the time. aged.py uses this program.
 */
#include <stdio.h>
#include <stdlib.h>

#include "broker/error.h"
#include "store/kv/leveldb_internal.h"
#include "store/record/record.h"

static int table_write(kv_t *kv, slice_t key, slice_t value) {
    kv_batch_t *batch = kv_batch_new(kv);
    if (!batch)
        return DRAX_ENOMEM;
    kv_batch_put_near(batch, key, value);
    int rc = kv_write(kv, batch, true);
    kv_batch_destroy(&batch);
    return rc ? rc : kv_leveldb_flush((kv_leveldb_t *) kv);
}

int main(int argc, char **argv) {
    if (argc != 3) {
        (void) fputs("usage: age_state DIRECTORY FLUSHES\n", stderr);
        return 2;
    }
    const slice_t key = {(const uint8_t[]){PREFIX_META}, 1};
    const kv_leveldb_sizes_t sizes = {.no_upkeep = true};
    kv_t *kv = NULL, *reader = NULL;
    buffer_t meta = {0};
    int rc = kv_leveldb_open_sized(&kv, argv[1], false, fs_posix(), &sizes);
    if (rc == 0)
        rc = kv_snapshot_open(&reader, kv);
    if (rc == 0)
        rc = kv_get(reader, key, &meta);
    for (unsigned long left = strtoul(argv[2], NULL, 10); rc == 0 && left; left--)
        rc = table_write(kv, key, (slice_t){meta.data, meta.size});
    buffer_free(&meta);
    kv_close(&reader);
    kv_close(&kv);
    if (rc)
        (void) fprintf(stderr, "age_state: error %d\n", rc);
    return rc != 0;
}
