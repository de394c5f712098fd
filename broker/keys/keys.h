/* keys.h: the two files that hold keys (docs/SECURITY.md), both in ZPL with keys in Z85.
 *
 *   key file     node = "PUBLIC SECRET"       once or twice: the first serves, both are believed
 *                server = "PUBLIC SECRET"
 *   credentials  endpoints = HOST:PORT,...
 *                public-key = "KEY"           the user's pair
 *                secret-key = "KEY"
 *                server-key = "KEY"           once or twice
 *                plain = yes                  a node whose keys are not on yet will do
 *
 * `detail` gets a sentence that names the file. No sentence shows any of its text.
 */
#ifndef DRAX_BROKER_KEYS_H
#define DRAX_BROKER_KEYS_H

#include "broker/curve.h"
#include "broker/limits.h"

#define KEYS_AT_ONCE 2u /* the old one and the new one */

typedef struct pair {
    curve_key_t public_key, secret_key;
} pair_t;

typedef struct pairs {
    size_t count;
    pair_t items[KEYS_AT_ONCE];
} pairs_t;

/* What all nodes of a cluster share. */
typedef struct keys {
    pairs_t node, server;
} keys_t;

/* What it takes to connect: who one is, and who must be at the other end. */
typedef struct ticket {
    pair_t own;
    size_t server_count; /* 0: no keys at all */
    curve_key_t servers[KEYS_AT_ONCE];
    bool plain; /* there are keys, and a listener without any will do all the same */
} ticket_t;

typedef struct credentials {
    ticket_t ticket;
    char endpoints[LIMIT_PEERS_BYTES];
    bool of_node; /* they were read from a key file, which names no endpoints */
} credentials_t;

/* ---- pairs (pair.c) ---- */

bool pair_draw(pair_t *out);         /* false: this ZeroMQ knows no CURVE */
bool pair_whole(const pair_t *self); /* does the public key belong to the secret one? */
bool pairs_hold(const pairs_t *self, const curve_key_t *public_key);

typedef struct z85 {
    char text[CURVE_KEY_BYTES / 4 * 5 + 1];
} z85_t;

z85_t keys_z85(const curve_key_t *key);
/* A key in Z85 or in hexadecimal digits. */
bool keys_text_parse(curve_key_t *out, const char *text, size_t size);
/* A node's, for listeners that serve with one of `listeners`. */
ticket_t keys_ticket(const keys_t *self, const pairs_t *listeners);

/* ---- reading (load.c): DRAX_ECONFIG ---- */

/* A file that others than its owner may read or write is refused. */
int keys_load(keys_t *out, const char *path, char *detail, size_t detail_size);
/* A key file will do as well. */
int credentials_load(credentials_t *out, const char *path, char *detail, size_t detail_size);

/* ---- writing (save.c): whole or not at all, and durably. DRAX_EIO ----
 *
 * A new file has mode 0600; DRAX_EEXIST when there is one. With `replace` the file must be there,
 * and keeps its owner and mode. */

int keys_make(const char *path, char *detail, size_t detail_size);
int keys_replace(const keys_t *self, const char *path, char *detail, size_t detail_size);
int credentials_save(const credentials_t *self, const char *path, bool replace, char *detail,
                     size_t detail_size);

#endif
