/* bcrypt.h: hashes and checks chosen passwords with libcrypt, compatibly with etcd.
 *
 * Both functions take about 60 ms of CPU time at etcd's default cost, and may run on any thread.
 */
#ifndef DRAX_BROKER_BCRYPT_H
#define DRAX_BROKER_BCRYPT_H

#include <stdbool.h>

#define BCRYPT_PASSWORD_MAX 72u /* bytes; the algorithm ignores the rest */
#define BCRYPT_HASH_BYTES 61u   /* with the NUL */

/* Hashes a password of at most BCRYPT_PASSWORD_MAX bytes with a random salt. Returns false if the
 * system fails, for example because its libcrypt was built without bcrypt. */
bool bcrypt_hash(const char *password, char out[BCRYPT_HASH_BYTES]);
/* Whether `hash` is that of the password. If `hash` is empty, this returns false, but takes as long
 * as for one from bcrypt_hash, so that the time does not tell which users exist. */
bool bcrypt_matches(const char *password, const char *hash);

#endif
