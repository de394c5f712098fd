/* old_block.h: begins a block without times, as cluster version 0 has them. Drax no longer writes
 * this form, but it still applies it. */
#ifndef DRAX_TESTS_OLD_BLOCK_H
#define DRAX_TESTS_OLD_BLOCK_H

#include "broker/message/block.h"

static inline void block_begin(buffer_t *out, uint64_t node, uint64_t boot, uint64_t seq,
                               uint64_t prev, size_t count) {
    pack_array(out, 5);
    pack_uint(out, node);
    pack_uint(out, boot);
    pack_uint(out, seq);
    pack_uint(out, prev);
    pack_array(out, count);
}

#endif
