/* bcrypt.c: see bcrypt.h. */
#include "broker/password/bcrypt.h"

#include <assert.h>
#include <crypt.h>
#include <stdio.h>
#include <string.h>

#define COST 10u /* etcd's default */
#define UNUSED_SETTING "$2b$10$......................"
#define VARIANT_AT 2u

static bool hash_compute(const char *password, const char *setting, char out[BCRYPT_HASH_BYTES]) {
    struct crypt_data data = {0};
    /* libcrypt refuses a very long password, of which etcd uses the beginning. */
    snprintf(data.input, BCRYPT_PASSWORD_MAX + 1, "%s", password);
    const char *hash = crypt_rn(data.input, setting, &data, sizeof data);
    bool done = hash && strlen(hash) == BCRYPT_HASH_BYTES - 1;
    if (done)
        memcpy(out, hash, BCRYPT_HASH_BYTES);
    explicit_bzero(&data, sizeof data);
    return done;
}

bool bcrypt_hash(const char *password, char out[BCRYPT_HASH_BYTES]) {
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    assert(strlen(password) <= BCRYPT_PASSWORD_MAX);
    return crypt_gensalt_rn("$2b$", COST, NULL, 0, setting, sizeof setting) &&
           hash_compute(password, setting, out);
}

bool bcrypt_matches(const char *password, const char *hash) {
    char wanted[BCRYPT_HASH_BYTES] = UNUSED_SETTING, computed[BCRYPT_HASH_BYTES];
    if (strlen(hash) == sizeof wanted - 1)
        memcpy(wanted, hash, sizeof wanted);
    /* Go labels its hashes 2a, but computes 2b. libcrypt's 2a differs for some 8-bit passwords. */
    wanted[VARIANT_AT] = 'b';
    if (!hash_compute(password, wanted, computed))
        return false;
    unsigned difference = 0; /* the time does not depend on where they differ */
    for (size_t i = 0; i < sizeof wanted; i++)
        difference |= (unsigned char) (wanted[i] ^ computed[i]);
    return difference == 0;
}
