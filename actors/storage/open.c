/* open.c: what the home holds: it is opened, made, and told to raft.
 *
 * Owns: the order in which the home's parts come into being and are opened. Must not know: what
 * happens to them afterwards.
 *
 * Invariants
 *  1. A home counts once its file `identity` names a cluster, the last thing that is made: before
 * that, all of it is made anew. Neither foreign files nor a used journal or state are thrown away,
 * unless that file has given the data up (storage_home_vacate).
 *  2. State and journal that do not fit each other are refused, but for what an installed snapshot
 *     or a state that can be made again explains (recover.c).
 *  3. OPENED tells nothing that is not durable, and tells it whole or not at all.
 *  4. The identity covers every cluster version in the journal and in the current state (home.h).
 *     Its version falls only after both have been removed.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "actors/storage/internal.h"
#include "broker/base/minmax.h"

/* ---- opening what the home holds ---- */

typedef struct state_search {
    uint64_t after;
    uint64_t found; /* the lowest number of a state directory beyond `after`; 0: none */
} state_search_t;

static int state_visit(void *hint, const char *name) {
    state_search_t *search = hint;
    unsigned long long number;
    char end;
    if (sscanf(name, "%8llu%c", &number, &end) == 1 && number > search->after &&
        (!search->found || number < search->found))
        search->found = number;
    return 0;
}

/* Moves `*number` on to the next state directory; 0: there is none. */
static int state_next(const storage_actor_t *self, uint64_t *number) {
    const fs_t *fs = self->options.fs;
    char states[LIMIT_PATH_BYTES];
    state_search_t search = {.after = *number};
    home_states_path(states, self->home);
    int rc = fs->list(fs->self, states, state_visit, &search);
    *number = search.found;
    return rc;
}

/* Removes state directories that are not in force: staged or replaced before a crash. One stays if
 * it has the only copy of data that a rebuild left out. */
static int stale_states_remove(storage_actor_t *self) {
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES];
    for (uint64_t number = 0;;) {
        int rc = state_next(self, &number);
        if (rc || !number)
            return rc;
        if (number == self->current.number)
            continue;
        home_state_path(path, self->home, number);
        rc = storage_lost_load(self, number);
        if (rc == DRAX_ENOTFOUND)
            rc = fs->remove_tree(fs->self, path);
        if (rc)
            return rc;
    }
}

/* Without a readable CURRENT, the state directory is still known if there is only one. */
static int current_guess(storage_actor_t *self) {
    uint64_t only = 0;
    int rc = state_next(self, &only);
    uint64_t second = only;
    if (rc || !only || state_next(self, &second) || second)
        return DRAX_ECORRUPT;
    self->current = (home_current_t){.number = only};
    return home_current_save(self->options.fs, self->home, &self->current);
}

/* Nothing is left of the folder state/: recover.c finds that state 1 is gone. DRAX_ENOTFOUND: there
 * is a state after all. */
static int current_renew(storage_actor_t *self) {
    const fs_t *fs = self->options.fs;
    char states[LIMIT_PATH_BYTES];
    uint64_t number = 0;
    home_states_path(states, self->home);
    int rc = fs->mkdir(fs->self, states);
    if (rc == 0)
        rc = state_next(self, &number);
    if (rc || number)
        return rc ? rc : DRAX_ENOTFOUND;
    self->current = (home_current_t){.number = 1};
    rc = fs->sync_dir(fs->self, self->home);
    return rc ? rc : home_current_save(fs, self->home, &self->current);
}

/* Loads the files identity and state/CURRENT. `*repair` says what was repaired, if anything. */
static int names_load(storage_actor_t *self, const char **repair, char *detail,
                      size_t detail_size) {
    const fs_t *fs = self->options.fs;
    int rc = home_identity_load(fs, self->home, &self->identity);
    if (rc == DRAX_ECORRUPT && home_file_correct(fs, self->home, "identity")) {
        *repair = "one bit of the file identity was wrong";
        rc = home_identity_load(fs, self->home, &self->identity);
    }
    if (rc == DRAX_ENOTFOUND)
        return 0; /* a new home, or one whose making was cut short: FORMAT makes it */
    if (rc == DRAX_EVERSION)
        return storage_detail_set(detail, detail_size,
                                  "the data directory needs a newer release of Drax", rc);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot read the file identity", rc);
    if (!self->identity.cluster)
        return 0;
    rc = home_current_load(fs, self->home, &self->current);
    if (rc == DRAX_ENOTFOUND) {
        rc = current_renew(self);
    } else if (rc == DRAX_ECORRUPT) {
        *repair = "the file state/CURRENT was rewritten";
        rc = home_file_correct(fs, self->home, "state/CURRENT")
                 ? home_current_load(fs, self->home, &self->current)
                 : current_guess(self);
    }
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot read the file state/CURRENT",
                                  rc == DRAX_ENOTFOUND ? DRAX_ECORRUPT : rc);
    return 0;
}

static size_t configs_gather(storage_actor_t *self, config_t **out);

/* Whether no membership from the state's on has another member, not even a learner. */
static bool is_sole_member(storage_actor_t *self) {
    config_t *configs;
    const size_t count = configs_gather(self, &configs);
    bool sole = count > 0 && !self->fatal;
    for (size_t i = 0; sole && i < count; i++)
        sole = configs[i].count == 1 && configs[i].members[0].id == self->identity.node;
    free(configs);
    return sole;
}

int storage_home_open(storage_actor_t *self, char *detail, size_t detail_size) {
    const char *repair = NULL;
    int rc = names_load(self, &repair, detail, detail_size);
    if (rc || !self->identity.cluster)
        return rc;
    storage_damage_open(self);
    if (repair)
        storage_repaired(self, repair);
    rc = storage_state_inspect(self);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot write the file state/DAMAGE", rc);
    storage_scrub_open(self);
    rc = stale_states_remove(self);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot remove an old state", rc);
    rc = storage_log_open(self, detail, detail_size);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot open the write-ahead log", rc);
    if (detail[0])
        log_warning(self->log, "write-ahead log repaired: %s", detail);
    detail[0] = '\0';
    rc = storage_loss_find(self, true);
    if (rc)
        return storage_detail_set(detail, detail_size,
                                  "cannot write the file synced or the write-ahead log", rc);
    rc = storage_state_recover(self, detail, detail_size);
    if (rc == 0)
        rc = storage_log_recovered(self);
    if (rc == 0)
        rc = storage_restored_start(self);
    if (rc)
        return storage_detail_set(detail, detail_size, "cannot open the data directory", rc);
    storage_apply_open(self);
    if (storage_loss_from_copying(self) && is_sole_member(self))
        storage_loss_excuse(self);
    storage_loss_conclude(self);
    return 0;
}

int storage_identity_raise(storage_actor_t *self, uint64_t level) {
    if (home_identity_covers(&self->identity, level))
        return 0;
    home_identity_t raised = self->identity;
    raised.level = level;
    space_release(&self->space);
    int rc = home_identity_save(self->options.fs, self->home, &raised);
    if (rc == 0)
        self->identity.level = level;
    return rc;
}

/* ---- giving up a home that nobody used ---- */

/* From the applied state on: no command of a client, and no other member? */
static bool tail_unused(storage_actor_t *self, size_t *configs) {
    uint64_t last = journal_last_index(self->journal);
    bool unused = true;
    for (uint64_t at = state_applied(self->state) + 1; unused && at <= last;) {
        entries_t entries = {0};
        unused = journal_read(self->journal, at, STORAGE_APPLY_BYTES, &entries) == 0;
        for (size_t i = 0; i < entries.count; i++) {
            const entry_t *entry = &entries.items[i];
            unused = unused && entry->kind != ENTRY_BLOCK &&
                     (!entry->config || entry->config->count == 1);
            *configs += entry->config != NULL;
        }
        at += entries.count;
        entries_clear(&entries);
    }
    return unused;
}

bool storage_home_unused(storage_actor_t *self) {
    if (!storage_has_state(self) || self->identity.restored)
        return false;
    if (storage_log_damaged(self))
        return false; /* what it lost may have been written by a client */
    if (self->identity.hint.count > 1)
        return false; /* it joined, though its log may end where the founder was still alone */
    const state_t *state = self->state;
    size_t configs = state_config(state)->count;
    return configs <= 1 && state_revision(state) == 0 &&
           state_gateway_boot(state, self->identity.node) == 0 && tail_unused(self, &configs) &&
           configs > 0;
}

/* A lower bound for the last boot id that this node's gateway has written with. Because 0 means
 * that the node is unused, the bound is 1 if there may be writes that the state does not show. */
static uint64_t gateway_boot_floor(storage_actor_t *self) {
    if (self->phase == STORAGE_STATE_LOST)
        return 1;
    uint64_t boot = state_gateway_boot(self->state, self->identity.node);
    size_t configs = 0;
    if (boot || state_revision(self->state)) /* either shows that the node is in use */
        return boot;
    return storage_log_damaged(self) || !tail_unused(self, &configs) ? 1 : 0;
}

int storage_home_vacate(storage_actor_t *self, const config_t *callers) {
    log_info(self->log, "discarding this single-node cluster, to which no client has written");
    storage_phase_set(self, STORAGE_EMPTY);
    const home_identity_t vacant = {.hint = *callers, .level = self->identity.level};
    int rc = home_identity_save(self->options.fs, self->home, &vacant);
    return rc ? rc : DRAX_EVACATED;
}

/* ---- FORMAT: a new node ---- */

/* Nothing counts until `identity` is there, so a crash on the way is begun again. The start has
 * checked what is there, but the node may have waited for its peers ever since. */
static int leftovers_remove(storage_actor_t *self) {
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES], detail[LIMIT_LOG_LINE_BYTES];
    int rc = self->options.leftovers_check
                 ? self->options.leftovers_check(self->home, detail, sizeof detail)
                 : 0;
    if (rc) {
        log_error(self->log, "cannot initialize the data directory: %s", detail);
        return rc;
    }
    home_journal_path(path, self->home);
    rc = fs_empty(fs, path); /* the folder is part of the node's anchor (anchor.h) */
    home_states_path(path, self->home);
    return rc ? rc : fs->remove_tree(fs->self, path);
}

/* The node has no cluster yet; but whoever was told its id may count on it after a restart. */
static int node_keep(storage_actor_t *self, uint64_t node, const config_t *callers) {
    int rc = leftovers_remove(self);
    self->identity =
        (home_identity_t){.node = node, .hint = *callers, .machine = self->options.machine};
    return rc ? rc : home_identity_save(self->options.fs, self->home, &self->identity);
}

int storage_format(storage_actor_t *self, const message_t *message) {
    const message_format_t *format = &message->format;
    const fs_t *fs = self->options.fs;
    char path[LIMIT_PATH_BYTES], detail[256] = "";
    if (!format->cluster)
        return node_keep(self, format->node, message_config(message));
    int rc = leftovers_remove(self);
    if (rc)
        return rc;
    home_journal_path(path, self->home);
    rc = fs->mkdir(fs->self, path);
    journal_options_t options = {.segment_bytes = self->options.segment_bytes,
                                 .salt = self->options.seed};
    if (rc == 0)
        rc = journal_open(&self->journal, fs, path, &options, detail, sizeof detail);
    home_states_path(path, self->home);
    if (rc == 0)
        rc = fs->mkdir(fs->self, path);
    self->current = (home_current_t){.number = 1};
    if (rc == 0)
        rc = storage_state_open(self, true, detail, sizeof detail);
    if (rc == 0)
        rc = home_current_save(fs, self->home, &self->current);
    if (rc == 0)
        storage_commit_open(self);
    uint64_t drawn_on = self->identity.node == format->node ? self->identity.machine : 0;
    self->identity = (home_identity_t){.cluster = format->cluster,
                                       .node = format->node,
                                       .hint = *message_config(message),
                                       .machine = drawn_on,
                                       .level = message_config(message)->level};
    if (rc == 0)
        rc = storage_loss_find(self, false);
    self->identity.machine = 0;
    if (rc == 0)
        rc = home_identity_save(fs, self->home, &self->identity);
    if (rc) {
        log_error(self->log, "cannot initialize the data directory: %s %s", error_text(rc), detail);
        return rc;
    }
    state_cluster_set(self->state, format->cluster);
    storage_phase_set(self, STORAGE_SERVING);
    log_info(self->log, "data directory initialized cluster=%llu node=%llu",
             (unsigned long long) format->cluster, (unsigned long long) format->node);
    return 0;
}

/* ---- OPEN ---- */

#define OPENED_CONFIGS 16u /* the most memberships that raft is given */
static_assert(OPENED_CONFIGS <= LIMIT_OPENED_CONFIGS, "OPENED must be able to carry them");

/* The membership when `*applied` was applied. False: raft is to know none, and so never stands.
 * Without a state, a node leads only to hand its log to another voter (recover.c). */
static bool config_base(const storage_actor_t *self, uint64_t *applied, config_t *config) {
    if (self->phase != STORAGE_STATE_LOST) {
        *applied = state_applied(self->state);
        *config = *state_config(self->state);
        return true;
    }
    return home_members_load(self->options.fs, self->home, journal_salt(self->journal), applied,
                             config) == 0 &&
           *applied + 1 >= journal_first_index(self->journal) &&
           *applied <= journal_last_index(self->journal);
}

/* A fleet's log can hold thousands of memberships, and raft needs only the newest. It takes the
 * oldest that it gets for committed. That is true of every membership that has a successor, because
 * a leader appends none before the previous one is committed. */
static void config_oldest_drop(storage_actor_t *self, config_t *configs, size_t *count) {
    memmove(configs, configs + 1, --*count * sizeof *configs);
    storage_commit_raise(self, configs[0].index);
}

static size_t configs_gather(storage_actor_t *self, config_t **out) {
    uint64_t applied, last = journal_last_index(self->journal);
    config_t *configs = calloc(OPENED_CONFIGS, sizeof *configs);
    *out = configs;
    if (!configs)
        self->fatal = DRAX_ENOMEM;
    if (!configs || !config_base(self, &applied, configs))
        return 0;
    size_t count = configs->count ? 1 : 0;
    for (uint64_t at = applied + 1; at <= last;) {
        entries_t entries = {0};
        int rc = journal_read(self->journal, at, STORAGE_APPLY_BYTES, &entries);
        if (rc)
            self->fatal = rc;
        for (size_t i = 0; i < entries.count; i++) {
            if (entries.items[i].kind != ENTRY_CONFIG)
                continue;
            if (count == OPENED_CONFIGS)
                config_oldest_drop(self, configs, &count);
            configs[count++] = *entries.items[i].config;
        }
        at += entries.count;
        entries_clear(&entries);
        if (self->fatal)
            break;
    }
    bool alone = count && config_voters(&configs[count - 1]) == 1;
    return self->phase == STORAGE_STATE_LOST && alone ? 0 : count;
}

/* What cannot be told whole is not told: raft takes it for all there is. */
static void storage_opened_send(storage_actor_t *self) {
    message_t out = {.kind = MESSAGE_OPENED};
    message_opened_t *opened = &out.opened;
    opened->formatted = storage_has_log(self);
    opened->node = self->identity.node;
    if (storage_has_log(self)) {
        size_t run_count;
        const term_run_t *runs = journal_runs(self->journal, &run_count);
        opened->cluster = self->identity.cluster;
        opened->restored = self->identity.restored;
        opened->confirmed = home_confirmed(self->options.fs, self->home, self->identity.cluster);
        opened->term = journal_term(self->journal);
        opened->vote = journal_vote(self->journal);
        opened->first_index = journal_first_index(self->journal);
        opened->last_index = journal_last_index(self->journal);
        opened->config_count = configs_gather(self, &opened->configs);
        opened->commit = storage_committed(self);
        storage_loss_report(self, opened);
        opened->time_ms = journal_time_ms(self->journal);
        if (storage_has_state(self) && state_time_ms(self->state) > opened->time_ms)
            opened->time_ms = state_time_ms(self->state);
        /* Right after a snapshot, the log is empty, and only the state has the time. */
        opened->time_lost = !storage_has_state(self) && !opened->time_ms &&
                            opened->first_index > opened->last_index;
        opened->time_ms = MAX_OF(opened->time_ms, closed_time_resume_ms(&self->closed_time));
        opened->no_space = storage_no_space(self);
        opened->gateway_boot = gateway_boot_floor(self);
        opened->runs = malloc(run_count * sizeof *opened->runs);
        if (opened->runs) {
            memcpy(opened->runs, runs, run_count * sizeof *runs);
            opened->run_count = run_count;
        } else {
            self->fatal = DRAX_ENOMEM;
        }
        /* An older identity may have been copied over the node's own. If this fails, the next
         * start tries again. */
        if (opened->config_count)
            (void) storage_identity_raise(self, opened->configs[opened->config_count - 1].level);
    }
    if (message_config_set(&out, &self->identity.hint))
        self->fatal = DRAX_ENOMEM;
    if (self->fatal)
        message_clear(&out);
    else
        self->post->local(self->post->self, ACTOR_RAFT, &out);
}

/* Writes that an earlier life of raft sent but that were not synced are forgotten by it as well;
 * what was appended is made durable first, so that OPENED tells nothing that a crash could take
 * back. */
void storage_open_receive(storage_actor_t *self) {
    storage_writes_clear(self);
    self->leader = false;
    self->opened = storage_has_log(self);
    self->opened_ms = self->now_ms;
    storage_damage_report_again(self);
    if (storage_has_log(self)) {
        int rc = journal_sync(self->journal);
        if (rc) {
            self->fatal = rc;
            return;
        }
        storage_synced(self);
    }
    storage_opened_send(self);
}
