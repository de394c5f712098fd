/* tls_client.h: certificates and a TLS client that exist only in memory. For the unit tests and the
 * fuzzer of the etcd port. A function that fails aborts the program. */
#ifndef DRAX_TESTS_TLS_CLIENT_H
#define DRAX_TESTS_TLS_CLIENT_H

#include <openssl/ssl.h>

#include "broker/config/config.h"
#include "broker/pack/pack.h"

#define DAY_S 86400

typedef struct credential {
    X509 *certificate;
    EVP_PKEY *key;
    const struct credential *issuer; /* NULL: it has signed itself */
} credential_t;

typedef struct credential_options {
    const credential_t *issuer;
    const char *names; /* the CNs, each followed by a comma; `~` stands for a NUL */
    bool authority;
    const char *usage;  /* the extended key usage; NULL: any */
    int extension;      /* the NID of a further extension, or 0 */
    const char *value;  /* of that extension, as in OpenSSL's configuration files */
    long from_s, for_s; /* the start of its validity from now, and its length; 0: 100 days */
} credential_options_t;

credential_t credential_new(credential_options_t options);
void credential_free(credential_t *self);

/* The files of --etcd-cert, --etcd-key and --etcd-ca. */
typedef struct pem_files {
    int cert, key, ca;
} pem_files_t;

/* Creates empty files, and names them in `settings`. */
pem_files_t pem_files_new(settings_t *settings);
void pem_files_close(const pem_files_t *self);
/* These replace the content of a file. The chain ends before the root, unless it starts there. */
void pem_chain_write(int fd, const credential_t *credential);
void pem_key_write(int fd, const credential_t *credential, const char *passphrase);

/* A client that presents the chain of `own` unless that is NULL, and accepts any server. */
SSL *tls_client_new(const credential_t *own);
/* Gives the client bytes from the server, and appends what it decrypts to `plain`. Continues the
 * handshake. Returns OpenSSL's reason (SSL_R_) if the session has failed, or 0. */
int tls_client_receive(SSL *self, slice_t bytes, buffer_t *plain);
/* Moves the bytes that the client has for the server to the end of `out`. */
void tls_client_take(SSL *self, buffer_t *out);

#endif
