/* old_file.c: see old_file.h. */
#include "store/values/old_file.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/error.h"
#include "broker/limits.h"
#include "store/bytes.h"
#include "store/hash.h"

#define RECORD_BYTES 40U
#define HEADER_BYTES 48U
#define KEY_SIZE_OFFSET 12U

static int value_read(const fs_t *fs, fs_file_t *file, slice_t record, buffer_t *out) {
    uint64_t number = be64_read(record.data + 16), size = be64_read(record.data + 24);
    uint8_t header[HEADER_BYTES];
    uint64_t file_size = 0;
    size_t got = 0;
    int rc = fs->size(file, &file_size);
    if (rc == 0)
        rc = fs->pread(file, header, sizeof header, 0, &got);
    if (rc)
        return rc;
    if (got < sizeof header || !size || size > file_size)
        return DRAX_ECORRUPT;

    uint8_t *room = buffer_extend(out, (size_t) size);
    if (!room)
        return DRAX_ENOMEM;
    uint64_t offset = (uint64_t) HEADER_BYTES + be32_read(header + KEY_SIZE_OFFSET);
    rc = fs->pread(file, room, (size_t) size, offset, &got);
    if (rc)
        return rc;
    bool sound =
        got == size && XXH3_64bits_withSeed(room, got, number) == be64_read(record.data + 32);
    return sound ? 0 : DRAX_ECORRUPT;
}

int old_file_read(const value_log_options_t *where, slice_t record, buffer_t *out) {
    const fs_t *fs = where->fs;
    char path[LIMIT_PATH_BYTES];
    fs_file_t *file = NULL;
    if (record.size != RECORD_BYTES) {
        where->damaged(where->hint, where->parent, "a reference to a value is malformed");
        return DRAX_ECORRUPT;
    }
    if ((size_t) snprintf(path, sizeof path, "%s/" OLD_FILE_DIRECTORY "/%016" PRIx64 ".val",
                          where->parent, be64_read(record.data + 16)) >= sizeof path)
        return DRAX_EINVAL;

    int rc = fs->open(fs->self, path, false, &file);
    if (rc == 0) {
        rc = value_read(fs, file, record, out);
        fs->close(&file);
    }
    if (rc != DRAX_ENOTFOUND && rc != DRAX_ECORRUPT)
        return rc;
    where->damaged(where->hint, path,
                   rc == DRAX_ENOTFOUND ? "the file is missing"
                                        : "the checksum of the value is wrong");
    return DRAX_ECORRUPT;
}
