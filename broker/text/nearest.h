/* nearest.h: finds the name that a mistyped word was probably meant to be. */
#ifndef DRAX_TEXT_NEAREST_H
#define DRAX_TEXT_NEAREST_H

/* Set `word`, leave the rest zero, and offer each name to nearest_add. */
typedef struct nearest {
    const char *word;  /* borrowed */
    const char *found; /* borrowed; NULL if no name is similar */
    unsigned edits;
} nearest_t;

/* `name` must be in lower case. Of equally similar names, the first one is kept. */
void nearest_add(nearest_t *self, const char *name);

#endif
