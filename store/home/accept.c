/* accept.c: see accept.h. */
#include "store/home/accept.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/base/minmax.h"
#include "broker/error.h"
#include "broker/layout.h"
#include "store/home/home.h"
#include "store/home/owner.h"
#include "store/journal/journal.h"
#include "store/journal/sync_note.h"

/* Storage recorded the loss when it last started, so only its record is checked here. */
static int loss_check(const sync_note_t *note, const char *home, uint64_t index, char *detail,
                      size_t detail_size) {
    sync_mark_t mark;
    bool noted = sync_note_last(note, &mark), doubt = sync_machine_doubt(mark.machine);
    uint64_t end = mark.last_index ? mark.last_index : 1; /* the command takes no 0 */
    if (!noted || (!mark.lost_index && !doubt)) {
        (void) snprintf(detail, detail_size, "%s: the node has not reported any data loss", home);
        return DRAX_ENOTFOUND;
    }
    if (sync_machine_doubt(mark.machine) == RAFT_DOUBT_FORKED) {
        (void) snprintf(detail, detail_size,
                        "%s: its history differs from its cluster's; save the data with drax-cli "
                        "snapshot save FILE --home DIR, and start with an empty data directory",
                        home);
        return DRAX_EINVAL;
    }
    if (index == mark.lost_index || (doubt && index == end))
        return 0;
    (void) snprintf(detail, detail_size, "%s: the log %s at entry %" PRIu64 ", not %" PRIu64, home,
                    mark.lost_index ? "once ended" : "ends",
                    mark.lost_index ? mark.lost_index : end, index);
    return DRAX_EINVAL;
}

/* The term comes first, so that the node never votes as usual in a term that it may have used. */
static int loss_give_up(sync_note_t *note, journal_t *journal, uint64_t node,
                        const home_acceptance_t *acceptance) {
    sync_mark_t mark;
    (void) sync_note_last(note, &mark);
    uint64_t term = MAX_OF(journal_term(journal), mark.term);
    mark.term = raft_term_skip(term, acceptance->wall_us, acceptance->random);
    mark.vote = raft_vote_of_acceptance(node);
    mark.lost_index = mark.lost_term = 0;
    mark.machine = acceptance->machine;
    int rc = journal_append(journal, true, mark.term, mark.vote, NULL, 0);
    if (rc == 0)
        rc = journal_sync(journal);
    if (rc)
        return rc;
    return sync_note_save_clean(note, &mark);
}

int home_loss_accept(const fs_t *fs, const char *home, const home_acceptance_t *acceptance,
                     char *detail, size_t detail_size) {
    home_identity_t identity;
    char path[LIMIT_PATH_BYTES];
    int rc = home_identity_load(fs, home, &identity);
    if (rc) {
        (void) snprintf(detail, detail_size, "%s holds no node: %s", home, error_text(rc));
        return rc;
    }
    /* The record is valid only with the salt of this write-ahead log. */
    journal_t *journal = NULL;
    home_journal_path(path, home);
    rc = journal_open(&journal, fs, path, NULL, detail, detail_size);
    if (rc)
        return rc;
    sync_note_t *note = NULL;
    home_synced_path(path, home);
    rc = sync_note_open(&note, fs, path, journal_salt(journal));
    detail[0] = '\0';
    if (rc == 0)
        rc = loss_check(note, home, acceptance->index, detail, detail_size);
    if (rc == 0)
        rc = loss_give_up(note, journal, identity.node, acceptance);
    if (rc && !detail[0])
        (void) snprintf(detail, detail_size, "%s: %s", home, error_text(rc));
    sync_note_close(&note);
    journal_close(&journal);
    return rc;
}

int home_restore_confirm(const fs_t *fs, const char *home, char *detail, size_t detail_size) {
    home_identity_t identity;
    int rc = home_identity_load(fs, home, &identity);
    if (rc || !identity.cluster) {
        (void) snprintf(detail, detail_size, "%s holds no node that is in a cluster", home);
        return rc ? rc : DRAX_ENOTFOUND;
    }
    rc = home_confirmed_save(fs, home, identity.cluster);
    if (rc) {
        (void) snprintf(detail, detail_size, "%s: %s", home, error_text(rc));
        return rc;
    }
    char name[40];
    (void) snprintf(name, sizeof name, HOME_CONFIRMED_FORMAT, identity.cluster);
    owner_give(home, layout_path(home, name).text);
    return 0;
}
