/* keys.h: the cluster secret file and the credentials file (SECURITY.md). Both are in ZPL,
 * with the keys in Z85.
 *
 *   cluster secrets  node = "PUBLIC SECRET"     once or twice: the first is used, both are accepted
 *                    server = "PUBLIC SECRET"   likewise
 *   credentials      endpoints = HOST:PORT,...
 *                    public-key = "KEY"         the user's key pair
 *                    secret-key = "KEY"
 *                    server-key = "KEY"         once or twice
 *                    plain = yes                also accept a node without authentication
 *
 * On failure, `detail` receives a message that names the file. No message quotes the file's
 * contents.
 */
#ifndef DRAX_BROKER_KEYS_H
#define DRAX_BROKER_KEYS_H

#include "broker/curve.h"
#include "broker/limits.h"

#define KEYS_AT_ONCE 2u /* the old and the new key pair during a rotation */

typedef struct pair {
    curve_key_t public_key, secret_key;
} pair_t;

typedef struct pairs {
    size_t count;
    pair_t items[KEYS_AT_ONCE];
} pairs_t;

/* The contents of the cluster secret file, which all nodes share. */
typedef struct keys {
    pairs_t node, server;
} keys_t;

/* The keys for a connection attempt: our own key pair, and the public keys that the listener may
 * have. */
typedef struct connect_keys {
    pair_t own;
    size_t server_count; /* 0 for an unencrypted connection */
    curve_key_t servers[KEYS_AT_ONCE];
    bool plain; /* an unencrypted listener is acceptable even though there are server keys */
} connect_keys_t;

typedef struct credentials {
    connect_keys_t keys;
    char endpoints[LIMIT_PEERS_BYTES];
    bool of_node; /* read from a cluster secret file, which contains no endpoints */
} credentials_t;

/* ---- key pairs (pair.c) ---- */

bool pair_generate(pair_t *out);     /* false if ZeroMQ was built without CURVE */
bool pair_valid(const pair_t *self); /* whether the public key matches the secret key */
/* Computes the public key from the secret key. False if ZeroMQ was built without CURVE. */
bool pair_complete(pair_t *self);
bool pairs_contain(const pairs_t *self, const curve_key_t *public_key);

typedef struct z85 {
    char text[CURVE_KEY_BYTES / 4 * 5 + 1];
} z85_t;

z85_t keys_z85(const curve_key_t *key);
/* Parses a key in Z85 or in hexadecimal. */
bool keys_text_parse(curve_key_t *out, const char *text, size_t size);
/* The keys with which a node connects to a listener that uses one of the `listeners` key
 * pairs. */
connect_keys_t keys_for_connecting(const keys_t *self, const pairs_t *listeners);

/* ---- reading (load.c); these functions return 0 or DRAX_ECONFIG ---- */

/* Refuses a file that anyone other than its owner can write. It also refuses one that others can
 * read, unless it is a mounted secret, whose mode the operator may be unable to change: a file with
 * mode 0440, or one behind a symbolic link. */
int keys_load(keys_t *out, const char *path, char *detail, size_t detail_size);
/* The same, but with `any_mode` as if the file had the mode 0600. */
int keys_read(keys_t *out, const char *path, bool any_mode, char *detail, size_t detail_size);
/* Whether the file's mode lets every user read it. */
bool keys_world_readable(const char *path);
/* Also accepts a cluster secret file. */
int credentials_load(credentials_t *out, const char *path, char *detail, size_t detail_size);
/* The same for the text of such a file. Messages call it `name`. */
int credentials_parse(credentials_t *out, const char *text, const char *name, char *detail,
                      size_t detail_size);

/* Stops the kernel from writing a core file of this process, until it executes another program.
 * Excluding only some memory would not do, because ZeroMQ and OpenSSL copy secret keys to the heap.
 * Call it from main(); a library must not make this decision for its host. */
void keys_core_files_disable(void);

/* ---- writing (save.c); these functions follow the rules of outfile.h ----
 *
 * A new file gets mode 0600, and the result is DRAX_EEXIST if it already exists. A file that is
 * replaced keeps its owner, group and mode. The path "-" means standard output. Other failures
 * are those of error_of_errno.
 */

[[nodiscard]] int keys_make(const char *path, char *detail, size_t detail_size);
[[nodiscard]] int keys_replace(const keys_t *self, const char *path, char *detail,
                               size_t detail_size);
[[nodiscard]] int credentials_save(const credentials_t *self, const char *path, bool replace,
                                   char *detail, size_t detail_size);

#endif
