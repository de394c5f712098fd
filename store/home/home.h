/* home.h: the small files of a node's home, apart from the journal's and LevelDB's own.
 * The table in files.c lists them all.
 *
 *   identity = "drax-identity V\n" "cluster C\n" "node N\n" [ "restored\n" ] [ "unstarted\n" ]
 *              [ "machine M\n" ] [ "founded LEVEL\n" ] { member } sum
 *   member   = "member ID ROLE ADDR RAFT_ADDR\n"
 *   CURRENT  = "drax-state 1\n" "number N\n" "index I\n" "term T\n" sum
 *   DAMAGE   = "drax-damage 1\n" "number N\n" "step S\n" "index I\n" "repaired SECONDS\n" sum
 *   VERIFIED = "drax-verified 1\n" "passed SECONDS\n" sum
 *   sum      = "sum S\n"
 *
 * S is XXH3-64 of all before it, in hexadecimal. The members in identity are where a node that
 * joined finds its cluster until its log tells it; with `founded` they are the cluster's first ones
 * and its first entry. A home with cluster 0 holds nothing else that counts; N is the id that its
 * node will have, 0 when none is drawn, and M is where it was drawn.
 * `index` and `term` are those of the snapshot
 * that the state was installed from (0: none): the only case in which the state may be ahead of the
 * journal.
 *
 * V is the highest cluster version that the data directory may hold, or 1 for all versions below 5.
 * Every release reads the identity before it opens any data, and stops at a V that it does not
 * know. Otherwise it could take newer data for damage, and destroy that data by a repair.
 */
#ifndef DRAX_ACTORS_HOME_H
#define DRAX_ACTORS_HOME_H

#include "broker/message/message.h"
#include "store/fs/fs.h"

typedef struct home_identity {
    uint64_t cluster, node;
    config_t hint; /* count 0: this node founded its cluster alone; index 1: `founded` */
    bool restored; /* … from a snapshot; release 0.1.0 neither says nor reads it */
    bool unstarted; /* it was restored, and no node has run on it yet (actors/storage/restored.c) */
    uint64_t machine; /* home_machine, in a home without a cluster; 0: not known */
    uint64_t level;   /* V; 0 if V is 1 */
} home_identity_t;

typedef struct home_current {
    uint64_t number; /* the directory's name, 8 digits */
    uint64_t index, term;
} home_current_t;

typedef enum {
    HOME_STEP_NONE,
    HOME_STEP_FOUND,   /* the state is damaged, and is to be replaced */
    HOME_STEP_REBUILD, /* it failed after entry `index`: the next start rebuilds it */
    HOME_STEP_STALL,   /* the same, but the next start applies nothing after that entry */
    HOME_STEP_CHECK,   /* it may be wrong, and is not served unless it passes a check */
    HOME_STEP_END
} home_step_t;

typedef struct home_damage {
    uint64_t number; /* of the state directory that `step` is about */
    home_step_t step;
    uint64_t index;
    uint64_t repaired_s; /* since 1970; 0: never */
} home_damage_t;

/* Paths in this module are relative to `directory`, the home. DRAX_ENOTFOUND: there is none yet;
 * DRAX_ECORRUPT: it is damaged. What was loaded is durable. What is saved is durable, and so are
 * the names in the directory of the file before it: journal/ and state/ before identity,
 * state/NNNNNNNN/ before CURRENT. */
int home_identity_load(const fs_t *fs, const char *directory, home_identity_t *out);
[[nodiscard]] int home_identity_save(const fs_t *fs, const char *directory,
                                     const home_identity_t *identity);
int home_current_load(const fs_t *fs, const char *directory, home_current_t *out);
[[nodiscard]] int home_current_save(const fs_t *fs, const char *directory,
                                    const home_current_t *current);

/* What home_identity_load would give after home_file_correct. It neither writes nor syncs. */
int home_identity_peek(const fs_t *fs, const char *directory, home_identity_t *out);

/* Whether `identity` lets the data directory hold this cluster version. If not, save it with
 * that `level` first. A release that does not know the version then loads it with DRAX_EVERSION. */
bool home_identity_covers(const home_identity_t *identity, uint64_t level);

int home_damage_load(const fs_t *fs, const char *directory, home_damage_t *out);
[[nodiscard]] int home_damage_save(const fs_t *fs, const char *directory,
                                   const home_damage_t *damage);

[[nodiscard]] int home_verified_save(const fs_t *fs, const char *directory, uint64_t passed_s);
uint64_t home_verified(const fs_t *fs, const char *directory); /* 0: not known */

/* If one bit of the file `name` (identity, state/CURRENT, ...) is wrong, the checksum tells which,
 * and the file is written again. True: it was. */
[[nodiscard]] bool home_file_correct(const fs_t *fs, const char *directory, const char *name);

/* `config` was the membership when entry `index` of the log with `salt` was applied. The file is
 * synced. It is overwritten in place, which works on a full disk, and a torn one fails to load. */
[[nodiscard]] int home_members_save(const fs_t *fs, const char *directory, uint64_t salt,
                                    uint64_t index, const config_t *config);
int home_members_load(const fs_t *fs, const char *directory, uint64_t salt, uint64_t *index,
                      config_t *config);

/* The name alone counts, so the file may belong to whoever ran the command. */
#define HOME_CONFIRMED_FORMAT "confirmed-%" PRIu64
[[nodiscard]] int home_confirmed_save(const fs_t *fs, const char *directory, uint64_t cluster);
bool home_confirmed(const fs_t *fs, const char *directory, uint64_t cluster);

/* Is the state directory `number` not to be used? If so, `majority` is the digest that it lacked,
 * or has the index 0. */
[[nodiscard]] int home_differs_save(const fs_t *fs, const char *directory, uint64_t number,
                                    const message_digest_t *majority);
bool home_differs(const fs_t *fs, const char *directory, uint64_t number,
                  message_digest_t *majority);

/* Makes CURRENT name a directory without a state, in place of the state directory `number`. A file in
 * it records that the state was given up on purpose, and not lost through damage. */
[[nodiscard]] int home_state_discard(const fs_t *fs, const char *directory, uint64_t number);
/* Whether the state directory `number` is such a placeholder. */
bool home_state_discarded(const fs_t *fs, const char *directory, uint64_t number);

/* `out` = DIRECTORY/journal, DIRECTORY/commit, DIRECTORY/synced, DIRECTORY/state,
 * DIRECTORY/state/NNNNNNNN. */
void home_journal_path(char out[LIMIT_PATH_BYTES], const char *directory);
void home_commit_path(char out[LIMIT_PATH_BYTES], const char *directory);
void home_synced_path(char out[LIMIT_PATH_BYTES], const char *directory);
void home_states_path(char out[LIMIT_PATH_BYTES], const char *directory);
void home_state_path(char out[LIMIT_PATH_BYTES], const char *directory, uint64_t number);

#endif
