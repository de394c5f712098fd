/* decimal.h: the numbers of the method `add`, which are signed, have 64 bits, and travel as text.
 *
 *   number = white space*, ("+" | "-")?, digit+, (" " | "\r" | "\n")*     at most 31 bytes
 *
 * The trailing bytes allow the newline that `echo` adds. Nodes must agree on what a number is, so
 * these rules depend on no locale, and can change only with a cluster version.
 */
#ifndef DRAX_BROKER_BASE_DECIMAL_H
#define DRAX_BROKER_BASE_DECIMAL_H

#include <stdbool.h>

#include "broker/base/slice.h"

#define DECIMAL_BYTES 32u /* the longest number, with a NUL */

/* Returns false, and leaves `*out` as it is, if `text` is not such a number. */
bool decimal_parse(slice_t text, int64_t *out);

/* Returns the shortest text of the number, which it has written to `digits`. */
slice_t decimal_write(int64_t number, char digits[static DECIMAL_BYTES]);

#endif
