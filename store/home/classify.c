/* classify.c: see classify.h. In each function, the first rule that applies decides. */
#include "store/home/classify.h"

#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/log.h"

typedef struct finding {
    home_kind_t kind;
    const char *path;
} finding_t;

/* For a directory in which nothing concerns etcd. */
static const finding_t nothing = {HOME_KIND_END, NULL};

static home_kind_t own_kind(const identity_seen_t *identity, const entries_found_t *entries) {
    const int rc = identity->rc;
    const obstacle_t *obstacle = &entries->obstacle;
    if (rc == 0 && identity->cluster)
        return identity->unstarted ? HOME_RESTORED : HOME_MEMBER;
    if (rc == DRAX_EVERSION)
        return HOME_NEWER;
    if (strcmp(obstacle->path, "identity") == 0 && !obstacle->error)
        return entries->store ? HOME_BAD_IDENTITY : HOME_FOREIGN;
    if (rc == DRAX_ECORRUPT)
        return HOME_BAD_IDENTITY;
    if (rc && rc != DRAX_ENOTFOUND)
        return HOME_UNREADABLE;
    /* Only storage_home_vacate writes an identity without an id. It has given the data up. */
    bool vacated = rc == 0 && !identity->node;
    if (entries->data_bytes && !vacated)
        return HOME_NO_IDENTITY;
    if (obstacle->path[0] || obstacle->error)
        return HOME_FOREIGN;
    return entries->store ? HOME_REMAINS : HOME_EMPTY;
}

/* A node that only waits for its peers counts. A directory that cannot be entered may be etcd's. */
static bool has_node(const home_seen_t *seen, home_kind_t own) {
    return seen->enterable &&
           (seen->identity.rc == 0 || (own != HOME_EMPTY && own != HOME_FOREIGN));
}

static finding_t nested_find(const etcd_seen_t *etcd) {
    const stray_t *copy = &etcd->copy;
    if (copy->what == STRAY_NONE)
        return nothing;
    return (finding_t){copy->what == STRAY_STORE ? HOME_MISPLACED : HOME_IN_STORE, copy->path.text};
}

/* For a flat directory without a node. `member` is the path of its member/. */
static finding_t vacant_find(const etcd_seen_t *etcd, const char *home, const char *member) {
    if (etcd->copy.what == STRAY_STORE || etcd->member_is_store)
        return (finding_t){HOME_MISPLACED, member};
    if (etcd->copy.what == STRAY_ETCD && !etcd->member_data)
        return (finding_t){HOME_ETCD_NEAR, etcd->copy.path.text};
    /* Where a node has run before, only member/ counts. */
    if (etcd->had_node && !etcd->member_data && !etcd->member_unreadable)
        return nothing;
    if (etcd->database)
        return (finding_t){HOME_ETCD_ALONE, home};
    if (etcd->member_data || etcd->is_member)
        return (finding_t){HOME_ETCD_NEAR, home};
    if (etcd->unreadable)
        return (finding_t){HOME_ETCD_SUSPECTED, home};
    if (etcd->neighbour.what == STRAY_NONE)
        return nothing;
    return (finding_t){etcd->neighbour.what == STRAY_ETCD ? HOME_ETCD_NEAR : HOME_ETCD_SUSPECTED,
                       etcd->neighbour.path.text};
}

static finding_t flat_find(const home_seen_t *seen, home_kind_t own, const char *member) {
    const etcd_seen_t *etcd = &seen->etcd;
    const char *home = seen->layout.home;
    if (etcd->half_taken)
        return (finding_t){HOME_HALF_TAKEN, home};
    if (etcd->nested_home && etcd->nested_home_free && own == HOME_RESTORED)
        return (finding_t){HOME_HALF_NESTED, home};
    /* The advice for these two would lead to the foreign entry, so that comes first. */
    if (own == HOME_FOREIGN && (etcd->nested_home || etcd->database))
        return nothing;
    if (etcd->nested_home)
        return (finding_t){HOME_TWO_STORES, home};
    if (!has_node(seen, own))
        return vacant_find(etcd, home, member);
    if (etcd->member_data || etcd->member_unreadable)
        return (finding_t){HOME_BESIDE_NODE, home};
    return nothing;
}

static layout_path_t path_of(const char *text) {
    layout_path_t path;
    snprintf(path.text, sizeof path.text, "%s", text);
    return path;
}

static layout_path_t obstacle_path(const home_seen_t *seen) {
    const char *name = seen->entries.obstacle.path;
    char shown[ENTRY_PATH_BYTES];
    return layout_path(seen->layout.home, log_escape(shown, sizeof shown, name, strlen(name)));
}

home_survey_t home_classify(const home_seen_t *seen) {
    const layout_t *layout = &seen->layout;
    const etcd_seen_t *etcd = &seen->etcd;
    const home_kind_t own = own_kind(&seen->identity, &seen->entries);
    const bool unused = own == HOME_RESTORED || (own == HOME_EMPTY && !has_node(seen, own));
    const layout_path_t member = layout_path(layout->data, ETCD_MEMBER_NAME);
    const finding_t found = layout->nested ? nested_find(etcd) : flat_find(seen, own, member.text);
    home_survey_t self = {.own = own,
                          .keyed = seen->keyed,
                          .may_nest = unused && etcd->nested_home_free,
                          .home = path_of(layout->home)};
    if (found.path) {
        self.kind = found.kind;
        self.path = path_of(found.path);
    } else if (etcd->note && !etcd->note_has_lock && !has_node(seen, own)) {
        self.kind = HOME_ONLY_NOTE;
        self.path = layout_path(layout->data, etcd->note);
        self.home = etcd->note_nested ? layout_path(layout->data, LAYOUT_NESTED_HOME)
                                      : path_of(layout->data);
    } else {
        self.kind = own;
        self.path = obstacle_path(seen);
        self.read_error = seen->entries.obstacle.error;
    }
    return self;
}
