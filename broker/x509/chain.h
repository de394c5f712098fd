/* chain.h: verifies a TLS peer's certificate, and accepts the chains that etcd and its clients do.
 *
 * OpenSSL picks one issuer for a certificate, by its name and key identifier, and does not try
 * another. It also takes a certificate that has its issuer's subject for self-signed. Go tries
 * every CA with the right name, and so does this module. OpenSSL still makes all checks of each
 * chain: signatures, dates, purposes, key sizes and constraints.
 *
 * Only drax-etcd and drax-cli link it, because it needs libcrypto.
 */
#ifndef DRAX_BROKER_X509_CHAIN_H
#define DRAX_BROKER_X509_CHAIN_H

#include <openssl/types.h>
#include <stdbool.h>

/* The most issuers that are tried for one peer, which bounds the time that a peer can cost. */
#define CHAIN_MAX_TRIES 64u

/* A callback for SSL_CTX_set_cert_verify_callback. Returns 1 if the certificate of `context` is
 * valid. Otherwise returns 0, and leaves the reason in `context`. `unused` is ignored. */
int chain_verify(X509_STORE_CTX *context, void *unused);

/* After PEM_read_X509 has failed: whether that was because the file has no further certificate. */
bool chain_file_ended(void);

#endif
