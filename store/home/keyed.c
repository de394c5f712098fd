/* keyed.c: see keyed.h. */
#include "store/home/keyed.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/keys/local.h"
#include "store/fs/fs.h"
#include "store/home/owner.h"

typedef struct path {
    char text[LIMIT_PATH_BYTES + 8];
} path_t;

static path_t mark_path(const char *home) {
    path_t path;
    snprintf(path.text, sizeof path.text, "%s/" LOCAL_KEYED_FILE, home);
    return path;
}

bool home_keyed(const char *home) {
    return access(mark_path(home).text, F_OK) == 0;
}

int home_keyed_save(const char *home) {
    const fs_t *fs = fs_posix();
    int fd = open(mark_path(home).text, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return error_of_errno(errno);
    owner_give(home, mark_path(home).text);
    int rc = fsync(fd) == 0 ? 0 : error_of_errno(errno);
    (void) close(fd);
    return rc ? rc : fs->sync_dir(fs->self, home);
}

void home_keyed_remove(const char *home) {
    (void) unlink(mark_path(home).text);
}
