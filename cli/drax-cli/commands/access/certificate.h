/* certificate.h: builds and signs the X.509 certificates of `cert new`. It knows no files.
 *
 * A certificate has exactly one role. In particular, a server's certificate cannot be used to log
 * in, even if a user has the same name as the server.
 */
#ifndef DRAX_CLI_CERTIFICATE_H
#define DRAX_CLI_CERTIFICATE_H

#include <openssl/x509.h>
#include <stdbool.h>

/* X.509's limit for a common name, and the limit for a user name. */
#define CERTIFICATE_NAME_BYTES 64

typedef enum { CERTIFICATE_CA, CERTIFICATE_SERVER, CERTIFICATE_USER } certificate_role_t;

/* A certificate with its private key. */
typedef struct authority {
    X509 *certificate;
    EVP_PKEY *key;
} authority_t;

/* `names` is a user name, or a server's host names and IP addresses separated by commas. */
bool certificate_names_valid(certificate_role_t role, const char *names);

/* Whether a server's certificate is valid for all of `names`. */
bool certificate_has_hosts(X509 *self, const char *names);

/* Creates an ECDSA P-256 key. Returns NULL on failure. */
EVP_PKEY *certificate_key_new(void);

/* Creates a certificate for `key` that is not signed yet, or returns NULL. `names` must be valid.
 * For CERTIFICATE_CA, `names` and `issuer` are NULL. */
X509 *certificate_new(certificate_role_t role, const char *names, EVP_PKEY *key, X509 *issuer);

/* Gives a new or an existing certificate a new serial number, makes it valid for `days` from now,
 * and signs it. It never outlives the authority's certificate, unless it is that certificate. */
bool certificate_sign(X509 *self, const authority_t *authority, int days);

#endif
