/* restore.c: a home made from a snapshot that was saved to a file.
 *
 * Owns: the home, from the lock to the file identity, which is written last: a home without it is
 * nothing yet. What the file says is checked as what a peer sends is (state/staging.c).
 */
#include "store/home/restore.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "broker/base/clock.h"
#include "broker/error.h"
#include "store/home/claim.h"
#include "store/home/contents.h"
#include "store/home/home.h"
#include "store/home/keyed.h"
#include "store/home/mounts.h"
#include "store/home/saved.h"
#include "store/home/survey.h"
#include "store/journal/journal.h"
#include "store/record/record.h"
#include "store/state/state.h"

/* What there was of the home before, which is all that a failure leaves. */
typedef enum { FOUND_NOTHING, FOUND_DIRECTORY, FOUND_LOCK } found_t;

typedef struct restore {
    const settings_t *settings;
    const fs_t *fs;
    saved_t file;
    int lock;
    bool begun; /* there is something to be removed again */
    uint64_t index, term, revision;
    uint64_t cluster, node;
    revision_jump_t jump;
    bool keyed;
    char *detail;
    size_t detail_size;
} restore_t;

static int fail(restore_t *self, int rc, const char *path, const char *what) {
    if (!self->detail[0])
        snprintf(self->detail, self->detail_size, "%.4000s: %.400s", path, what);
    return rc;
}

/* ---- the home ---- */

static int empty_check(restore_t *self) {
    const layout_t layout = settings_layout(self->settings);
    const home_survey_t survey = home_survey(&layout);
    const restore_rule_t rule = home_rule(survey.kind)->restore;
    if (rule == RESTORE_FILL)
        return home_mount_check(self->settings, &survey, self->detail, self->detail_size);
    if (survey.read_error)
        return home_survey_read_error(&survey, self->detail, self->detail_size);
    if (rule == RESTORE_OCCUPIED)
        return fail(self, DRAX_EEXIST, layout.home,
                    "there is a node's data already; draxd set-aside moves it out of the way");
    int rc = home_survey_check(&survey, self->detail, self->detail_size);
    return survey.kind == HOME_FOREIGN ? DRAX_EEXIST : rc;
}

static int home_claim(restore_t *self) {
    const char *home = self->settings->home;
    if (strlen(home) > LIMIT_HOME_BYTES)
        return fail(self, DRAX_EINVAL, "home", "the path is too long");
    int rc = home_idle_wait(home, self->detail, self->detail_size);
    if (rc == 0)
        rc = empty_check(self);
    if (rc == 0)
        rc = home_make(home, self->detail, self->detail_size);
    if (rc == 0)
        rc = home_lock(&self->lock, home, "lock", self->detail, self->detail_size);
    return rc ? rc : empty_check(self);
}

static config_t config_single(const restore_t *self) {
    config_t config = {.index = self->index, .level = LEVEL_LAST, .keyed = self->keyed, .count = 1};
    member_t *member = &config.members[0];
    member->id = self->node;
    member->role = MEMBER_VOTER;
    memcpy(member->addr, self->settings->advertise, sizeof member->addr);
    memcpy(member->raft_addr, self->settings->raft_advertise, sizeof member->raft_addr);
    return config;
}

static int state_make(restore_t *self, const char *path) {
    kv_t *kv = NULL;
    state_staging_t *staging = NULL;
    int rc = kv_leveldb_open(&kv, path, true);
    if (rc == 0)
        rc = state_staging_open(&staging, &kv);
    if (rc)
        return fail(self, rc, path, error_text(rc));
    rc = saved_stage(&self->file, staging);
    if (rc) {
        state_staging_abort(&staging, &kv);
        kv_close(&kv);
        return rc;
    }
    self->cluster |= CLUSTER_LINEAGE(state_staging_cluster(staging) & LIMIT_INTEGER) << 32;
    self->index = state_staging_index(staging);
    self->term = state_staging_term(staging);
    const uint64_t saved = state_staging_revision(staging), skip = self->jump.skip;
    const uint64_t wall_us = clock_wall_us();
    self->revision = self->jump.by_clock ? state_revision_by_clock(saved, skip, wall_us, self->node)
                                         : saved + skip;
    self->keyed = state_staging_keyed(staging) || home_keyed(self->settings->home);
    config_t config = config_single(self);
    config.etcd_open = self->keyed && !state_staging_etcd_logins(staging);
    state_staging_refound(staging, &config, self->revision, skip, wall_us);
    rc = skip <= LIMIT_INTEGER && self->revision <= LIMIT_INTEGER
             ? state_staging_finish(&staging, &kv)
             : DRAX_EINVAL;
    if (staging)
        state_staging_abort(&staging, &kv);
    kv_close(&kv);
    if (rc == DRAX_EINVAL)
        return fail(self, DRAX_EINVAL, self->file.path, "its revision is too high to be raised");
    return rc ? fail(self, rc, self->file.path, error_text(rc)) : 0;
}

static int identity_remove(const restore_t *self) {
    char path[LIMIT_PATH_BYTES];
    snprintf(path, sizeof path, "%.4000s/identity", self->settings->home);
    int rc = self->fs->remove(self->fs->self, path);
    if (rc)
        return rc == DRAX_ENOTFOUND ? 0 : rc;
    return self->fs->sync_dir(self->fs->self, self->settings->home);
}

/* A node refuses a log that has a term but no identity. So this comes first: otherwise a node would
 * take what an interrupted restore leaves for a new home, and serve an empty store to anyone. */
static int journal_begin(restore_t *self, journal_t **journal, const char *path, uint64_t salt) {
    const journal_options_t options = {.salt = salt};
    char detail[256] = "";
    int rc = journal_open(journal, self->fs, path, &options, detail, sizeof detail);
    if (rc)
        return fail(self, rc, path, detail);
    rc = journal_append(*journal, true, 1, 0, NULL, 0);
    if (rc == 0)
        rc = journal_sync(*journal);
    return rc ? fail(self, rc, path, error_text(rc)) : 0;
}

/* An empty log that begins after the snapshot, in its term. */
static int journal_end(restore_t *self, journal_t *journal, const char *path) {
    int rc = self->term > 1 ? journal_append(journal, true, self->term, 0, NULL, 0) : 0;
    if (rc == 0)
        rc = journal_reset(journal, self->index, self->term);
    return rc ? fail(self, rc, path, error_text(rc)) : 0;
}

/* In the order of storage's FORMAT: the identity last. */
static int home_fill(restore_t *self) {
    const fs_t *fs = self->fs;
    const char *home = self->settings->home;
    char journal[LIMIT_PATH_BYTES], states[LIMIT_PATH_BYTES], state[LIMIT_PATH_BYTES];
    uint64_t random[3];
    if (getrandom(random, sizeof random, 0) != sizeof random)
        return fail(self, DRAX_EIO, home, strerror(errno));
    self->cluster = (random[0] & UINT32_MAX) | 1; /* state_make adds the snapshot's lineage */
    self->node = (random[1] & UINT32_MAX) | 1;
    home_journal_path(journal, home);
    home_states_path(states, home);
    home_state_path(state, home, 1);
    self->begun = true;
    journal_t *log = NULL;
    int rc = identity_remove(self); /* of a node that has only waited for its peers */
    if (rc == 0)
        rc = fs->mkdir(fs->self, journal);
    if (rc == 0)
        rc = journal_begin(self, &log, journal, random[2]);
    if (rc == 0)
        rc = fs->mkdir(fs->self, states);
    if (rc == 0)
        rc = state_make(self, state);
    if (rc == 0)
        rc = journal_end(self, log, journal);
    journal_close(&log);
    const home_current_t current = {.number = 1, .index = self->index, .term = self->term};
    const home_identity_t identity = {.cluster = self->cluster,
                                      .node = self->node,
                                      .restored = true,
                                      .unstarted = true,
                                      .level = LEVEL_LAST};
    if (rc == 0)
        rc = home_current_save(fs, home, &current);
    if (rc == 0 && self->keyed)
        rc = home_keyed_save(home);
    if (rc == 0)
        rc = home_identity_save(fs, home, &identity);
    return rc ? fail(self, rc, home, error_text(rc)) : 0;
}

static found_t home_look(const char *home) {
    char path[LIMIT_PATH_BYTES];
    snprintf(path, sizeof path, "%.4000s/lock", home);
    if (access(path, F_OK) == 0)
        return FOUND_LOCK;
    return access(home, F_OK) == 0 ? FOUND_DIRECTORY : FOUND_NOTHING;
}

static void home_undo(restore_t *self, found_t found) {
    char path[LIMIT_PATH_BYTES];
    (void) identity_remove(self);
    home_states_path(path, self->settings->home);
    (void) self->fs->remove_tree(self->fs->self, path);
    home_journal_path(path, self->settings->home);
    (void) self->fs->remove_tree(self->fs->self, path);
    if (found == FOUND_LOCK)
        return;
    snprintf(path, sizeof path, "%.4000s/run", self->settings->home);
    (void) rmdir(path);
    snprintf(path, sizeof path, "%.4000s/lock", self->settings->home);
    (void) unlink(path);
    if (found == FOUND_NOTHING)
        (void) rmdir(self->settings->home);
}

int home_restore(const settings_t *settings, const char *file, revision_jump_t jump,
                 const conversion_t *conversion, uint64_t *revision, char *detail,
                 size_t detail_size) {
    restore_t self = {.settings = settings,
                      .fs = fs_posix(),
                      .file = {.path = file, .detail = detail, .detail_size = detail_size},
                      .lock = -1,
                      .jump = jump,
                      .detail = detail,
                      .detail_size = detail_size};
    self.file.conversion = *conversion;
    const found_t found = home_look(settings->home);
    int rc = saved_open(&self.file);
    if (rc == 0)
        rc = home_claim(&self);
    if (rc == 0)
        rc = home_fill(&self);
    if (self.lock >= 0) { /* also after a failure, which may leave the lock and run/ behind */
        const owner_t owner = home_directory_owner(settings->home);
        int owner_rc = home_owner_apply(settings->home, owner, detail, detail_size);
        rc = rc ? rc : owner_rc;
    }
    if (rc && self.begun)
        home_undo(&self, found);
    if (rc == 0 && self.keyed && self.file.of_etcd && !conversion->taken_over)
        conversion_warn(
            &self.file.conversion,
            "authentication is enabled, so the node starts only with --key FILE; if you "
            "have no cluster secret file, create one with drax-cli key new. In the place of etcd, "
            "several members take it from DRAX_KEY, and a single one creates its own");
    *revision = self.revision;
    saved_close(&self.file);
    home_unlock(&self.lock);
    return rc;
}
