/* members_file.c: the file `members`, which keeps a membership apart from the state (home.h).
 *
 *   file   = sum:u64 applied:u64 index:u64 level:u64 keyed:u8 etcd_open:u8 0:u8{6} count:u64
 *            member{16} label{16}?                the labels are present from level 5 on
 *   member = id:u64 role:u32 addr:u8{262} raft_addr:u8{262}
 *   label  = ticket:u32 scheme:u8 name:u8{128}
 *
 * Numbers are little endian, texts end with a NUL, and unused slots are zeros. `sum` is the XXH3-64
 * of the rest, seeded with the journal's salt. The file is overwritten in place, and has three
 * blocks of 4 KiB with and without the labels, so that a full disk can take it.
 */
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "broker/error.h"
#include "store/bytes.h"
#include "store/home/home.h"

#define SLOTS 16u

/* It has only bytes, and so no padding. */
typedef struct members_file {
    uint8_t sum[8], applied[8], index[8], level[8], keyed, etcd_open, zeros[6], count[8];
    struct {
        uint8_t id[8], role[4];
        char addr[262], raft_addr[262];
    } members[SLOTS];
    struct {
        uint8_t ticket[4], scheme;
        char name[128];
    } labels[SLOTS];
} members_file_t;

static_assert(offsetof(members_file_t, labels) == 8624, "the size that releases up to 0.5.0 read");
static_assert(LIMIT_MEMBERS == SLOTS && LIMIT_ADDR_BYTES == 262 && LIMIT_MEMBER_NAME_BYTES == 128,
              "other limits need another layout");

#define NUMBER_WRITE(field, value) le_write(field, sizeof(field), value)
#define NUMBER_READ(field) le_read(field, sizeof(field))
/* `to` must be zeros. */
#define TEXT_COPY(to, from) memcpy(to, from, strnlen(from, sizeof(to) - 1))

static bool has_labels(const members_file_t *file) {
    return NUMBER_READ(file->level) >= CLUSTER_VERSION_5;
}

static size_t file_size(const members_file_t *file) {
    return has_labels(file) ? sizeof *file : offsetof(members_file_t, labels);
}

static uint64_t file_sum(const members_file_t *file, uint64_t salt) {
    const char *bytes = (const char *) file;
    return XXH3_64bits_withSeed(bytes + sizeof file->sum, file_size(file) - sizeof file->sum, salt);
}

static void config_write(members_file_t *out, const config_t *config) {
    *out = (members_file_t){.keyed = config->keyed, .etcd_open = config->etcd_open};
    NUMBER_WRITE(out->index, config->index);
    NUMBER_WRITE(out->level, config->level);
    NUMBER_WRITE(out->count, config->count);
    for (size_t i = 0; i < config->count; i++) {
        const member_t *member = &config->members[i];
        NUMBER_WRITE(out->members[i].id, member->id);
        NUMBER_WRITE(out->members[i].role, member->role);
        TEXT_COPY(out->members[i].addr, member->addr);
        TEXT_COPY(out->members[i].raft_addr, member->raft_addr);
        NUMBER_WRITE(out->labels[i].ticket, member->ticket);
        out->labels[i].scheme = (uint8_t) member->scheme;
        TEXT_COPY(out->labels[i].name, member->name);
    }
}

static int config_read(config_t *out, const members_file_t *file) {
    if (NUMBER_READ(file->count) > SLOTS)
        return DRAX_ECORRUPT;
    *out = (config_t){.index = NUMBER_READ(file->index),
                      .level = NUMBER_READ(file->level),
                      .keyed = file->keyed,
                      .etcd_open = file->etcd_open,
                      .count = NUMBER_READ(file->count)};
    for (size_t i = 0; i < out->count; i++) {
        member_t *member = &out->members[i];
        member->id = NUMBER_READ(file->members[i].id);
        member->role = (member_role_t) NUMBER_READ(file->members[i].role);
        TEXT_COPY(member->addr, file->members[i].addr);
        TEXT_COPY(member->raft_addr, file->members[i].raft_addr);
        if (!has_labels(file))
            continue;
        if (file->labels[i].scheme > PEER_SCHEME_HTTPS)
            return DRAX_ECORRUPT;
        member->ticket = (uint32_t) NUMBER_READ(file->labels[i].ticket);
        member->scheme = (peer_scheme_t) file->labels[i].scheme;
        TEXT_COPY(member->name, file->labels[i].name);
    }
    return 0;
}

int home_members_save(const fs_t *fs, const char *directory, uint64_t salt, uint64_t index,
                      const config_t *config) {
    char path[LIMIT_PATH_BYTES + 16];
    members_file_t content;
    config_write(&content, config);
    NUMBER_WRITE(content.applied, index);
    NUMBER_WRITE(content.sum, file_sum(&content, salt));
    snprintf(path, sizeof path, "%s/members", directory);
    fs_file_t *file;
    int rc = fs->open(fs->self, path, false, &file);
    bool created = rc == DRAX_ENOTFOUND;
    if (created)
        rc = fs->open(fs->self, path, true, &file);
    if (rc)
        return rc;
    rc = fs->pwritev(file, &(struct iovec){&content, file_size(&content)}, 1, 0);
    if (rc == 0)
        rc = fs->sync(file);
    fs->close(&file);
    return rc == 0 && created ? fs->sync_dir(fs->self, directory) : rc;
}

int home_members_load(const fs_t *fs, const char *directory, uint64_t salt, uint64_t *index,
                      config_t *config) {
    char path[LIMIT_PATH_BYTES + 16];
    members_file_t content = {0};
    size_t size;
    snprintf(path, sizeof path, "%s/members", directory);
    int rc = fs_load(fs, path, &content, sizeof content, &size);
    if (rc)
        return rc;
    if (size < file_size(&content) || NUMBER_READ(content.sum) != file_sum(&content, salt))
        return DRAX_ECORRUPT;
    *index = NUMBER_READ(content.applied);
    return config_read(config, &content);
}
