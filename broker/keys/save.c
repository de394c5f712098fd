/* save.c: writes cluster secret files and credentials files; see keys.h. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>

#include "broker/base/outfile.h"
#include "broker/error.h"
#include "broker/keys/keys.h"
#include "broker/text/text.h"

typedef void print_fn(FILE *out, const void *content);

/* ---- contents ---- */

static void pairs_print(FILE *out, const char *name, const pairs_t *pairs) {
    assert(pairs->count >= 1 && pairs->count <= KEYS_AT_ONCE); /* or the file would not load */
    for (size_t i = 0; i < pairs->count; i++)
        fprintf(out, "%s = \"%s %s\"\n", name, keys_z85(&pairs->items[i].public_key).text,
                keys_z85(&pairs->items[i].secret_key).text);
}

static void keys_print(FILE *out, const void *content) {
    const keys_t *keys = content;
    fputs("# The secrets of a Drax cluster. Anyone who can read this file has full access.\n", out);
    pairs_print(out, "node", &keys->node);
    pairs_print(out, "server", &keys->server);
}

static void credentials_print(FILE *out, const void *content) {
    const credentials_t *credentials = content;
    const connect_keys_t *keys = &credentials->keys;
    fputs("# Credentials for a Drax cluster. Anyone who can read this file can act as this user.\n",
          out);
    fprintf(out, "endpoints = \"%s\"\n", credentials->endpoints);
    fprintf(out, "public-key = \"%s\"\n", keys_z85(&keys->own.public_key).text);
    fprintf(out, "secret-key = \"%s\"\n", keys_z85(&keys->own.secret_key).text);
    for (size_t i = 0; i < keys->server_count; i++)
        fprintf(out, "server-key = \"%s\"\n", keys_z85(&keys->servers[i]).text);
    if (keys->plain)
        fputs("# Anybody may pose as the cluster: remove this line after `drax-cli key on`.\n"
              "plain = \"yes\"\n",
              out);
}

/* ---- files ---- */

static int save(const char *path, bool replace, print_fn *print, const void *content, char *detail,
                size_t detail_size) {
    if (text_is_secret(path)) {
        snprintf(detail, detail_size, TEXT_SECRET_ADVICE);
        return DRAX_EIO;
    }
    outfile_t out;
    if (outfile_open(&out, path, replace ? OUTFILE_SECRET : OUTFILE_NEW)) {
        print(out.file, content);
        if (outfile_commit(&out))
            return 0;
    }
    int error = errno;
    snprintf(detail, detail_size, "%s: cannot be written: %s", path, outfile_problem(error));
    return error == EEXIST ? DRAX_EEXIST : error_of_errno(error);
}

int keys_make(const char *path, char *detail, size_t detail_size) {
    keys_t keys = {.node.count = 1, .server.count = 1};
    if (pair_generate(&keys.node.items[0]) && pair_generate(&keys.server.items[0]))
        return save(path, false, keys_print, &keys, detail, detail_size);
    snprintf(detail, detail_size, "%s: this ZeroMQ was built without CURVE", path);
    return DRAX_EIO;
}

int keys_replace(const keys_t *self, const char *path, char *detail, size_t detail_size) {
    return save(path, true, keys_print, self, detail, detail_size);
}

int credentials_save(const credentials_t *self, const char *path, bool replace, char *detail,
                     size_t detail_size) {
    return save(path, replace, credentials_print, self, detail, detail_size);
}
