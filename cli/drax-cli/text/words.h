/* words.h: a line taken apart as a shell does, without variables, patterns or substitutions. */
#ifndef DRAX_CLI_WORDS_H
#define DRAX_CLI_WORDS_H

#include <stdbool.h>
#include <stddef.h>

typedef struct words {
    char **list; /* each owned and ended by NUL; the list ends with NULL */
    size_t count;
} words_t;

typedef enum { WORDS_OK, WORDS_OPEN, WORDS_NO_MEMORY } words_result_t;

/* Words are separated by blanks. '...' is taken as it is; in "..." a backslash is special before "
 * and itself; elsewhere before any character. A word that begins with # begins a comment. OPEN: a
 * quote or backslash at the end is not complete. `out` is to be ended by words_free only after OK.
 */
words_result_t words_split(words_t *out, const char *line);

/* Where a line has ended. The last four mean that the command goes on in the next line. */
typedef enum {
    WORDS_COMPLETE,
    WORDS_BETWEEN, /* after a backslash between words */
    WORDS_WITHIN,  /* after a backslash in a word */
    WORDS_SINGLE,  /* in '...' */
    WORDS_DOUBLE   /* in "..." */
} words_state_t;

/* Returns the state after `line`, given the state after the previous line. So a command of many
 * lines has to be split only once, when it is complete. */
words_state_t words_scan(words_state_t state, const char *line);

/* Adds a copy. False: out of memory. */
bool word_add(words_t *self, const char *word);
void words_free(words_t *self);

/* With a backslash before all that a shell would not take as it is. The caller frees it; NULL: out
 * of memory. */
char *words_quote(const char *word);

#endif
