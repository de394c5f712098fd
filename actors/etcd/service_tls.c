/* service_tls.c: see service_tls.h. */
#include "actors/etcd/service_tls.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "broker/base/outfile.h"
#include "broker/error.h"
#include "broker/keys/keys.h"
#include "store/home/owner.h"

/* The content of the file. The paths are padded with zeros. */
typedef struct record {
    setting_file_t cert, key, ca;
    uint8_t client_cert_auth;
} record_t;
_Static_assert(sizeof(record_t) == 3 * 4096 + 1, "later releases read the file too");

static void path_copy(setting_file_t to, const setting_file_t from) {
    (void) snprintf(to, sizeof(setting_file_t), "%.*s", (int) sizeof(setting_file_t) - 1, from);
}

static record_t record_of(const settings_t *settings) {
    record_t record = {.client_cert_auth = settings->etcd_client_cert_auth};
    path_copy(record.cert, settings->etcd_cert);
    path_copy(record.key, settings->etcd_key);
    path_copy(record.ca, settings->etcd_ca);
    return record;
}

/* Returns 0, DRAX_ENOTFOUND or DRAX_EIO. */
static int record_load(record_t *out, const char *path) {
    FILE *file = fopen(path, "re");
    if (!file)
        return errno == ENOENT ? DRAX_ENOTFOUND : DRAX_EIO;
    bool valid = fread(out, sizeof *out, 1, file) == 1 && out->cert[0] == '/' && out->key[0] == '/';
    (void) fclose(file);
    return valid ? 0 : DRAX_EIO;
}

bool service_tls_save(const settings_t *settings) {
    char path[LIMIT_PATH_BYTES + sizeof SERVICE_TLS_FILE];
    (void) snprintf(path, sizeof path, "%s/" SERVICE_TLS_FILE, settings->home);
    record_t wanted = record_of(settings), saved;
    int rc = record_load(&saved, path);
    if (!settings->etcd_cert[0]) {
        if (rc == 0)
            (void) unlink(path); /* if that fails, the port merely keeps TLS */
        return true;
    }
    if (rc == DRAX_EIO)
        return false; /* it may not be Drax's */
    if (rc == 0 && memcmp(&saved, &wanted, sizeof saved) == 0)
        return true;
    outfile_t out;
    if (!outfile_open(&out, path, OUTFILE_PUBLIC))
        return false;
    owner_give(settings->home, out.temporary);
    (void) fwrite(&wanted, sizeof wanted, 1, out.file); /* the commit reports a failure */
    return outfile_commit(&out);
}

service_tls_t service_tls_take(settings_t *used, const settings_t *own, const log_t *log) {
    record_t before = record_of(used), saved;
    int rc = record_load(&saved, SERVICE_TLS_FILE); /* the gateway runs in its data directory */
    if (rc)
        return rc == DRAX_ENOTFOUND ? SERVICE_TLS_SAME : SERVICE_TLS_UNREADABLE;
    if (!own->etcd_cert[0]) {
        path_copy(used->etcd_cert, saved.cert);
        path_copy(used->etcd_key, saved.key);
    }
    if (!own->etcd_ca[0])
        path_copy(used->etcd_ca, saved.ca);
    used->etcd_client_cert_auth = own->etcd_client_cert_auth || saved.client_cert_auth;
    const record_t after = record_of(used);
    if (memcmp(&before, &after, sizeof after) == 0)
        return SERVICE_TLS_SAME;
    keys_core_files_disable();
    log_warning(log, "using the TLS settings of the service for drax-etcd, from " SERVICE_TLS_FILE
                     ": give them to the gateway too");
    return SERVICE_TLS_CHANGED;
}
