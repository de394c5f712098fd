/* password.c: see password.h. */
#include "cli/drax-cli/commands/access/password.h"

#include <bsd/readpassphrase.h>
#include <string.h>
#include <unistd.h>

typedef struct password {
    char text[BCRYPT_PASSWORD_MAX + sizeof "\r\n"]; /* so that a longer one is noticed */
} password_t;

/* readpassphrase turns the echo off only on the controlling terminal. */
static int terminal_read(password_t *out) {
    password_t again = {""};
    int code = EXIT_OK;
    if (!readpassphrase("New password: ", out->text, sizeof out->text, RPP_REQUIRE_TTY) ||
        !readpassphrase("Again: ", again.text, sizeof again.text, RPP_REQUIRE_TTY))
        code = cli_fail(EXIT_IO, "cannot read the password from the terminal");
    else if (strcmp(out->text, again.text) != 0)
        code = cli_fail(EXIT_USAGE, "the two passwords differ");
    explicit_bzero(&again, sizeof again);
    return code;
}

/* It reads the whole line, so that a shell never takes the rest of a password for a command. */
static int line_read(FILE *in, password_t *out) {
    size_t size = 0;
    bool has_nul = false;
    for (int byte; (byte = getc(in)) != EOF && byte != '\n';) {
        has_nul |= byte == '\0';
        if (size < sizeof out->text - 1)
            out->text[size++] = (char) byte;
    }
    if (size && out->text[size - 1] == '\r')
        out->text[size - 1] = '\0';
    if (ferror(in))
        return cli_fail(EXIT_IO, "cannot read the password from standard input");
    return has_nul ? cli_fail(EXIT_USAGE, "a password cannot contain a NUL byte") : EXIT_OK;
}

int password_hash_read(const cli_t *cli, char out[BCRYPT_HASH_BYTES]) {
    password_t password = {""};
    int code = isatty(STDIN_FILENO) ? terminal_read(&password)
                                    : line_read(cli->script ? cli->script : stdin, &password);
    if (code == EXIT_OK && (!password.text[0] || strlen(password.text) > BCRYPT_PASSWORD_MAX))
        code = cli_fail(EXIT_USAGE, "a password has 1 to %u bytes", BCRYPT_PASSWORD_MAX);
    if (code == EXIT_OK && !bcrypt_hash(password.text, out))
        code = cli_fail(EXIT_SYSTEM, "libcrypt cannot compute a bcrypt hash");
    explicit_bzero(&password, sizeof password);
    return code;
}
