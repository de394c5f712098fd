/* complete.h: tab completion of commands, flags and keys. */
#ifndef DRAX_CLI_COMPLETE_H
#define DRAX_CLI_COMPLETE_H

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/words.h"

/* Adds the completions of `word`, which follows the `count` words in `before`, to `out`. A
 * directory is completed only up to its slash. Returns false if the word should be a file name. */
bool complete_word(const cli_t *cli, const char *const *before, size_t count, const char *word,
                   words_t *out);

#endif
