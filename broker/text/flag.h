/* flag.h: a wrapper for getopt_long that keeps old abbreviations working.
 *
 * getopt_long accepts a prefix of a long flag only while it is unambiguous, so a new flag could
 * break abbreviations that scripts use. Here a word means the first of these that exists:
 *
 * 1. the flag with exactly that name
 * 2. the only flag of release 0.1.0 with that prefix, or else the only one of release 0.2.0
 * 3. the only flag with that prefix
 *
 * So a new flag's name must not be an abbreviation of an old flag. tests/compat checks this.
 */
#ifndef DRAX_TEXT_FLAG_H
#define DRAX_TEXT_FLAG_H

struct option; /* getopt.h */

/* Works like getopt_long, including its global variables. `letters` must begin with + or -, so that
 * the arguments are not permuted. `program` is "draxd" or "drax-cli". `command` is the drax-cli
 * command that all of `argv` belongs to, or "". */
int flag_next(const char *program, const char *command, int argc, char *const *argv,
              const char *letters, const struct option *options);

#endif
