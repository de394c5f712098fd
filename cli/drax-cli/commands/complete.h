/* complete.h: what a word that is being typed may become: a command, a flag, a key. */
#ifndef DRAX_CLI_COMPLETE_H
#define DRAX_CLI_COMPLETE_H

#include "cli/drax-cli/cli.h"
#include "cli/drax-cli/text/words.h"

/* `word` follows the `count` words `before`. Adds to `out` all that begin with it, a directory up
 * to its slash. False: what belongs there is the name of a file. */
bool complete_word(const cli_t *cli, const char *const *before, size_t count, const char *word,
                   words_t *out);

#endif
