/* member_folder.c: see member_folder.h. */
#include "store/home/member_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "store/fs/fs.h"
#include "store/home/owner.h"

static const char note[] = NOTE_START
    ", which has run here in the place of etcd.\n"
    "etcd cannot read that data, and fails to start here instead of serving an empty store.\n"
    "\n"
    "To go back to etcd with your data, stop Drax, and run these commands, where DATA_DIR is\n"
    "the value of --data-dir:\n"
    "\n"
    "    drax-cli snapshot save drax.snapshot --home DATA_DIR\n"
    "    drax-cli snapshot convert drax.snapshot drax.db\n"
    "    etcdutl snapshot restore drax.db --data-dir NEW_DIRECTORY\n"
    "\n"
    "Give the new directory to etcd's user, and start etcd on it. With several members\n"
    "or with logins, follow \"Go back to etcd\" in Drax's AS-ETCD.md instead.\n"
    "\n"
    "To start an empty etcd here, run draxd set-aside --home DATA_DIR.\n";

static const char *const folders[] = {ETCD_MEMBER_NAME, ETCD_MEMBER_NAME "/snap",
                                      LAYOUT_NESTED_HOME, ETCD_LOG_FOLDER};

int member_folder_make(const char *data) {
    const fs_t *fs = fs_posix();
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        layout_path_t folder = layout_path(data, folders[i]);
        if (mkdir(folder.text, 0700) == 0)
            owner_give(data, folder.text);
        else if (errno != EEXIST)
            return errno;
        if (fs->sync_dir(fs->self, dirname(folder.text)) != 0)
            return errno;
    }
    return 0;
}

static bool is_note(const char *data, const char *name) {
    const layout_path_t path = layout_path(data, name);
    char start[sizeof NOTE_START] = "";
    struct stat status;
    if (lstat(path.text, &status) != 0 || !S_ISREG(status.st_mode))
        return false;
    int fd = fs_descriptor_open(path.text, O_RDONLY);
    if (fd < 0)
        return false;
    bool same = read(fd, start, sizeof start - 1) > 0 && strcmp(start, NOTE_START) == 0;
    (void) close(fd);
    return same;
}

void member_folder_remove(const char *data) {
    layout_link_remove(data);
    if (is_note(data, NESTED_NOTE))
        (void) unlink(layout_path(data, NESTED_NOTE).text);
    for (size_t i = sizeof folders / sizeof *folders; i-- > 0;)
        (void) rmdir(layout_path(data, folders[i]).text);
}

int member_note_write(const layout_t *layout) {
    const fs_t *fs = fs_posix();
    const bool nested = layout->nested;
    const layout_path_t path = layout_path(layout->data, nested ? NESTED_NOTE : ETCD_MEMBER_NAME);
    struct stat status;
    if (!nested)
        (void) rmdir(path.text); /* only if it is empty, as after rm -r member/snap member/wal */
    if (lstat(path.text, &status) == 0)
        return S_ISREG(status.st_mode) ? 0 : DRAX_EEXIST;
    int rc = fs->sync_dir(fs->self, layout->home);
    const int error = rc == 0 && nested ? member_folder_make(layout->data) : 0;
    if (rc || error)
        return rc ? rc : error_of_errno(error);
    layout_path_t folder = path;
    rc = fs_replace(fs, dirname(folder.text), nested ? NESTED_NOTE_NAME : ETCD_MEMBER_NAME, note,
                    sizeof note - 1);
    if (rc == 0)
        owner_give_new(layout->home, path.text);
    return rc;
}

const char *member_note_find(const char *data) {
    if (is_note(data, ETCD_MEMBER_NAME))
        return ETCD_MEMBER_NAME;
    return is_note(data, NESTED_NOTE) ? NESTED_NOTE : NULL;
}
