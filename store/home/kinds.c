/* kinds.c: see kinds.h. In the texts, {path} and {home} stand for those arguments. */
#include "store/home/kinds.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "broker/error.h"
#include "broker/layout.h"

#define RESCUE_ADVICE                                                                              \
    "Put the node's own files back, or move the data away with draxd set-aside. drax-cli "         \
    "snapshot save FILE --home DIRECTORY can still save its keys"
#define MIGRATION_ADVICE                                                                           \
    "Drax cannot read etcd's files, and would serve an empty store. Choose another data "          \
    "directory than {home}, and move the data there: run etcdctl snapshot save FILE while etcd "   \
    "runs, and then drax-cli snapshot restore FILE NEW_DIRECTORY HOST:2380 on one member only. "   \
    "The other members join it with empty data directories. Or copy the keys with drax-cli "       \
    "import --from-etcd (see MIGRATING.md)"

static const char newer[] = "{home}: the data directory needs a newer release of Drax";
static const char no_identity[] =
    "{home} has a node's data, but no file identity that belongs to it. " RESCUE_ADVICE
    ". If a restore was interrupted, run draxd set-aside and restore again";
static const char bad_identity[] = "the file {home}/identity is empty or damaged. " RESCUE_ADVICE;
static const char foreign[] =
    "{path} was not created by Drax, and is where a node keeps its own files. Move it elsewhere, "
    "or choose another data directory, such as a new subdirectory";
static const char etcd_found[] = "{path} contains etcd's data. " MIGRATION_ADVICE;
static const char etcd_suspected[] = /* follows the text of owner_home_refuse */
    ". The name suggests that etcd has its data there. Unless Drax is to take etcd's place, choose "
    "another data directory instead";
static const char half_taken[] =
    "the takeover of etcd's data in {home} is unfinished. To finish it, start Drax in the place of "
    "etcd again, as a single member";
static const char beside_node[] =
    "{home} has both Drax's data and etcd's directory member/, and either may be the one that you "
    "want. To keep Drax's data, move member/ elsewhere. To keep etcd's, move Drax's files away "
    "with draxd set-aside --home {home}, and then start etcd or Drax in its place, or restore "
    "etcd's snapshot in a new directory (see MIGRATING.md)";
static const char half_nested[] =
    "the move of the restored data in {home} into member/ is unfinished. To finish it, start Drax "
    "in the place of etcd again";
static const char two_stores[] =
    "{home} has two stores of Drax, one inside member/ and one beside it. To keep the one inside, "
    "run draxd set-aside --home {home} once. To keep the other, move member/ elsewhere";
static const char in_store[] =
    "{path} comes from etcd, and has not replaced Drax's data beside it. To keep Drax's data, move "
    "etcd's files elsewhere. To restore a snapshot, move all of member/ elsewhere first (see "
    "AS-ETCD.md)";
static const char misplaced[] =
    "{path} has a store that would be ignored, as after a copy into an existing folder. Move it "
    "elsewhere. To use it, its folder with the file identity must then become " LAYOUT_NESTED_HOME;
static const char only_note[] =
    "{path} is Drax's note, but the data is missing from {home}. It was removed, or this is a copy "
    "that never had it. Put the data back, or delete the note to restore a snapshot or to start "
    "with an empty data directory";

#define RULE(kind, draxd, as_etcd, restore, set_aside, error, advice)                              \
    {START_##draxd, START_##as_etcd, RESTORE_##restore, set_aside, DRAX_##error, advice},

const home_rule_t *home_rule(home_kind_t kind) {
    static const home_rule_t rules[] = {HOME_KINDS(RULE)};
    assert(kind < HOME_KIND_END);
    return &rules[kind];
}

int home_kind_refuse(home_kind_t kind, const char *path, const char *home, char *detail,
                     size_t detail_size) {
    const char *rest = home_rule(kind)->advice;
    for (size_t used = 0; rest && used < detail_size;) {
        const char *mark = strchrnul(rest, '{');
        const char *value = strncmp(mark, "{path}", strlen("{path}")) == 0 ? path : home;
        used += (size_t) snprintf(detail + used, detail_size - used, "%.*s%s", (int) (mark - rest),
                                  rest, *mark ? value : "");
        rest = *mark ? strchr(mark, '}') + 1 : NULL;
    }
    return home_rule(kind)->error;
}
