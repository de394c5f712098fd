/* node_file.h: the file that carries one node's part of a bundle from `pack` to `install`.
 *
 *   {"drax-bundle": 1, "address": "HOST:PORT", "files": {NAME: BYTES, ...}}
 *
 * BYTES is as in text/json.h. NAME is one of the names below, or begins with "backup.".
 */
#ifndef DRAX_CLI_BUNDLE_NODE_FILE_H
#define DRAX_CLI_BUNDLE_NODE_FILE_H

#include <jansson.h>
#include <limits.h>
#include <stdbool.h>

#define FILE_SETTINGS "drax.conf"
#define FILE_SECRETS "drax.key"
#define FILE_CA "ca.crt"
#define FILE_CERTIFICATE "server.crt"
#define FILE_PRIVATE_KEY "server.key"

typedef struct path {
    char text[PATH_MAX + NAME_MAX + 2];
} path_t;

/* A path that is too long gives one that every system call refuses. */
path_t path_join(const char *directory, const char *name);

/* Who may read a file on a node. */
typedef enum {
    READERS_UNKNOWN, /* no node gets a file of this name */
    READERS_ALL,
    READERS_SERVICE,
    READERS_ROOT
} readers_t;

readers_t node_file_readers(const char *name);

/* The contents of a small regular file as BYTES, or NULL with errno set. */
json_t *node_file_bytes_read(const char *path);

/* These return an exit code. The caller releases `*out`, also after a failure. */

/* Collects the files of the node `host` from the bundle in `directory`. */
int node_file_pack(json_t **out, const char *directory, const char *host, const char *address,
                   const char *settings);
/* Reads and checks a node file. The name "-" means standard input. */
int node_file_load(json_t **out, const char *name);

#endif
