/* certificate.c: see certificate.h. */
#include "cli/drax-cli/commands/access/certificate.h"

#include <arpa/inet.h>
#include <openssl/ec.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/drax-cli/text/format.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define HOST_BYTES 254 /* the longest DNS name, and its NUL */
#define SERIAL_BITS 127
/* A new certificate is accepted by a machine whose clock is this far behind. */
#define CLOCK_SKEW_S 3600

/* ---- names ---- */

/* Copies the next name of a list, or "" if it is too long. `*rest` is NULL after the last one. */
static void host_next(const char **rest, char out[HOST_BYTES]) {
    size_t size = strcspn(*rest, ",");
    snprintf(out, HOST_BYTES, "%.*s", size < HOST_BYTES ? (int) size : 0, *rest);
    *rest = (*rest)[size] ? *rest + size + 1 : NULL;
}

static bool host_is_address(const char *host) {
    struct in6_addr address;
    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

static bool name_valid(const char *name, const char *characters) {
    return strspn(name, ALPHANUMERIC) > 0 && name[strspn(name, characters)] == '\0';
}

static bool host_valid(const char *host) {
    const char *name = strncmp(host, "*.", 2) == 0 ? host + 2 : host;
    bool mistyped_address = name[strspn(name, "0123456789.")] == '\0';
    return host_is_address(host) ||
           (name_valid(name, ALPHANUMERIC ".-_") && !strstr(name, "..") && !mistyped_address);
}

bool certificate_names_valid(certificate_role_t role, const char *names) {
    if (role == CERTIFICATE_USER) /* a comma or a slash suggests a list or a path by mistake */
        return names[0] && names[0] != '@' && !strpbrk(names, ",/\t\n") &&
               strlen(names) <= CERTIFICATE_NAME_BYTES && format_plain(names, strlen(names));
    while (names) {
        char host[HOST_BYTES];
        host_next(&names, host);
        if (!host_valid(host))
            return false;
    }
    return true;
}

bool certificate_has_hosts(X509 *self, const char *names) {
    while (names) {
        char host[HOST_BYTES];
        host_next(&names, host);
        if ((host_is_address(host) ? X509_check_ip_asc(self, host, 0)
                                   : X509_check_host(self, host, 0, 0, NULL)) != 1)
            return false;
    }
    return true;
}

/* ---- building ---- */

EVP_PKEY *certificate_key_new(void) {
    return EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
}

/* `value` has the syntax of x509v3_config(5). */
static bool extension_add(X509 *self, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, self, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool added = extension && X509_add_ext(self, extension, -1);
    X509_EXTENSION_free(extension);
    return added;
}

static bool hosts_add(X509 *self, X509 *issuer, const char *names) {
    char *value = NULL;
    size_t size;
    FILE *out = open_memstream(&value, &size);
    if (!out)
        return false;
    while (names) {
        char host[HOST_BYTES];
        host_next(&names, host);
        fprintf(out, "%s:%s%s", host_is_address(host) ? "IP" : "DNS", host, names ? "," : "");
    }
    bool added = fclose(out) == 0 && extension_add(self, issuer, NID_subject_alt_name, value);
    free(value);
    return added;
}

/* An authority is named after its key, so that two of them can be told apart. */
static bool subject_set(X509 *self, const char *names) {
    char name[CERTIFICATE_NAME_BYTES + 1];
    unsigned char hash[EVP_MAX_MD_SIZE];
    if (names)
        snprintf(name, sizeof name, "%.*s", (int) strcspn(names, ","), names);
    else if (X509_pubkey_digest(self, EVP_sha256(), hash, NULL))
        snprintf(name, sizeof name, "Drax CA %02x%02x%02x%02x", hash[0], hash[1], hash[2], hash[3]);
    else
        return false;
    return X509_NAME_add_entry_by_NID(X509_get_subject_name(self), NID_commonName, MBSTRING_UTF8,
                                      (const unsigned char *) name, -1, -1, 0);
}

static bool role_set(X509 *self, X509 *issuer, certificate_role_t role) {
    if (role == CERTIFICATE_CA)
        return extension_add(self, issuer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               extension_add(self, issuer, NID_key_usage, "critical,keyCertSign,cRLSign");
    return extension_add(self, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extension_add(self, issuer, NID_key_usage, "critical,digitalSignature") &&
           extension_add(self, issuer, NID_ext_key_usage,
                         role == CERTIFICATE_SERVER ? "serverAuth" : "clientAuth") &&
           extension_add(self, issuer, NID_authority_key_identifier, "keyid,issuer");
}

X509 *certificate_new(certificate_role_t role, const char *names, EVP_PKEY *key, X509 *issuer) {
    X509 *self = X509_new();
    issuer = issuer ? issuer : self;
    if (self && X509_set_version(self, X509_VERSION_3) && X509_set_pubkey(self, key) &&
        subject_set(self, names) && X509_set_issuer_name(self, X509_get_subject_name(issuer)) &&
        extension_add(self, issuer, NID_subject_key_identifier, "hash") &&
        role_set(self, issuer, role) &&
        (role != CERTIFICATE_SERVER || hosts_add(self, issuer, names)))
        return self;
    X509_free(self);
    return NULL;
}

/* ---- signing ---- */

static bool serial_set(X509 *self) {
    BIGNUM *number = BN_new();
    bool set = number && BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
               BN_to_ASN1_INTEGER(number, X509_get_serialNumber(self));
    BN_free(number);
    return set;
}

static bool validity_set(X509 *self, const X509 *issuer, int days) {
    if (!X509_time_adj_ex(X509_getm_notBefore(self), 0, -CLOCK_SKEW_S, NULL) ||
        !X509_time_adj_ex(X509_getm_notAfter(self), days, 0, NULL))
        return false;
    const ASN1_TIME *latest = X509_get0_notAfter(issuer);
    return ASN1_TIME_compare(X509_get0_notAfter(self), latest) <= 0 ||
           X509_set1_notAfter(self, latest);
}

bool certificate_sign(X509 *self, const authority_t *authority, int days) {
    return serial_set(self) && validity_set(self, authority->certificate, days) &&
           X509_sign(self, authority->key, EVP_sha256()) > 0;
}
