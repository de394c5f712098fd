/* text_msgpack.h: msgpack written as text, so that tests of the protocol can be read.
 *
 *   value = nil | true | false | integer | number with a point | string | b string | ext
 *         | [value, ...] | {value: value, ...}
 *   string = "bytes", with \xHH, and an optional *N: repeated N times
 */
#ifndef DRAX_TESTS_TEXT_MSGPACK_H
#define DRAX_TESTS_TEXT_MSGPACK_H

#include "broker/message/block.h"
#include "broker/pack/pack.h"

/* Appends the values in `text` to `out`; asserts when the text itself is wrong. */
void text_msgpack(buffer_t *out, const char *text);
/* A block that has `command` `count` times. The other arguments are those of block_begin. */
payload_t *text_block(uint64_t node, uint64_t boot, uint64_t seq, uint64_t prev,
                      const char *command, size_t count);
/* A batch of one element. */
payload_t *text_batch(uint64_t token, const char *text);

#endif
