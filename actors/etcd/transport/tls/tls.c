/* tls.c: see tls.h. OpenSSL reads and writes through a BIO of our own, so that no input is copied
 * and all output is in one buffer whose size is known.
 *
 * Invariants
 *  1. OpenSSL's state is freed as soon as a session has ended. Only the output is left.
 *  2. OpenSSL's error queue is empty between calls, because it belongs to all sessions.
 */
#include "actors/etcd/transport/tls/tls.h"

#include <assert.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "actors/etcd/transport/bounds.h"
#include "broker/base/minmax.h"
#include "broker/pack/pack.h"
#include "broker/x509/chain.h"

/* For TLS 1.2. HTTP/2 forbids ciphers without forward secrecy or authenticated encryption. */
#define CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"

struct tls {
    SSL *ssl; /* NULL once it has ended */
    BIO_METHOD *method;
    bool open;
    slice_t *input; /* only while OpenSSL may read */
    size_t handshake_bytes;
    buffer_t output;
    size_t sent;
    tls_identity_t identity;
};

/* ---- the context ---- */

/* The choice only tells the client what it may speak. Its first bytes decide, as without TLS. */
static int protocol_select(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                           const unsigned char *offered, unsigned size, void *hint) {
    const char *served = SSL_get_app_data(ssl);
    (void) hint;
    int rc = SSL_select_next_proto((unsigned char **) out, out_size, (const unsigned char *) served,
                                   (unsigned) strlen(served), offered, size);
    return rc == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* Like Go, judges a certificate's purpose by its extended key usage alone. OpenSSL also demands the
 * key usage digitalSignature, which common recipes leave out. Whether an issuer may sign
 * certificates is a separate check. */
static int purpose_excuse(int valid, X509_STORE_CTX *check) {
    if (valid || X509_STORE_CTX_get_error(check) != X509_V_ERR_INVALID_PURPOSE)
        return valid;
    /* All bits are set if the certificate has no such extension. */
    uint32_t usage = X509_get_extended_key_usage(X509_STORE_CTX_get_current_cert(check));
    if (!(usage & (XKU_SSL_CLIENT | XKU_ANYEKU)))
        return 0;
    X509_STORE_CTX_set_error(check, X509_V_OK);
    return 1;
}

SSL_CTX *tls_context_new(const char *ciphers) {
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    if (!context)
        return NULL;
    /* A resumed session would not check the client's certificate against the current CAs. */
    (void) SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
    (void) SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void) SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    (void) SSL_CTX_set_max_cert_list(context, (long) BOUND_HANDSHAKE_INPUT_BYTES);
    SSL_CTX_set_alpn_select_cb(context, protocol_select, NULL);
    SSL_CTX_set_cert_verify_callback(context, chain_verify, NULL);
    bool none = strcmp(ciphers, "none") == 0;
    int oldest = none ? TLS1_3_VERSION : TLS1_2_VERSION;
    /* The system may demand a newer version. As in etcd, a CA need not be a root. */
    if ((SSL_CTX_get_min_proto_version(context) >= oldest ||
         SSL_CTX_set_min_proto_version(context, oldest)) &&
        SSL_CTX_set_num_tickets(context, 0) &&
        SSL_CTX_set_cipher_list(context, ciphers[0] && !none ? ciphers : CIPHERS) &&
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN))
        return context;
    SSL_CTX_free(context);
    return NULL;
}

uint64_t tls_expiry_s(const X509 *certificate) {
    struct tm date;
    time_t seconds = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &date) ? timegm(&date) : 0;
    return (uint64_t) MAX_OF(seconds, 1); /* 0 would mean that there is no certificate */
}

/* ---- the BIO ---- */

static int bio_read(BIO *bio, char *out, size_t room, size_t *size) {
    tls_t *self = BIO_get_data(bio);
    slice_t *input = self->input;
    BIO_clear_retry_flags(bio);
    if (!input || !input->size) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *size = MIN_OF(input->size, room);
    memcpy(out, input->data, *size);
    *input = (slice_t){input->data + *size, input->size - *size};
    self->handshake_bytes += self->open ? 0 : *size;
    return self->handshake_bytes <= BOUND_HANDSHAKE_INPUT_BYTES;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *written) {
    tls_t *self = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buffer_append(&self->output, data, size);
    *written = size;
    return !self->output.failed;
}

static long bio_control(BIO *bio, int command, long number, void *pointer) {
    (void) bio;
    (void) number;
    (void) pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO *bio_new(tls_t *self) {
    self->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "drax");
    if (!self->method || !BIO_meth_set_read_ex(self->method, bio_read) ||
        !BIO_meth_set_write_ex(self->method, bio_write) ||
        !BIO_meth_set_ctrl(self->method, bio_control))
        return NULL;
    BIO *bio = BIO_new(self->method);
    if (bio)
        BIO_set_data(bio, self);
    return bio;
}

/* ---- lifetime ---- */

static void session_free(tls_t *self) {
    SSL_free(self->ssl);
    self->ssl = NULL;
    ERR_clear_error();
}

tls_t *tls_new(SSL_CTX *context, tls_verify_t verify, const char *protocols) {
    static const int modes[] = {
        [TLS_VERIFY_NONE] = SSL_VERIFY_NONE,
        [TLS_VERIFY_OPTIONAL] = SSL_VERIFY_PEER,
        [TLS_VERIFY_REQUIRED] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
    };
    tls_t *self = calloc(1, sizeof *self);
    if (!self)
        return NULL;
    self->ssl = SSL_new(context);
    BIO *bio = self->ssl && SSL_set_app_data(self->ssl, protocols) ? bio_new(self) : NULL;
    if (!bio) {
        tls_destroy(&self);
        return NULL;
    }
    SSL_set_bio(self->ssl, bio, bio);
    SSL_set_verify(self->ssl, modes[verify], purpose_excuse);
    SSL_set_accept_state(self->ssl);
    return self;
}

void tls_destroy(tls_t **pointer) {
    tls_t *self = *pointer;
    if (!self)
        return;
    session_free(self);
    BIO_meth_free(self->method);
    buffer_free(&self->output);
    free(self);
    *pointer = NULL;
}

tls_state_t tls_state(const tls_t *self) {
    if (!self->ssl)
        return TLS_ENDED;
    return self->open ? TLS_OPEN : TLS_HANDSHAKING;
}

const tls_identity_t *tls_identity(const tls_t *self) {
    return &self->identity;
}

size_t tls_memory(const tls_t *self) {
    if (tls_state(self) != TLS_HANDSHAKING)
        return self->output.size;
    bool in_hello = SSL_get_state(self->ssl) == TLS_ST_SR_CLNT_HELLO;
    return self->output.size + 2 * self->handshake_bytes +
           (in_hello ? BOUND_HELLO_BYTES : BOUND_HANDSHAKE_BYTES);
}

/* ---- the handshake ---- */

/* A name that was cut, or chosen among several, might be that of another user. */
static void common_name_read(const X509_NAME *subject, char out[CALL_NAME_BYTES]) {
    int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0)
        return;
    unsigned char *name = NULL;
    int size =
        ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
    if (size > 0 && (size_t) size < CALL_NAME_BYTES && !memchr(name, '\0', (size_t) size))
        memcpy(out, name, (size_t) size);
    OPENSSL_free(name);
}

static void identity_read(tls_t *self) {
    const X509 *certificate = SSL_get0_peer_certificate(self->ssl);
    if (!certificate || SSL_get_verify_result(self->ssl) != X509_V_OK)
        return;
    self->identity.certified = true;
    self->identity.expiry_s = tls_expiry_s(certificate);
    common_name_read(X509_get_subject_name(certificate), self->identity.common_name);
}

static const char *reason_explain(unsigned long error) {
    switch (ERR_GET_REASON(error)) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "the client presented no certificate, but --etcd-ca requires one unless "
               "logins are on and --etcd-client-cert-auth is off";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
        return "the client rejected this node's certificate; check that it trusts the CA, and "
               "that the certificate names the address that it connects to";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        return "the client rejected this node's certificate as expired";
    case SSL_R_UNSUPPORTED_PROTOCOL:
        return "the client's version of TLS is too old";
    default:
        return error ? ERR_reason_error_string(error) : NULL;
    }
}

static void failure_explain(const tls_t *self, char *why, size_t size) {
    long verdict = SSL_get_verify_result(self->ssl);
    const char *reason = reason_explain(ERR_peek_last_error());
    if (self->handshake_bytes > BOUND_HANDSHAKE_INPUT_BYTES)
        (void) snprintf(why, size, "the client sent more than %zu KiB",
                        BOUND_HANDSHAKE_INPUT_BYTES >> 10);
    else if (verdict != X509_V_OK)
        (void) snprintf(why, size, "the client's certificate is not valid for --etcd-ca (%s)",
                        X509_verify_cert_error_string(verdict));
    else
        (void) snprintf(why, size, "%s", reason ? reason : "OpenSSL gives no reason");
}

bool tls_handshake(tls_t *self, slice_t *input, char *why, size_t why_size) {
    assert(tls_state(self) == TLS_HANDSHAKING);
    self->input = input;
    int rc = SSL_do_handshake(self->ssl);
    self->input = NULL;
    self->open = rc == 1;
    if (self->open) {
        identity_read(self);
    } else if (SSL_get_error(self->ssl, rc) != SSL_ERROR_WANT_READ) {
        failure_explain(self, why, why_size);
        session_free(self);
    }
    ERR_clear_error();
    return self->ssl != NULL;
}

/* ---- records ---- */

size_t tls_read(tls_t *self, slice_t *input, uint8_t out[TLS_RECORD_BYTES]) {
    size_t size;
    if (tls_state(self) != TLS_OPEN || !input->size)
        return 0;
    self->input = input;
    int rc = SSL_read_ex(self->ssl, out, TLS_RECORD_BYTES, &size);
    self->input = NULL;
    if (rc == 1)
        return size;
    int error = SSL_get_error(self->ssl, rc);
    if (error == SSL_ERROR_ZERO_RETURN)
        tls_end(self);
    else if (error != SSL_ERROR_WANT_READ)
        session_free(self);
    return 0;
}

void tls_write(tls_t *self, slice_t bytes) {
    size_t size;
    if (tls_state(self) == TLS_OPEN && bytes.size &&
        SSL_write_ex(self->ssl, bytes.data, bytes.size, &size) != 1)
        session_free(self);
}

void tls_end(tls_t *self) {
    if (tls_state(self) == TLS_OPEN)
        (void) SSL_shutdown(self->ssl);
    session_free(self);
}

slice_t tls_output(const tls_t *self) {
    if (self->output.failed || self->output.size == 0)
        return (slice_t){0};
    return (slice_t){self->output.data + self->sent, self->output.size - self->sent};
}

void tls_sent(tls_t *self, size_t size) {
    assert(size <= self->output.size - self->sent);
    self->sent += size;
    if (self->sent < self->output.size)
        return;
    self->sent = 0;
    buffer_free(&self->output);
}
