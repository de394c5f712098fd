/* prepare.c: see prepare.h. */
#include "store/home/prepare.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/location.h"
#include "store/home/claim.h"
#include "store/home/keyed.h"
#include "store/home/mounts.h"
#include "store/home/owner.h"

#define SECRET_MODE (S_IRUSR | S_IWUSR)

static secret_file_t secret_examine(const char *path) {
    struct stat status;
    if (!path[0])
        return SECRET_FILE_NOT_GIVEN;
    if (lstat(path, &status) != 0)
        return errno == ENOENT ? SECRET_FILE_MISSING : SECRET_FILE_PRESENT;
    /* A link of either kind may lead to a file of the user's. */
    bool plain = S_ISREG(status.st_mode) && status.st_nlink == 1;
    return plain && (status.st_mode & ALLPERMS) != SECRET_MODE ? SECRET_FILE_OTHER_MODE
                                                               : SECRET_FILE_PRESENT;
}

/* A name that does not resolve may be that of an interface. */
static bool is_beyond_loopback(const char *address) {
    location_t location;
    if (address_is_path(address) || location_loopback(address))
        return false;
    return address_numeric(address) ||
           !locations_find(&location, &address, 1, LOCATION_LOOKUP_MS) ||
           location.kind != LOCATION_OWN_NAME;
}

/* Finds the first address on which other machines could reach the data. */
static bool exposed_find(const settings_t *settings, char out[LIMIT_ADDR_BYTES]) {
    const char *lists[] = {settings->addr, settings->raft_addr, settings->etcd};
    for (size_t i = 0; !settings->no_tcp && i < sizeof lists / sizeof *lists; i++)
        while (address_next(&lists[i], out))
            if (is_beyond_loopback(out))
                return true;
    return false;
}

start_facts_t start_facts(const settings_t *settings) {
    char address[LIMIT_ADDR_BYTES];
    const bool matters = !settings->key[0] && !settings->open && !settings->as_etcd;
    start_facts_t facts = {.has_peers = settings->peer_count > 0,
                           .as_etcd = settings->as_etcd,
                           .own_secret = settings->etcd_own_secret,
                           .open = settings->open,
                           .etcd_ca = settings->etcd_ca[0],
                           .exposed = matters && exposed_find(settings, address)};
    const layout_t layout = settings_layout(settings);
    /* In this order, because other actors may create the secret file and then the cluster. */
    facts.home = home_survey(&layout);
    facts.secret = secret_examine(settings->key);
    return facts;
}

/* ---- checks ---- */

/* Sets errno if not. The folder may be one that home_make will create on its way to run/. */
static bool secret_creatable(const settings_t *settings) {
    char path[HOME_FOLDER_BYTES], folder[HOME_FOLDER_BYTES], run[HOME_FOLDER_BYTES];
    snprintf(path, sizeof path, "%s", settings->key);
    home_folder_resolve(dirname(path), folder);
    snprintf(path, sizeof path, "%s/run", settings->home);
    home_folder_resolve(path, run);
    if (faccessat(AT_FDCWD, folder, W_OK | X_OK, AT_EACCESS) == 0)
        return true;
    return errno == ENOENT && strncmp(run, folder, strlen(folder)) == 0;
}

int home_secret_check(const settings_t *settings, secret_step_t step, char *detail,
                      size_t detail_size) {
    switch (step) {
    case SECRET_UNUSED:
        return 0;
    case SECRET_LOAD:
        return keys_load(&(keys_t){0}, settings->key, detail, detail_size);
    case SECRET_RESET_MODE:
        return keys_read(&(keys_t){0}, settings->key, true, detail, detail_size);
    case SECRET_CREATE:
        if (secret_creatable(settings))
            return 0;
        snprintf(detail, detail_size, "cannot create %s: %s", settings->key, strerror(errno));
        break;
    case SECRET_REFUSE_NOT_GIVEN:
        snprintf(detail, detail_size,
                 "the cluster in %s has authentication enabled: start the node with --key FILE",
                 settings->home);
        break;
    case SECRET_REFUSE_MISSING:
        snprintf(detail, detail_size,
                 "%s: no such cluster secret file: copy it from another node, or create one for "
                 "all nodes with drax-cli key new",
                 settings->key);
        break;
    }
    return DRAX_ECONFIG;
}

#define ACCESS_ADVICE                                                                              \
    "Create a cluster secret file with drax-cli key new FILE, and give all nodes --key FILE; "     \
    "clients then need credentials. Or set --open on, if everybody who can connect may have full " \
    "access, or to keep an existing cluster as it is"

int home_access_check(const settings_t *settings, access_step_t step, char *detail,
                      size_t detail_size) {
    char address[LIMIT_ADDR_BYTES] = "";
    switch (step) {
    case ACCESS_ANYBODY:
    case ACCESS_SECURED:
    case ACCESS_SECURING:
        return 0;
    case ACCESS_REFUSE_EXPOSED:
        (void) exposed_find(settings, address);
        snprintf(detail, detail_size,
                 "without --key, %s would serve all keys to other machines. " ACCESS_ADVICE,
                 address);
        break;
    case ACCESS_REFUSE_CA:
        snprintf(detail, detail_size,
                 "--etcd-ca demands certificates on the etcd port, but without --key, %s would "
                 "serve all keys without any. " ACCESS_ADVICE,
                 settings->addr);
        break;
    }
    return DRAX_ECONFIG;
}

static int facts_check(const settings_t *settings, const start_facts_t *facts, char *detail,
                       size_t detail_size) {
    int rc = home_survey_check(&facts->home, detail, detail_size);
    const start_plan_t plan = start_plan(facts);
    if (rc == 0)
        rc = home_mount_check(settings, &facts->home, detail, detail_size);
    if (rc == 0)
        rc = home_secret_check(settings, plan.secret, detail, detail_size);
    return rc ? rc : home_access_check(settings, plan.access, detail, detail_size);
}

int home_prepare_check(const settings_t *settings, char *detail, size_t detail_size) {
    const start_facts_t facts = start_facts(settings);
    return facts_check(settings, &facts, detail, detail_size);
}

/* ---- changes ---- */

void home_secret_mode_reset(const char *path, const log_t *log) {
    struct stat status;
    if (lstat(path, &status) != 0)
        return;
    if (fchmodat(AT_FDCWD, path, SECRET_MODE, AT_SYMLINK_NOFOLLOW) == 0)
        log_warning(log, "reset the mode of the cluster secret file %s from %04o to %04o", path,
                    status.st_mode & ALLPERMS, SECRET_MODE);
    else
        log_warning(log,
                    "cannot reset the mode of the cluster secret file %s from %04o to %04o: %s. "
                    "This member opens no peer ports, so it starts anyway. But anyone who can read "
                    "the file can forge a login: make this user its owner, and run chmod 600 on it",
                    path, status.st_mode & ALLPERMS, SECRET_MODE, strerror(errno));
}

static int secret_create(const settings_t *settings, const log_t *log, char *detail,
                         size_t detail_size) {
    const char *path = settings->key;
    int rc = keys_make(path, detail, detail_size);
    if (rc == DRAX_EIO || rc == DRAX_EACCES)
        return DRAX_ECONFIG;
    if (rc && rc != DRAX_EEXIST) /* a shortage is no wrong setting, and a later start may succeed */
        return rc;
    if (rc == 0) {
        owner_give_new(settings->home, path);
        log_info(log, "created the cluster secret file %s, because it did not exist", path);
    }
    detail[0] = '\0'; /* another actor may have been first */
    return 0;
}

static int keyed_apply(const char *home, keyed_step_t step, char *detail, size_t detail_size) {
    if (step == KEYED_CLEAR)
        home_keyed_remove(home);
    int rc = step == KEYED_SET ? home_keyed_save(home) : 0;
    if (rc)
        snprintf(detail, detail_size, "cannot write %s/keyed: %s", home, error_text(rc));
    return rc;
}

int home_prepare(const settings_t *settings, const start_facts_t *facts, const log_t *log,
                 keys_t *out, char *detail, size_t detail_size) {
    const start_plan_t plan = start_plan(facts);
    int rc = facts_check(settings, facts, detail, detail_size);
    if (rc)
        return rc;
    if (plan.secret == SECRET_CREATE)
        rc = secret_create(settings, log, detail, detail_size);
    if (rc == 0 && plan.secret != SECRET_UNUSED)
        rc = keys_read(out, settings->key, plan.secret == SECRET_RESET_MODE, detail, detail_size);
    return rc ? rc : keyed_apply(settings->home, plan.keyed, detail, detail_size);
}
