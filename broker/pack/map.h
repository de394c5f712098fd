/* map.h: writes a msgpack map and counts its entries.
 *
 * The map is complete after every entry, so there is no call that ends it. Its bytes are the same
 * as those of pack_map with the right count, which matters because stored responses are part of the
 * state's digest. A value may be another map, which is finished before the outer one continues. */
#ifndef DRAX_BROKER_PACK_MAP_H
#define DRAX_BROKER_PACK_MAP_H

#include "broker/pack/pack.h"

typedef struct map {
    buffer_t *out;
    size_t header_at; /* an offset, because the buffer may move */
    uint16_t count;
} map_t;

/* Appends an empty map to `out`. As with all writers, a failure is left in `out`. */
map_t map_begin(buffer_t *out);

/* Adds the name of an entry, and returns the buffer, to which the caller appends one value. */
buffer_t *map_entry(map_t *self, const char *name);

void map_bool(map_t *self, const char *name, bool value);
void map_uint(map_t *self, const char *name, uint64_t value);
void map_str(map_t *self, const char *name, const char *text);
/* For a text that may be NULL, which becomes nil, or may not be UTF-8, which becomes bin. */
void map_text(map_t *self, const char *name, const char *text);

#endif
