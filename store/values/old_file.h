/* old_file.h: reads a value that a release before 0.4.0 has stored in a file of its own.
 *
 *   record = "DRAXLARG" (2^64 - 1):u64 number:u64 size:u64 checksum:u64      in LevelDB
 *   file   = header:byte{48} key value rest*         large/<number in 16 hex digits>.val
 *
 * Numbers are big-endian. `checksum` is the XXH3-64 of the value, seeded with the number. That
 * verifies the value, so only the size of the key is read from the header: a u32 at offset 12.
 */
#ifndef DRAX_STORE_VALUES_OLD_FILE_H
#define DRAX_STORE_VALUES_OLD_FILE_H

#include "store/values/value_log.h"

#define OLD_FILE_DIRECTORY "large"

/* Appends to `out` the whole value for which `record` stands. `where` is as for the value log.
 * DRAX_ECORRUPT, also if `record` does not have the form above. */
int old_file_read(const value_log_options_t *where, slice_t record, buffer_t *out);

#endif
