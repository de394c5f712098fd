/* nearest.c: see nearest.h. */
#include "broker/text/nearest.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>
#include <strings.h>

/* Whether adding, dropping, changing or swapping at most `edits` letters turns `a` into `b`. */
static bool within(const char *a, const char *b, unsigned edits) {
    for (; *a && tolower((unsigned char) *a) == *b; a++)
        b++;
    if (edits-- == 0 || (!*a && !*b))
        return !*a && !*b;
    bool swapped = *a && *b && a[0] == b[1] && a[1] == b[0];
    return (*a && within(a + 1, b, edits)) || (*b && within(a, b + 1, edits)) ||
           (*a && *b && within(a + 1, b + 1, edits)) || (swapped && within(a + 2, b + 2, edits));
}

void nearest_add(nearest_t *self, const char *name) {
    size_t size = strlen(self->word);
    bool begins = size > 2 && strncasecmp(name, self->word, size) == 0;
    unsigned edits = within(self->word, name, 1)               ? 1
                     : begins                                  ? 2
                     : size > 4 && within(self->word, name, 2) ? 3
                                                               : 0;
    if (edits && (!self->found || edits < self->edits))
        *self = (nearest_t){self->word, name, edits};
}
