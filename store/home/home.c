#include "store/home/home.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "broker/address.h"
#include "broker/error.h"

#define HOME_FILE_BYTES (1024u + LIMIT_MEMBERS * (2u * LIMIT_ADDR_BYTES + 64u))

/* ---- text with a checksum ---- */

/* The names beside it, which it stands for, are durable before it is: without that a power loss may
 * keep the file and lose what it names. */
static int text_save(const fs_t *fs, const char *directory, const char *name, char *text,
                     size_t size, size_t capacity) {
    unsigned long long sum = XXH3_64bits(text, size);
    int more = snprintf(text + size, capacity - size, "sum %016llx\n", sum);
    if (more < 0 || (size_t) more >= capacity - size)
        return DRAX_ETOOLARGE;
    int rc = fs->sync_dir(fs->self, directory);
    return rc ? rc : fs_replace(fs, directory, name, text, size + (size_t) more);
}

/* Where the sum line of `text`, which has `size` bytes and a NUL, begins; NULL: it is damaged. */
static char *sum_find(char *text, size_t size) {
    char *line = strstr(text, "\nsum ");
    if (strlen(text) != size || !line)
        return NULL;
    char expected[32];
    unsigned long long sum = XXH3_64bits(text, (size_t) (line + 1 - text));
    snprintf(expected, sizeof expected, "sum %016llx\n", sum);
    return strcmp(line + 1, expected) == 0 ? line + 1 : NULL;
}

/* Reads the file without checking it, and appends a NUL. */
static int text_read(const fs_t *fs, const char *directory, const char *name, char *text,
                     size_t capacity, size_t *size) {
    char path[LIMIT_PATH_BYTES + 16];
    snprintf(path, sizeof path, "%s/%s", directory, name);
    int rc = fs_load(fs, path, text, capacity - 1, size);
    text[*size] = '\0';
    return rc == DRAX_ETOOLARGE ? DRAX_ECORRUPT : rc;
}

/* Loads and checks; `text` is then NUL-terminated and ends before the sum line. What was read is
 * durable on return: it may be what a save left behind whose last sync failed, and the next crash
 * would take it back from under all that is built on it. */
static int text_load(const fs_t *fs, const char *directory, const char *name, char *text,
                     size_t capacity) {
    size_t size;
    int rc = text_read(fs, directory, name, text, capacity, &size);
    if (rc)
        return rc;
    char *line = sum_find(text, size);
    if (!line)
        return DRAX_ECORRUPT;
    *line = '\0';
    return fs->sync_dir(fs->self, directory);
}

/* With a sum of 64 bits and fewer than 2^17 bits to try, a wrong correction is out of reach. */
static bool bit_correct(char *text, size_t size) {
    unsigned char *bytes = (unsigned char *) text;
    for (size_t bit = 0; bit < 8 * size; bit++) {
        bytes[bit / 8] ^= (unsigned char) (1u << bit % 8);
        if (sum_find(text, size))
            return true;
        bytes[bit / 8] ^= (unsigned char) (1u << bit % 8);
    }
    return false;
}

bool home_file_correct(const fs_t *fs, const char *directory, const char *name) {
    char text[HOME_FILE_BYTES], path[LIMIT_PATH_BYTES + 16];
    size_t size;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    if (fs_load(fs, path, text, sizeof text - 1, &size) != 0)
        return false;
    text[size] = '\0';
    if (sum_find(text, size) || !bit_correct(text, size))
        return false;
    char *slash = strrchr(path, '/');
    *slash = '\0';
    return fs_replace(fs, path, slash + 1, text, size) == 0;
}

/* ---- identity ---- */

bool home_identity_covers(const home_identity_t *identity, uint64_t level) {
    return level < CLUSTER_VERSION_5 || level <= identity->level;
}

int home_identity_save(const fs_t *fs, const char *directory, const home_identity_t *identity) {
    char text[HOME_FILE_BYTES];
    uint64_t version = identity->level < CLUSTER_VERSION_5 ? 1 : identity->level;
    size_t size = (size_t) snprintf(
        text, sizeof text, "drax-identity %" PRIu64 "\ncluster %" PRIu64 "\nnode %" PRIu64 "\n%s",
        version, identity->cluster, identity->node, identity->restored ? "restored\n" : "");
    if (identity->unstarted)
        size += (size_t) snprintf(text + size, sizeof text - size, "unstarted\n");
    if (identity->machine)
        size += (size_t) snprintf(text + size, sizeof text - size, "machine %" PRIu64 "\n",
                                  identity->machine);
    if (identity->hint.index == 1)
        size += (size_t) snprintf(text + size, sizeof text - size, "founded %" PRIu64 "\n",
                                  identity->hint.level);
    for (size_t i = 0; i < identity->hint.count; i++) {
        const member_t *member = &identity->hint.members[i];
        size += (size_t) snprintf(text + size, sizeof text - size, "member %" PRIu64 " %d %s %s\n",
                                  member->id, (int) member->role, member->addr, member->raft_addr);
    }
    return text_save(fs, directory, "identity", text, size, sizeof text);
}

static bool member_parse(const char *line, member_t *out) {
    int role;
    memset(out, 0, sizeof *out);
    if (sscanf(line, "member %" SCNu64 " %d %261s %261s", &out->id, &role, out->addr,
               out->raft_addr) != 4)
        return false;
    out->role = (member_role_t) role;
    return out->id != 0 && (role == MEMBER_VOTER || role == MEMBER_LEARNER) &&
           address_valid(out->addr) && address_valid(out->raft_addr);
}

static int identity_parse(const char *text, home_identity_t *out) {
    uint64_t version = 0;
    int fields = sscanf(text, "drax-identity %" SCNu64 "\ncluster %" SCNu64 "\nnode %" SCNu64 "\n",
                        &version, &out->cluster, &out->node);
    if (version > LEVEL_LAST)
        return DRAX_EVERSION;
    if (fields != 3 || (version != 1 && version < CLUSTER_VERSION_5))
        return DRAX_ECORRUPT;
    out->level = version == 1 ? 0 : version;
    out->restored = strstr(text, "\nrestored\n") != NULL;
    out->unstarted = strstr(text, "\nunstarted\n") != NULL;
    const char *machine = strstr(text, "\nmachine ");
    if (machine && sscanf(machine, "\nmachine %" SCNu64 "\n", &out->machine) != 1)
        return DRAX_ECORRUPT;
    const char *founded = strstr(text, "\nfounded ");
    if (founded && sscanf(founded, "\nfounded %" SCNu64 "\n", &out->hint.level) != 1)
        return DRAX_ECORRUPT;
    out->hint.index = founded ? 1 : 0;
    for (char *line = strstr(text, "\nmember "); line; line = strstr(line + 1, "\nmember ")) {
        if (out->hint.count == LIMIT_MEMBERS ||
            !member_parse(line + 1, &out->hint.members[out->hint.count]))
            return DRAX_ECORRUPT;
        out->hint.count++;
    }
    return out->node || !out->cluster ? 0 : DRAX_ECORRUPT;
}

int home_identity_load(const fs_t *fs, const char *directory, home_identity_t *out) {
    char text[HOME_FILE_BYTES];
    memset(out, 0, sizeof *out);
    int rc = text_load(fs, directory, "identity", text, sizeof text);
    return rc ? rc : identity_parse(text, out);
}

int home_identity_peek(const fs_t *fs, const char *directory, home_identity_t *out) {
    char text[HOME_FILE_BYTES];
    size_t size;
    memset(out, 0, sizeof *out);
    int rc = text_read(fs, directory, "identity", text, sizeof text, &size);
    if (rc)
        return rc;
    return sum_find(text, size) || bit_correct(text, size) ? identity_parse(text, out)
                                                           : DRAX_ECORRUPT;
}

/* ---- confirming a restore ---- */

int home_confirmed_save(const fs_t *fs, const char *directory, uint64_t cluster) {
    char name[40];
    snprintf(name, sizeof name, HOME_CONFIRMED_FORMAT, cluster);
    return fs_replace(fs, directory, name, "", 0);
}

static int name_visit(void *wanted, const char *name) {
    return strcmp(wanted, name) == 0 ? DRAX_EEXIST : 0;
}

bool home_confirmed(const fs_t *fs, const char *directory, uint64_t cluster) {
    char name[40];
    snprintf(name, sizeof name, HOME_CONFIRMED_FORMAT, cluster);
    return fs->list(fs->self, directory, name_visit, name) == DRAX_EEXIST;
}

/* ---- the state in force ---- */

#define DISCARDED_NAME "DISCARDED"

int home_state_discard(const fs_t *fs, const char *directory, uint64_t number) {
    const home_current_t next = {.number = number + 1};
    char path[LIMIT_PATH_BYTES];
    home_state_path(path, directory, next.number);
    int rc = fs->mkdir(fs->self, path);
    if (rc == 0)
        rc = fs_replace(fs, path, DISCARDED_NAME, "", 0);
    return rc ? rc : home_current_save(fs, directory, &next);
}

bool home_state_discarded(const fs_t *fs, const char *directory, uint64_t number) {
    char path[LIMIT_PATH_BYTES], name[] = DISCARDED_NAME;
    home_state_path(path, directory, number);
    return fs->list(fs->self, path, name_visit, name) == DRAX_EEXIST;
}

int home_current_save(const fs_t *fs, const char *directory, const home_current_t *current) {
    char text[256], states[LIMIT_PATH_BYTES];
    home_states_path(states, directory);
    size_t size =
        (size_t) snprintf(text, sizeof text,
                          "drax-state 1\nnumber %" PRIu64 "\nindex %" PRIu64 "\nterm %" PRIu64 "\n",
                          current->number, current->index, current->term);
    return text_save(fs, states, "CURRENT", text, size, sizeof text);
}

int home_current_load(const fs_t *fs, const char *directory, home_current_t *out) {
    char text[256], states[LIMIT_PATH_BYTES];
    home_states_path(states, directory);
    memset(out, 0, sizeof *out);
    int rc = text_load(fs, states, "CURRENT", text, sizeof text);
    if (rc)
        return rc;
    if (sscanf(text, "drax-state 1\nnumber %" SCNu64 "\nindex %" SCNu64 "\nterm %" SCNu64 "\n",
               &out->number, &out->index, &out->term) != 3)
        return DRAX_ECORRUPT;
    return 0;
}

#define DIFFERS_FORMAT(u64) "drax-differs 1\nnumber %" u64 "\nindex %" u64 "\ndigest %" u64 "\n"

int home_differs_save(const fs_t *fs, const char *directory, uint64_t number,
                      const message_digest_t *majority) {
    char text[128], states[LIMIT_PATH_BYTES];
    home_states_path(states, directory);
    size_t size = (size_t) snprintf(text, sizeof text, DIFFERS_FORMAT(PRIu64), number,
                                    majority->index, majority->digest);
    return text_save(fs, states, "DIFFERS", text, size, sizeof text);
}

bool home_differs(const fs_t *fs, const char *directory, uint64_t number,
                  message_digest_t *majority) {
    char text[128], states[LIMIT_PATH_BYTES];
    uint64_t named;
    message_digest_t noted = {0}; /* releases up to 0.9.0 write only the number */
    home_states_path(states, directory);
    if (text_load(fs, states, "DIFFERS", text, sizeof text) != 0 ||
        sscanf(text, DIFFERS_FORMAT(SCNu64), &named, &noted.index, &noted.digest) < 1 ||
        named != number)
        return false;
    *majority = noted;
    return true;
}

#define DAMAGE_FORMAT(u64)                                                                         \
    "drax-damage 1\nnumber %" u64 "\nstep %u\nindex %" u64 "\nrepaired %" u64 "\n"

int home_damage_save(const fs_t *fs, const char *directory, const home_damage_t *damage) {
    char text[256], states[LIMIT_PATH_BYTES];
    home_states_path(states, directory);
    size_t size = (size_t) snprintf(text, sizeof text, DAMAGE_FORMAT(PRIu64), damage->number,
                                    (unsigned) damage->step, damage->index, damage->repaired_s);
    return text_save(fs, states, "DAMAGE", text, size, sizeof text);
}

int home_damage_load(const fs_t *fs, const char *directory, home_damage_t *out) {
    char text[256], states[LIMIT_PATH_BYTES];
    unsigned step;
    home_states_path(states, directory);
    int rc = text_load(fs, states, "DAMAGE", text, sizeof text);
    if (rc)
        return rc;
    int fields =
        sscanf(text, DAMAGE_FORMAT(SCNu64), &out->number, &step, &out->index, &out->repaired_s);
    if (fields != 4 || step >= HOME_STEP_END)
        return DRAX_ECORRUPT;
    out->step = (home_step_t) step;
    return 0;
}

#define VERIFIED_FORMAT(u64) "drax-verified 1\npassed %" u64 "\n"

int home_verified_save(const fs_t *fs, const char *directory, uint64_t passed_s) {
    char text[128], states[LIMIT_PATH_BYTES];
    home_states_path(states, directory);
    size_t size = (size_t) snprintf(text, sizeof text, VERIFIED_FORMAT(PRIu64), passed_s);
    return text_save(fs, states, "VERIFIED", text, size, sizeof text);
}

uint64_t home_verified(const fs_t *fs, const char *directory) {
    char text[128], states[LIMIT_PATH_BYTES];
    uint64_t passed_s;
    home_states_path(states, directory);
    bool known = text_load(fs, states, "VERIFIED", text, sizeof text) == 0 &&
                 sscanf(text, VERIFIED_FORMAT(SCNu64), &passed_s) == 1;
    return known ? passed_s : 0;
}

void home_journal_path(char out[LIMIT_PATH_BYTES], const char *directory) {
    snprintf(out, LIMIT_PATH_BYTES, "%.4000s/journal", directory);
}

void home_commit_path(char out[LIMIT_PATH_BYTES], const char *directory) {
    snprintf(out, LIMIT_PATH_BYTES, "%.4000s/commit", directory);
}

void home_synced_path(char out[LIMIT_PATH_BYTES], const char *directory) {
    snprintf(out, LIMIT_PATH_BYTES, "%.4000s/synced", directory);
}

void home_states_path(char out[LIMIT_PATH_BYTES], const char *directory) {
    snprintf(out, LIMIT_PATH_BYTES, "%.4000s/state", directory);
}

void home_state_path(char out[LIMIT_PATH_BYTES], const char *directory, uint64_t number) {
    snprintf(out, LIMIT_PATH_BYTES, "%.4000s/state/%08" PRIu64, directory, number);
}
