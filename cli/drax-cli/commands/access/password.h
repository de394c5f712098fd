/* password.h: reads a new password, which never appears on the command line. */
#ifndef DRAX_CLI_PASSWORD_H
#define DRAX_CLI_PASSWORD_H

#include "broker/password/bcrypt.h"
#include "cli/drax-cli/cli.h"

/* Asks for the password twice if standard input is a terminal, and otherwise reads one line from
 * it. Writes the password's hash, and returns an exit code. */
int password_hash_read(const cli_t *cli, char out[BCRYPT_HASH_BYTES]);

#endif
