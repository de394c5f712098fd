/* keys.c: the functions of drax.h that create and change cluster secret files and credentials
 * files. */
#include "broker/keys/keys.h"

#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "cli/libdrax/client.h"
#include "cli/libdrax/endpoints/addresses.h"

static int file_error(int rc) {
    return rc == 0              ? 0
           : rc == DRAX_EEXIST  ? DRAX_ERR_IN_USE
           : rc == DRAX_ECONFIG ? DRAX_ERR_USAGE
                                : DRAX_ERR_STORAGE;
}

static int refuse(const char *file, const char *why, char *detail, size_t detail_size) {
    snprintf(detail, detail_size, "%s: %s", file, why);
    return DRAX_ERR_USAGE;
}

/* ---- cluster secret files ---- */

int drax_key_new(const char *file, char *detail, size_t detail_size) {
    return file_error(keys_make(file, detail, detail_size));
}

/* Applies one step of a rotation. Returns NULL, or the reason why it is not possible. */
static const char *step_take(pairs_t *pairs, drax_key_step_t step) {
    if (step == DRAX_KEY_ADD && pairs->count == KEYS_AT_ONCE)
        return "the file already has two key pairs of this kind; drop the second one first";
    if (step == DRAX_KEY_ADD)
        return pair_generate(&pairs->items[pairs->count++]) ? NULL : "cannot generate a key pair";
    if (pairs->count < KEYS_AT_ONCE)
        return "the file has only one key pair of this kind; add another one first";
    if (step == DRAX_KEY_SWAP)
        *pairs = (pairs_t){KEYS_AT_ONCE, {pairs->items[1], pairs->items[0]}};
    else
        pairs->count--;
    return NULL;
}

int drax_key_change(const char *file, drax_pair_t pair, drax_key_step_t step, char *detail,
                    size_t detail_size) {
    keys_t keys;
    int rc = keys_load(&keys, file, detail, detail_size);
    if (rc)
        return file_error(rc);
    const char *why = step_take(pair == DRAX_PAIR_NODE ? &keys.node : &keys.server, step);
    return why ? refuse(file, why, detail, detail_size)
               : file_error(keys_replace(&keys, file, detail, detail_size));
}

/* ---- credentials ---- */

static void server_keys_take(connect_keys_t *out, const drax_field_t *status) {
    const drax_field_t *servers = drax_field_find(status, "server_keys");
    size_t size;
    const char *text = drax_field_bytes(drax_field_find(status, "keys"), &size);
    out->plain = size == strlen("off") && memcmp(text, "off", size) == 0;
    for (size_t i = 0; i < KEYS_AT_ONCE; i++) {
        text = drax_field_bytes(drax_field_at(servers, i), &size);
        out->server_count += curve_hex_parse(&out->servers[out->server_count], text, size);
    }
}

/* Asks the cluster for all parts of the credentials except the user's own key pair. The members'
 * addresses come after the `endpoints` that there are already. */
static int cluster_ask(drax_t *self, const char *endpoints, credentials_t *out, char *detail,
                       size_t detail_size) {
    addresses_t addresses = {0};
    const call_spec_t any_status = {.method = "status", .kind = CALL_READ, .any_member = true};
    drax_result_t *status = NULL, *members = NULL;
    *out = (credentials_t){0};
    int error = drax_member_list(self, NULL, &members);
    if (error == 0)
        error = client_call(self, &any_status, &status);
    server_keys_take(&out->keys, drax_result_map(status));
    addresses_add_list(&addresses, endpoints);
    addresses_add_members(&addresses, drax_field_find(drax_result_map(members), "members"));
    addresses_join(&addresses, out->endpoints);
    bool as_etcd = drax_field_bool(drax_field_find(drax_result_map(status), "as_etcd"));
    drax_result_destroy(&status);
    drax_result_destroy(&members);
    if (error != 0)
        drax_error_detail(self, detail, detail_size);
    if (error != 0 || out->keys.server_count)
        return error;
    snprintf(detail, detail_size,
             "the node has no cluster secret file: create one with drax-cli key new FILE, and "
             "start all nodes with %s",
             as_etcd ? "DRAX_KEY=FILE" : "--key FILE");
    return DRAX_ERR_INVALID_ARGUMENT;
}

int drax_credentials_new(drax_t *self, const char *file, char public_key[DRAX_PUBLIC_KEY_BYTES],
                         char *detail, size_t detail_size) {
    credentials_t credentials;
    int error = cluster_ask(self, "", &credentials, detail, detail_size);
    if (error != 0)
        return error;
    if (!pair_generate(&credentials.keys.own))
        return refuse(file, "cannot generate a key pair", detail, detail_size);
    memcpy(public_key, curve_hex(&credentials.keys.own.public_key).text, DRAX_PUBLIC_KEY_BYTES);
    return file_error(credentials_save(&credentials, file, false, detail, detail_size));
}

static int user_file_load(credentials_t *out, const char *file, char *detail, size_t detail_size) {
    int error = file_error(credentials_load(out, file, detail, detail_size));
    if (error == 0 && out->of_node)
        return refuse(file, "this is the cluster secret file, not a user's credentials", detail,
                      detail_size);
    return error;
}

int drax_credentials_password(const char *file, char password[DRAX_PASSWORD_BYTES], char *detail,
                              size_t detail_size) {
    credentials_t credentials;
    int error = user_file_load(&credentials, file, detail, detail_size);
    if (error == 0)
        memcpy(password, curve_hex(&credentials.keys.own.secret_key).text, DRAX_PASSWORD_BYTES);
    return error;
}

int drax_credentials_refresh(drax_t *self, const char *file, char *detail, size_t detail_size) {
    credentials_t credentials, received;
    int error = user_file_load(&credentials, file, detail, detail_size);
    if (error == 0)
        error = cluster_ask(self, credentials.endpoints, &received, detail, detail_size);
    if (error != 0)
        return error;
    if (received.keys.plain) /* the response is unauthenticated, so it could be forged */
        return refuse(file,
                      "authentication is not enabled in the cluster yet; run drax-cli key on, with "
                      "--keep-logins if its etcd clients have no users",
                      detail, detail_size);
    received.keys.own = credentials.keys.own;
    return file_error(credentials_save(&received, file, true, detail, detail_size));
}
