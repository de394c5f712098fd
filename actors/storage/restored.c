/* restored.c: the first start of a restored data directory, which decides who gets in.
 *
 * The restore does not know the node's settings. So a node with a cluster secret file puts a
 * secured membership into the empty log, before raft reads that log. This is safe because the node
 * is the cluster's only member, and nobody has seen the log yet.
 *
 * Invariant: the identity says `unstarted` until that entry is durable.
 */
#include "actors/storage/internal.h"

static int membership_secure(storage_actor_t *self) {
    if (journal_last_index(self->journal) != self->current.index)
        return journal_sync(self->journal); /* an interrupted start has appended it */
    config_t config = *state_config(self->state);
    bool logins_off = !config_etcd_logins(&config);
    config.index = state_applied(self->state) + 1;
    config.keyed = true;
    config.etcd_open = logins_off && self->options.etcd_guarded;
    if (logins_off && !config.etcd_open)
        log_warning(self->log,
                    "the snapshot has etcd's logins off, but they are now on, because an etcd port "
                    "without --etcd-ca would be open to anyone. To turn them off, set --etcd-ca, "
                    "and then run drax-cli user add NAME --admin, drax-cli user passwd NAME, and "
                    "etcdctl --user NAME auth disable");
    const entry_t entry = {.index = config.index,
                           .term = state_applied_term(self->state),
                           .time_ms = state_time_ms(self->state),
                           .kind = ENTRY_CONFIG,
                           .config = &config};
    int rc = journal_append(self->journal, false, 0, 0, &entry, 1);
    return rc ? rc : journal_sync(self->journal);
}

int storage_restored_start(storage_actor_t *self) {
    if (!self->identity.unstarted || self->options.salvage || !storage_has_state(self))
        return 0;
    int rc = self->options.keyed ? membership_secure(self) : 0;
    if (rc)
        return rc;
    if (self->options.etcd_guarded && !config_etcd_logins(state_config(self->state)))
        log_warning(self->log,
                    "the etcd port's logins are off, as in the snapshot, so users and rights do "
                    "not count there: every etcd client that can connect is an administrator");
    self->identity.unstarted = false;
    return home_identity_save(self->options.fs, self->home, &self->identity);
}
