/* certificates.c: see certificates.h. The files are read into a new context, which replaces the
 * current one only when it is complete.
 *
 * Changes are noticed by hashing the files' contents. That works on every file system and however a
 * file is replaced, and ignores a file that is written again with the same content. */
#include "actors/etcd/transport/tls/certificates.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "actors/etcd/transport/tls/tls.h"
#include "broker/address.h"
#include "broker/base/minmax.h"
#include "broker/x509/chain.h"

/* Clients wait while a file is parsed, and each handshake sends the chain and the CAs' names. */
#define FILE_MAX_BYTES (256 << 10)
#define FILE_TOO_LARGE "it is larger than 256 KiB"
#define SENTENCE_BYTES (LIMIT_PATH_BYTES + 256)
#define DATE_BYTES 32u
#define NAMES_BYTES 256u

struct certificates {
    const settings_t *settings;
    const log_t *log;
    stats_etcd_t *stats;
    SSL_CTX *context;
    uint64_t tried_hash, seen_hash; /* of the files at the last attempt and at the last check */
    uint64_t check_ms, retry_ms;
    char problem[SENTENCE_BYTES]; /* of the last attempt; empty if it succeeded */
};

/* One attempt to read all files. */
typedef struct attempt {
    SSL_CTX *context;
    uint64_t cert_expiry_s, ca_expiry_s;
    const char *flag, *path; /* of the file that is being read */
    char problem[SENTENCE_BYTES];
} attempt_t;

typedef STACK_OF(X509) chain_t;

static bool attempt_fail(attempt_t *self, const char *why) {
    (void) snprintf(self->problem, sizeof self->problem, "cannot use %s (%s): %s", self->path,
                    self->flag, why);
    return false;
}

static bool openssl_fail(attempt_t *self) {
    unsigned long error = ERR_peek_last_error();
    int code = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
    if (code == SSL_R_EE_KEY_TOO_SMALL || code == SSL_R_CA_KEY_TOO_SMALL ||
        code == SSL_R_CA_MD_TOO_WEAK)
        return attempt_fail(self,
                            "a key or a signature in it is too weak for this system's OpenSSL");
    const char *reason = ERR_reason_error_string(error);
    return attempt_fail(self, reason ? reason : "OpenSSL gives no reason");
}

/* ---- files ---- */

static const char *file_fault(int fd) {
    struct stat status;
    if (fd < 0 || fstat(fd, &status) != 0)
        return strerror(errno);
    if (!S_ISREG(status.st_mode))
        return "it is not a regular file";
    return status.st_size > FILE_MAX_BYTES ? FILE_TOO_LARGE : NULL;
}

static FILE *file_open(attempt_t *self, const char *flag, const char *path) {
    self->flag = flag;
    self->path = path;
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* a FIFO must not block */
    const char *fault = file_fault(fd);
    FILE *file = fd < 0 || fault ? NULL : fdopen(fd, "r");
    if (file)
        return file;
    attempt_fail(self, fault ? fault : strerror(errno));
    if (fd >= 0)
        (void) close(fd);
    return NULL;
}

/* A file that cannot be read counts as empty. */
static uint64_t file_hash(const char *path, uint64_t hash) {
    uint8_t part[4096];
    int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    bool readable = !file_fault(fd);
    for (ssize_t total = 0; readable && total <= FILE_MAX_BYTES;) {
        ssize_t size = read(fd, part, sizeof part);
        if (size <= 0)
            break;
        hash = XXH3_64bits_withSeed(part, (size_t) size, hash);
        total += size;
    }
    if (fd >= 0)
        (void) close(fd);
    return hash;
}

static uint64_t files_hash(const settings_t *settings) {
    uint64_t hash = file_hash(settings->etcd_key, file_hash(settings->etcd_cert, 0));
    return settings->etcd_ca[0] ? file_hash(settings->etcd_ca, hash) : hash;
}

/* Without this, OpenSSL would ask at the terminal. */
static int passphrase_refuse(char *out, int size, int writing, void *hint) {
    (void) out;
    (void) size;
    (void) writing;
    (void) hint;
    return -1;
}

static EVP_PKEY *key_read(attempt_t *self, const char *path) {
    FILE *file = file_open(self, "--etcd-key", path);
    if (!file)
        return NULL;
    EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, passphrase_refuse, NULL);
    (void) fclose(file);
    if (!key)
        attempt_fail(self, "it has no private key in PEM format, or the key needs a passphrase");
    return key;
}

static bool chain_parse(attempt_t *self, FILE *file, chain_t *chain) {
    ERR_clear_error();
    for (X509 *next; (next = PEM_read_X509(file, NULL, passphrase_refuse, NULL));) {
        if (!sk_X509_push(chain, next)) {
            X509_free(next);
            return attempt_fail(self, strerror(ENOMEM));
        }
    }
    if (!chain_file_ended())
        return attempt_fail(self, "a certificate in it is damaged or incomplete");
    return sk_X509_num(chain) > 0 || attempt_fail(self, "it has no certificate in PEM format");
}

/* Returns at least one certificate, and the earliest expiry among them, or NULL. */
static chain_t *chain_read(attempt_t *self, const char *flag, const char *path,
                           uint64_t *expiry_s) {
    FILE *file = file_open(self, flag, path);
    if (!file)
        return NULL;
    chain_t *chain = sk_X509_new_null();
    bool parsed = chain ? chain_parse(self, file, chain) : attempt_fail(self, strerror(ENOMEM));
    (void) fclose(file);
    if (!parsed) {
        sk_X509_pop_free(chain, X509_free);
        return NULL;
    }
    *expiry_s = UINT64_MAX;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        uint64_t its_s = tls_expiry_s(sk_X509_value(chain, i));
        *expiry_s = MIN_OF(its_s, *expiry_s);
    }
    return chain;
}

/* ---- the context ---- */

/* Removes the node's own certificate from the front of `chain`. */
static bool chain_use(attempt_t *self, chain_t *chain, EVP_PKEY *key) {
    X509 *own = sk_X509_shift(chain);
    bool used =
        X509_check_private_key(own, key)
            ? SSL_CTX_use_cert_and_key(self->context, own, key, chain, 1) == 1 || openssl_fail(self)
            : attempt_fail(self, "its first certificate does not match --etcd-key");
    X509_free(own);
    return used;
}

static bool own_load(attempt_t *self, const settings_t *settings) {
    EVP_PKEY *key = key_read(self, settings->etcd_key);
    chain_t *chain =
        key ? chain_read(self, "--etcd-cert", settings->etcd_cert, &self->cert_expiry_s) : NULL;
    bool loaded = chain && chain_use(self, chain, key);
    sk_X509_pop_free(chain, X509_free);
    EVP_PKEY_free(key);
    return loaded;
}

static bool authorities_load(attempt_t *self, const char *path) {
    chain_t *chain = chain_read(self, "--etcd-ca", path, &self->ca_expiry_s);
    bool loaded = chain != NULL;
    for (int i = 0; loaded && i < sk_X509_num(chain); i++) {
        X509 *authority = sk_X509_value(chain, i);
        loaded = (X509_STORE_add_cert(SSL_CTX_get_cert_store(self->context), authority) &&
                  SSL_CTX_add_client_CA(self->context, authority)) ||
                 openssl_fail(self);
    }
    sk_X509_pop_free(chain, X509_free);
    return loaded;
}

static bool attempt_load(attempt_t *self, const settings_t *settings) {
    *self = (attempt_t){.context = tls_context_new(settings->etcd_ciphers),
                        .flag = "--etcd-cert",
                        .path = settings->etcd_cert};
    if (!self->context)
        return openssl_fail(self);
    return (!settings->etcd_ca[0] || authorities_load(self, settings->etcd_ca)) &&
           own_load(self, settings);
}

/* Why every client that checks the context's certificate will reject it, or NULL. */
static const char *certificate_fault(SSL_CTX *context, uint64_t now_s) {
    X509 *own = SSL_CTX_get0_certificate(context);
    time_t now = (time_t) now_s;
    if (tls_expiry_s(own) < now_s)
        return "the certificate has expired";
    if (X509_cmp_time(X509_get0_notBefore(own), &now) > 0)
        return "the certificate is not valid yet";
    if (X509_check_purpose(own, X509_PURPOSE_SSL_SERVER, 0) != 1)
        return "the certificate was not issued for a TLS server";
    return NULL;
}

/* Writes as many of the certificate's host names and IP addresses as fit. */
static void names_list(const X509 *own, char out[NAMES_BYTES]) {
    GENERAL_NAMES *names = X509_get_ext_d2i(own, NID_subject_alt_name, NULL, NULL);
    out[0] = '\0';
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        char text[NAMES_BYTES] = "";
        int type;
        const void *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type != GEN_DNS && type != GEN_IPADD)
            continue;
        const unsigned char *bytes = ASN1_STRING_get0_data(value);
        size_t size = (size_t) ASN1_STRING_length(value), used = strlen(out);
        if (type == GEN_DNS)
            log_escape(text, sizeof text, bytes, size);
        else if (size == sizeof(struct in_addr) || size == sizeof(struct in6_addr))
            (void) inet_ntop(size == sizeof(struct in_addr) ? AF_INET : AF_INET6, bytes, text,
                             sizeof text);
        int length = snprintf(out + used, NAMES_BYTES - used, "%s%s", used ? ", " : "", text);
        if (used + (size_t) length >= NAMES_BYTES) {
            memcpy(out + NAMES_BYTES - sizeof "...", "...", sizeof "...");
            break;
        }
    }
    GENERAL_NAMES_free(names);
}

/* Warns if the certificate is not valid for the host that the node advertises. That is no reason to
 * refuse it, because all clients may use another name. As in Go, the common name does not count. */
static void host_check(const certificates_t *self) {
    char host[LIMIT_ADDR_BYTES], names[NAMES_BYTES];
    const char *address = self->settings->etcd_advertise;
    bool bracket = address[0] == '[';
    (void) snprintf(host, sizeof host, "%s", address + bracket);
    host[strcspn(host, bracket ? "]" : ":")] = '\0';
    X509 *own = SSL_CTX_get0_certificate(self->context);
    if (!host[0] || address_is_path(address) || X509_check_ip_asc(own, host, 0) == 1 ||
        X509_check_host(own, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1)
        return;
    names_list(own, names);
    log_warning(self->log,
                "clients that connect to %s will reject %s (--etcd-cert): %s%s. Use a certificate "
                "for %s, or set --etcd-advertise to the address that clients use",
                host, self->settings->etcd_cert,
                names[0] ? "it is valid only for " : "it has no subject alternative name", names,
                host);
}

/* Replaces the context, or returns false and leaves the reason in `attempt`. */
static bool certificates_load(certificates_t *self, attempt_t *attempt, uint64_t now_s) {
    self->tried_hash = files_hash(self->settings); /* first, so that no later change is missed */
    bool loaded = attempt_load(attempt, self->settings);
    const char *fault = loaded ? certificate_fault(attempt->context, now_s) : NULL;
    if (fault && self->context && !certificate_fault(self->context, now_s))
        loaded = attempt_fail(attempt, fault);
    ERR_clear_error();
    SSL_CTX_free(loaded ? self->context : attempt->context);
    metric_set(&self->stats->reload_failed, !loaded);
    if (!loaded)
        return false;
    self->context = attempt->context;
    metric_set(&self->stats->cert_expiry_s, attempt->cert_expiry_s);
    metric_set(&self->stats->ca_expiry_s, attempt->ca_expiry_s);
    if (fault)
        log_warning(self->log, "clients will reject %s (--etcd-cert): %s",
                    self->settings->etcd_cert, fault);
    else
        host_check(self);
    ERR_clear_error();
    return true;
}

certificates_t *certificates_new(const settings_t *settings, const log_t *log, stats_etcd_t *stats,
                                 uint64_t now_s) {
    assert(settings->etcd_cert[0] && settings->etcd_key[0]);
    certificates_t *self = malloc(sizeof *self);
    if (!self) {
        log_error(log, "cannot start: %s", strerror(errno));
        return NULL;
    }
    *self = (certificates_t){.settings = settings, .log = log, .stats = stats};
    attempt_t attempt;
    if (!certificates_load(self, &attempt, now_s)) {
        log_error(log, "%s", attempt.problem);
        certificates_destroy(&self);
    }
    return self;
}

void certificates_destroy(certificates_t **self) {
    if (*self)
        SSL_CTX_free((*self)->context);
    free(*self);
    *self = NULL;
}

/* A failure is not logged if it is the same as that of the last attempt. */
static void reload_try(certificates_t *self, uint64_t now_s) {
    attempt_t attempt;
    if (!certificates_load(self, &attempt, now_s)) {
        if (strcmp(self->problem, attempt.problem) != 0)
            log_error(self->log,
                      "cannot reload the TLS certificates, so the current ones stay in use: %s",
                      attempt.problem);
        memcpy(self->problem, attempt.problem, sizeof self->problem);
        return;
    }
    self->problem[0] = '\0';
    struct tm parts;
    char date[DATE_BYTES] = "";
    if (gmtime_r(&(time_t){(time_t) attempt.cert_expiry_s}, &parts))
        (void) strftime(date, sizeof date, "%FT%TZ", &parts);
    log_info(self->log, "TLS certificates reloaded expires=%s", date);
}

void certificates_reload(certificates_t *self, uint64_t now_s) {
    self->problem[0] = '\0';
    reload_try(self, now_s);
}

void certificates_check(certificates_t *self, uint64_t now_ms, uint64_t now_s) {
    if (now_ms < self->check_ms)
        return;
    self->check_ms = now_ms + CERTIFICATES_CHECK_MS;
    uint64_t hash = files_hash(self->settings);
    bool settled = hash == self->seen_hash;
    self->seen_hash = hash;
    /* The same files can become usable, for example when a certificate's validity begins. */
    bool retry = self->problem[0] && now_ms >= self->retry_ms;
    if (!settled || (hash == self->tried_hash && !retry))
        return;
    self->retry_ms = now_ms + CERTIFICATES_RETRY_MS;
    reload_try(self, now_s);
}

SSL_CTX *certificates_context(const certificates_t *self) {
    return self->context;
}
