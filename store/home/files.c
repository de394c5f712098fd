/* files.c: see files.h. */
#include "store/home/files.h"

/* Files move in this order. A node refuses a journal without an identity, so an interrupted
 * set-aside leaves a data directory that is neither used nor taken for an empty one. */
const home_file_t home_files[] = {
    /* Who this node is. With cluster 0, it has no cluster yet. */
    {"identity", SET_ASIDE_MOVES, SALVAGE_COPIES},
    /* Each folder NNNNNNNN/ in it has a LevelDB, or only DISCARDED (home_state_discard). */
    {"state", SET_ASIDE_MOVES, SALVAGE_PICKS},
    /* Which of those states is in use, and where it was installed. */
    {"state/CURRENT", SET_ASIDE_FOLDER, SALVAGE_COPIES},
    /* Names a state that differs from the other nodes', and must not be used. */
    {"state/DIFFERS", SET_ASIDE_FOLDER, SALVAGE_COPIES},
    /* What is being done about a damaged state, and the time of the last repair. */
    {"state/DAMAGE", SET_ASIDE_FOLDER, SALVAGE_OMITS},
    /* When the state last passed a check of all its records. */
    {"state/VERIFIED", SET_ASIDE_FOLDER, SALVAGE_OMITS},
    /* The membership at an entry that the journal still follows. */
    {"members", SET_ASIDE_MOVES, SALVAGE_OMITS},
    /* The last known commit index (commit_note.h). A salvage applies the whole journal. */
    {"commit", SET_ASIDE_MOVES, SALVAGE_OMITS},
    /* How far the journal was synced (sync_note.h). */
    {"synced", SET_ASIDE_MOVES, SALVAGE_COPIES},
    /* The actors' locks and sockets, and the advertised URL (advertiser.h). */
    {"run", SET_ASIDE_MOVES, SALVAGE_OMITS},
    /* The node needs its cluster secret file (keyed.h). */
    {"keyed", SET_ASIDE_MOVES, SALVAGE_COPIES},
    /* The segments of the write-ahead log (journal.h). */
    {"journal", SET_ASIDE_MOVES, SALVAGE_PICKS},
    /* Keeps etcd out of a flat home (member_folder.h). A folder of this name never moves. */
    {"member", SET_ASIDE_MOVES, SALVAGE_OMITS},
    /* The operator wants the cluster with this id, although another one calls this node. */
    {"confirmed-*", SET_ASIDE_LEAVES, SALVAGE_OMITS},
    /* The lock of the whole node (claim.h). */
    {"lock", SET_ASIDE_LEAVES, SALVAGE_OMITS},
    /* Space that the node frees when its disk is full (space.h). */
    {"reserve", SET_ASIDE_LEAVES, SALVAGE_OMITS},
    /* The cluster secret file of a single member in the place of etcd. */
    {"drax.key", SET_ASIDE_LEAVES, SALVAGE_OMITS},
};

const size_t home_file_count = sizeof home_files / sizeof *home_files;
