/* tls_client.c: see tls_client.h. */
#include "tests/support/tls_client.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static void must(bool succeeded) {
    if (succeeded)
        return;
    ERR_print_errors_fp(stderr);
    abort();
}

/* ---- certificates ---- */

static void names_add(X509_NAME *subject, const char *names) {
    for (size_t size; names && *names; names += size + 1) {
        unsigned char name[128];
        size = strcspn(names, ",");
        must(size <= sizeof name && names[size]);
        for (size_t i = 0; i < size; i++)
            name[i] = names[i] == '~' ? 0 : (unsigned char) names[i];
        must(X509_NAME_add_entry_by_NID(subject, NID_commonName, V_ASN1_UTF8STRING, name,
                                        (int) size, -1, 0));
    }
}

static void extension_add(X509 *certificate, int id, const char *value) {
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, id, value);
    must(extension && X509_add_ext(certificate, extension, -1));
    X509_EXTENSION_free(extension);
}

credential_t credential_new(credential_options_t options) {
    credential_t self = {X509_new(), EVP_EC_gen("P-256"), options.issuer};
    X509 *made = self.certificate;
    const credential_t *signer = options.issuer ? options.issuer : &self;
    long until_s = options.from_s + (options.for_s ? options.for_s : 100L * DAY_S);
    must(made && self.key);
    must(X509_NAME_add_entry_by_NID(X509_get_subject_name(made), NID_organizationName, MBSTRING_ASC,
                                    (const unsigned char *) "test", -1, -1, 0));
    names_add(X509_get_subject_name(made), options.names);
    if (options.extension != NID_basic_constraints)
        extension_add(made, NID_basic_constraints, options.authority ? "CA:TRUE" : "CA:FALSE");
    if (options.extension)
        extension_add(made, options.extension, options.value);
    if (options.usage)
        extension_add(made, NID_ext_key_usage, options.usage);
    must(X509_set_version(made, X509_VERSION_3) && X509_set_pubkey(made, self.key) &&
         X509_gmtime_adj(X509_getm_notBefore(made), options.from_s - 60) &&
         X509_gmtime_adj(X509_getm_notAfter(made), until_s) &&
         X509_set_issuer_name(made, X509_get_subject_name(signer->certificate)) &&
         X509_sign(made, signer->key, EVP_sha256()));
    return self;
}

void credential_free(credential_t *self) {
    X509_free(self->certificate);
    EVP_PKEY_free(self->key);
}

/* ---- files ---- */

static int file_new(char path[LIMIT_PATH_BYTES]) {
    int fd = memfd_create("pem", MFD_CLOEXEC);
    must(fd >= 0);
    (void) snprintf(path, LIMIT_PATH_BYTES, "/proc/self/fd/%d", fd);
    return fd;
}

pem_files_t pem_files_new(settings_t *settings) {
    return (pem_files_t){file_new(settings->etcd_cert), file_new(settings->etcd_key),
                         file_new(settings->etcd_ca)};
}

void pem_files_close(const pem_files_t *self) {
    must(close(self->cert) == 0 && close(self->key) == 0 && close(self->ca) == 0);
}

static BIO *file_rewrite(int fd) {
    must(ftruncate(fd, 0) == 0 && lseek(fd, 0, SEEK_SET) == 0);
    return BIO_new_fd(fd, BIO_NOCLOSE);
}

void pem_chain_write(int fd, const credential_t *credential) {
    BIO *file = file_rewrite(fd);
    do {
        must(PEM_write_bio_X509(file, credential->certificate));
        credential = credential->issuer;
    } while (credential && credential->issuer);
    BIO_free(file);
}

void pem_key_write(int fd, const credential_t *credential, const char *passphrase) {
    BIO *file = file_rewrite(fd);
    must(PEM_write_bio_PrivateKey(file, credential->key, passphrase ? EVP_aes_128_cbc() : NULL,
                                  NULL, 0, NULL, (void *) passphrase));
    BIO_free(file);
}

/* ---- the client ---- */

SSL *tls_client_new(const credential_t *own) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *self = SSL_new(context);
    SSL_CTX_free(context);
    must(self);
    SSL_set_bio(self, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(self);
    if (!own)
        return self;
    must(SSL_use_cert_and_key(self, own->certificate, own->key, NULL, 1));
    for (own = own->issuer; own && own->issuer; own = own->issuer)
        must(SSL_add1_chain_cert(self, own->certificate));
    return self;
}

int tls_client_receive(SSL *self, slice_t bytes, buffer_t *plain) {
    uint8_t part[4096];
    size_t size;
    must(!bytes.size || BIO_write_ex(SSL_get_rbio(self), bytes.data, bytes.size, &size));
    while (SSL_read_ex(self, part, sizeof part, &size))
        buffer_append(plain, part, size);
    int reason = ERR_GET_REASON(ERR_peek_error());
    ERR_clear_error();
    return reason;
}

void tls_client_take(SSL *self, buffer_t *out) {
    size_t size = BIO_ctrl_pending(SSL_get_wbio(self));
    must(!size || BIO_read_ex(SSL_get_wbio(self), buffer_extend(out, size), size, &size));
}
