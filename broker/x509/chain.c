/* chain.c: see chain.h.
 *
 * Candidate chains are put together by names alone. OpenSSL checks their signatures from the
 * trusted CA down, so no key of the peer's choice is used before a CA has vouched for it.
 */
#include "broker/x509/chain.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

typedef STACK_OF(X509) certificates_t;

typedef struct search {
    X509_STORE_CTX *peer;
    X509_STORE *empty;
    certificates_t *chain; /* the candidate, from the peer's certificate upwards; it borrows them */
    unsigned tries;
    int passed; /* how many certificates of the candidate OpenSSL has found valid */
    int error;  /* why a candidate was refused; X509_V_OK if there was none */
} search_t;

/* ---- checking one candidate ---- */

/* OpenSSL has no function that checks a given chain. So it gets no issuers at all, and when it
 * reports that, the issuers are added to its chain. It then goes on with its checks. */
static int issuers_supply(int valid, X509_STORE_CTX *check) {
    search_t *self = X509_STORE_CTX_get_app_data(check);
    certificates_t *built = X509_STORE_CTX_get0_chain(check);
    int error = X509_STORE_CTX_get_error(check);
    if (valid) {
        self->passed++;
        return 1;
    }
    if (error == X509_V_ERR_INVALID_PURPOSE) /* the session's own callback may excuse this */
        return X509_STORE_CTX_get_verify_cb(self->peer)(valid, check);
    if (sk_X509_num(built) != 1 || (error != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT &&
                                    error != X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY))
        return 0;
    for (int i = 1; i < sk_X509_num(self->chain); i++)
        if (!X509_add_cert(built, sk_X509_value(self->chain, i), X509_ADD_FLAG_UP_REF))
            return 0;
    X509_STORE_CTX_set_error(check, X509_V_OK);
    return 1;
}

static int candidate_check(search_t *self, X509_STORE_CTX *check) {
    if (!check || !X509_STORE_CTX_init(check, self->empty, sk_X509_value(self->chain, 0), NULL) ||
        !X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check),
                                X509_STORE_CTX_get0_param(self->peer)) ||
        !X509_STORE_CTX_set_app_data(check, self))
        return X509_V_ERR_OUT_OF_MEM;
    X509_STORE_CTX_set_verify_cb(check, issuers_supply);
    self->passed = 0;
    /* The count proves that OpenSSL has checked the certificates that were added. */
    if (X509_verify_cert(check) > 0 && self->passed == sk_X509_num(self->chain))
        return X509_V_OK;
    int error = X509_STORE_CTX_get_error(check);
    return error == X509_V_OK ? X509_V_ERR_UNSPECIFIED : error;
}

static bool candidate_is_valid(search_t *self) {
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    int error = candidate_check(self, check);
    X509_STORE_CTX_free(check);
    /* A wrong signature may only mean that another CA of that name is the issuer. */
    if (self->error == X509_V_OK || error != X509_V_ERR_CERT_SIGNATURE_FAILURE)
        self->error = error;
    return error == X509_V_OK;
}

/* ---- finding the candidates ---- */

static bool issuer_fits(const search_t *self, const X509_NAME *name, const X509 *issuer) {
    for (int i = 0; i < sk_X509_num(self->chain); i++)
        if (X509_cmp(sk_X509_value(self->chain, i), issuer) == 0)
            return false;
    return X509_NAME_cmp(name, X509_get_subject_name(issuer)) == 0;
}

/* Appends each of `issuers` that has this name in turn, until `then` returns true. */
static bool issuers_try(search_t *self, const X509_NAME *name, const certificates_t *issuers,
                        bool (*then)(search_t *self)) {
    for (int i = 0; i < sk_X509_num(issuers) && self->tries < CHAIN_MAX_TRIES; i++) {
        X509 *issuer = sk_X509_value(issuers, i);
        if (!issuer_fits(self, name, issuer) || !sk_X509_push(self->chain, issuer))
            continue;
        self->tries++;
        bool found = then(self);
        (void) sk_X509_pop(self->chain);
        if (found)
            return true;
    }
    return false;
}

/* Whether the candidate can be continued to a trusted CA, so that it is valid. */
static bool candidate_complete(search_t *self) {
    const X509 *last = sk_X509_value(self->chain, sk_X509_num(self->chain) - 1);
    const X509_NAME *name = X509_get_issuer_name(last);
    certificates_t *trusted = X509_STORE_CTX_get1_certs(self->peer, name);
    bool found = issuers_try(self, name, trusted, candidate_is_valid);
    sk_X509_pop_free(trusted, X509_free);
    return found ||
           issuers_try(self, name, X509_STORE_CTX_get0_untrusted(self->peer), candidate_complete);
}

static bool other_chain_find(X509_STORE_CTX *peer) {
    search_t search = {.peer = peer, .empty = X509_STORE_new(), .chain = sk_X509_new_null()};
    bool found = search.empty && search.chain &&
                 sk_X509_push(search.chain, X509_STORE_CTX_get0_cert(peer)) &&
                 candidate_complete(&search);
    if (found || search.error != X509_V_OK)
        X509_STORE_CTX_set_error(peer, search.error);
    sk_X509_free(search.chain);
    X509_STORE_free(search.empty);
    return found;
}

int chain_verify(X509_STORE_CTX *context, void *unused) {
    (void) unused;
    /* The errors of a chain that was not chosen would make the handshake fail later. */
    (void) ERR_set_mark();
    bool valid = X509_verify_cert(context) > 0 || other_chain_find(context);
    (void) ERR_pop_to_mark();
    return valid;
}

bool chain_file_ended(void) {
    unsigned long error = ERR_peek_last_error();
    return ERR_GET_LIB(error) == ERR_LIB_PEM && ERR_GET_REASON(error) == PEM_R_NO_START_LINE;
}
