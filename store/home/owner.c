/* owner.c: see owner.h. */
#include "store/home/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/fs/fs.h"

/* Root in a container may lack these. Without the last two, it would lock itself out. */
static bool root_may_give(void) {
    const unsigned needed = 1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};
    return syscall(SYS_capget, &header, sets) == 0 && (sets[0].effective & needed) == needed;
}

owner_t owner_find(const char *home) {
    static const char *const data[] = {"identity", "journal", ETCD_DATABASE};
    if (geteuid() != 0)
        return (owner_t){0};
    struct stat status = {0};
    for (size_t i = 0; i < sizeof data / sizeof *data; i++)
        if (lstat(layout_path(home, data[i]).text, &status) == 0)
            break;
    return status.st_uid && root_may_give() ? (owner_t){status.st_uid, status.st_gid}
                                            : (owner_t){0};
}

bool owner_descriptor_give(int fd, owner_t owner) {
    struct stat status;
    if (fstat(fd, &status) != 0)
        return false;
    if (!owner.uid || status.st_uid != 0 || (!S_ISDIR(status.st_mode) && status.st_nlink != 1))
        return true;
    return fchownat(fd, "", owner.uid, owner.gid, AT_EMPTY_PATH) == 0 || errno == EPERM ||
           errno == EINVAL;
}

/* The home itself is often root's, with a mode or a group that lets the user in. */
static bool folder_is_of_store(int folder, const char *home, owner_t owner) {
    struct stat status, top;
    if (fstat(folder, &status) != 0)
        return false;
    return status.st_uid == owner.uid ||
           (stat(home, &top) == 0 && top.st_dev == status.st_dev && top.st_ino == status.st_ino);
}

/* What the caller expects at a name. Anything else may be root's, and renamed by the user. */
typedef enum { EXPECT_EMPTY, EXPECT_ANY, EXPECT_SOCKET } expect_t;

static bool is_expected(const struct stat *status, expect_t expect) {
    if (expect == EXPECT_SOCKET)
        return S_ISSOCK(status->st_mode);
    const bool is_old =
        S_ISLNK(status->st_mode) || (S_ISREG(status->st_mode) && status->st_size > 0);
    return expect == EXPECT_ANY || !is_old;
}

/* The check and the gift use one descriptor, so the user cannot swap the entry in between. */
static void name_give(int folder, const char *name, owner_t owner, expect_t expect) {
    struct stat status;
    const int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return;
    if (fstat(fd, &status) == 0 && is_expected(&status, expect))
        (void) owner_descriptor_give(fd, owner);
    (void) close(fd);
}

static void path_give(const char *home, const char *path, expect_t expect) {
    const int error = errno;
    const owner_t owner = owner_find(home);
    char copy[LIMIT_PATH_BYTES];
    snprintf(copy, sizeof copy, "%s", path);
    const int folder = owner.uid ? fs_descriptor_open(dirname(copy), O_PATH | O_DIRECTORY) : -1;
    if (folder >= 0) {
        const char *slash = strrchr(path, '/');
        if (folder_is_of_store(folder, home, owner))
            name_give(folder, slash ? slash + 1 : path, owner, expect);
        (void) close(folder);
    }
    errno = error;
}

void owner_give(const char *home, const char *path) {
    path_give(home, path, EXPECT_EMPTY);
}

void owner_give_new(const char *home, const char *path) {
    path_give(home, path, EXPECT_ANY);
}

static int socket_give(void *home, const char *name) {
    if (strstr(name, ".ipc"))
        path_give(home, layout_path(layout_path(home, "run").text, name).text, EXPECT_SOCKET);
    return 0;
}

void owner_give_sockets(const char *home) {
    const int error = errno;
    const fs_t *fs = fs_posix();
    if (owner_find(home).uid)
        (void) fs->list(fs->self, layout_path(home, "run").text, socket_give, (void *) home);
    errno = error;
}

int owner_home_refuse(int error, const char *home, const char *denied, char *detail,
                      size_t detail_size) {
    int rc = error_describe(error, detail, detail_size, "cannot use the data directory %s", home);
    if (error != EACCES)
        return rc;
    char copy[LIMIT_PATH_BYTES], *at = copy;
    struct stat status;
    snprintf(copy, sizeof copy, "%s", denied);
    for (; stat(at, &status) != 0; at = dirname(at))
        if (strcmp(at, ".") == 0 || strcmp(at, "/") == 0)
            return rc;
    const size_t used = strlen(detail);
    snprintf(detail + used, detail_size - used,
             ". This process runs as uid %u, and %s has uid %u, gid %u and mode %04o. Run it as a "
             "user with access, or correct the owner or the mode",
             geteuid(), at, status.st_uid, status.st_gid, status.st_mode & ALLPERMS);
    return rc;
}

void owner_warn(const layout_t *layout, const log_t *log) {
    struct stat status;
    if (geteuid() != 0 || stat(layout->data, &status) != 0 || status.st_uid == 0 ||
        owner_find(layout->home).uid)
        return;
    log_warning(log,
                "the data directory belongs to uid %u, but this node's files are root's: before "
                "that user starts it again, run chown -R %u:%u %s",
                status.st_uid, status.st_uid, status.st_gid, layout->data);
}
