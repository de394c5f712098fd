/* keyed.c: see keyed.h. */
#include "store/home/keyed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/keys/local.h"
#include "store/home/home.h"

typedef struct path {
    char text[LIMIT_PATH_BYTES + 8];
} path_t;

static path_t mark_path(const char *home) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/" LOCAL_KEYED_FILE, home);
    return path;
}

bool home_keyed(const char *home) {
    return access(mark_path(home).text, F_OK) == 0;
}

int home_keyed_save(const char *home) {
    const fs_t *fs = fs_posix();
    int fd = open(mark_path(home).text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return DRAX_EIO;
    bool synced = fsync(fd) == 0;
    (void) close(fd);
    return synced && fs->sync_dir(fs->self, home) == 0 ? 0 : DRAX_EIO;
}

bool home_is_new(const char *home) {
    home_identity_t identity;
    int rc = home_identity_load(fs_posix(), home, &identity);
    return rc == DRAX_ENOTFOUND || (rc == 0 && !identity.cluster);
}

static bool is_unstarted(const char *home) {
    home_identity_t identity;
    return home_identity_load(fs_posix(), home, &identity) == 0 && identity.unstarted;
}

bool home_takes_key(const char *home) {
    return home_is_new(home) || is_unstarted(home);
}

/* Whether nothing depends on an earlier secret, so that a missing file may be created. */
static bool is_alone(const settings_t *settings) {
    const char *home = settings->home;
    return !settings->peer_count &&
           (settings->as_etcd ? home_takes_key(home) || !home_keyed(home) : home_is_new(home));
}

/* A node that has never joined a cluster may be started again without --key. */
static int keyless_open(const char *home, char *detail, size_t detail_size) {
    if (!home_keyed(home))
        return 0;
    if (home_is_new(home)) {
        (void) unlink(mark_path(home).text);
        return 0;
    }
    snprintf(detail, detail_size,
             "the cluster in %s has authentication enabled: start the node with --key FILE", home);
    return DRAX_ECONFIG;
}

static int file_make(const settings_t *settings, bool founds, char *detail, size_t detail_size) {
    if (access(settings->key, F_OK) == 0 || errno != ENOENT)
        return 0;
    if (founds)
        return keys_make(settings->key, detail, detail_size) == DRAX_EIO ? DRAX_ECONFIG : 0;
    snprintf(detail, detail_size,
             "%s: no such cluster secret file: copy it from another node, or create one for all "
             "nodes with drax-cli key new",
             settings->key);
    return DRAX_ECONFIG;
}

int home_keys_open(const settings_t *settings, keys_t *out, char *detail, size_t detail_size) {
    const char *home = settings->home;
    if (!settings->key[0])
        return keyless_open(home, detail, detail_size);
    int rc = file_make(settings, is_alone(settings), detail, detail_size);
    if (rc)
        return rc;
    detail[0] = '\0';
    rc = keys_load(out, settings->key, detail, detail_size);
    if (rc || !home_takes_key(home) || home_keyed_save(home) == 0)
        return rc;
    snprintf(detail, detail_size, "cannot use the data directory %s: %s", home, strerror(errno));
    return DRAX_EIO;
}

int home_keys_check(const settings_t *settings, bool *creates, char *detail, size_t detail_size) {
    bool fresh = home_is_new(settings->home);
    *creates = false;
    if (!settings->key[0])
        return fresh ? 0 : keyless_open(settings->home, detail, detail_size);
    int rc = file_make(settings, false, detail, detail_size);
    *creates = rc && is_alone(settings);
    if (rc)
        return *creates ? 0 : rc;
    keys_t keys;
    return keys_load(&keys, settings->key, detail, detail_size);
}
