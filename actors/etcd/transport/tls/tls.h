/* tls.h: the server's side of one TLS session, as bytes in and bytes out. It never blocks. */
#ifndef DRAX_ACTORS_ETCD_TLS_H
#define DRAX_ACTORS_ETCD_TLS_H

#include <openssl/types.h>

#include "actors/etcd/transport/call.h"
#include "broker/pack/payload.h"

#define TLS_HANDSHAKE_RECORD 0x16u /* the first byte that a TLS client sends */
#define TLS_RECORD_BYTES ((size_t) 16 << 10)

typedef struct tls tls_t;

typedef enum { TLS_HANDSHAKING, TLS_OPEN, TLS_ENDED } tls_state_t;

/* What a handshake does about the client's certificate. One that is presented must be valid. */
typedef enum { TLS_VERIFY_NONE, TLS_VERIFY_OPTIONAL, TLS_VERIFY_REQUIRED } tls_verify_t;

/* What the client's verified certificate says. All zeros if it has presented none. */
typedef struct tls_identity {
    bool certified;
    char common_name[CALL_NAME_BYTES]; /* as in call_t */
    uint64_t expiry_s;
} tls_identity_t;

/* A context with the port's versions, ciphers and ALPN, and without certificates. NULL on error.
 * `ciphers` is the value of --etcd-ciphers. */
SSL_CTX *tls_context_new(const char *ciphers);

/* The end of a certificate's validity, in seconds since 1970. At least 1. */
uint64_t tls_expiry_s(const X509 *certificate);

/* Keeps its own reference to `context`. `protocols` is static, and lists what is offered in ALPN's
 * format, the preferred first. NULL if memory has run out. */
tls_t *tls_new(SSL_CTX *context, tls_verify_t verify, const char *protocols);
void tls_destroy(tls_t **self);

tls_state_t tls_state(const tls_t *self);
const tls_identity_t *tls_identity(const tls_t *self);
/* An estimate of the memory that it uses beyond BOUND_TLS_BYTES. */
size_t tls_memory(const tls_t *self);

/* Continues the handshake with the bytes that it removes from the front of `*input`. Returns false,
 * and writes the reason to `why`, if the handshake has failed. The output may have an alert. */
bool tls_handshake(tls_t *self, slice_t *input, char *why, size_t why_size);
/* Decrypts the next record from the front of `*input`, and returns its size. Returns 0 if all input
 * has been taken, or if the session is not open. */
size_t tls_read(tls_t *self, slice_t *input, uint8_t out[TLS_RECORD_BYTES]);
/* Encrypts all of `bytes` into the output. Does nothing if the session is not open. */
void tls_write(tls_t *self, slice_t bytes);
/* Ends the session. If it was open, the output tells the client so. */
void tls_end(tls_t *self);

/* The next bytes to write, which may be none. Valid until the session is used again. */
slice_t tls_output(const tls_t *self);
void tls_sent(tls_t *self, size_t size);

#endif
