/* mounts.c: see mounts.h. */
#include "store/home/mounts.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/thread.h"
#include "store/fs/fs.h"
#include "store/hash.h"
#include "store/home/claim.h"

constexpr time_t NOTE_WAIT_S = 2;

typedef struct note {
    char folder[LIMIT_PATH_BYTES];
    char point[HOME_FOLDER_BYTES]; /* as home_folder_resolve gives it */
    uint64_t machine;
} note_t;

/* Several machines may share the folder, as a home directory on NFS. Not all have an id. */
static uint64_t machine_hash(void) {
    char id[64];
    size_t size = 0;
    return fs_load(fs_posix(), "/etc/machine-id", id, sizeof id, &size) ? 0 : XXH3_64bits(id, size);
}

static layout_path_t note_path(const note_t *self) {
    char name[32];
    const uint64_t hash = XXH3_64bits_withSeed(self->point, strlen(self->point), self->machine);
    (void) snprintf(name, sizeof name, "mount-%016llx", (unsigned long long) hash);
    return layout_path(self->folder, name);
}

/* Begins with `point` at the directory `path`. */
static void note_begin(note_t *out, const settings_t *settings, const char *path) {
    memcpy(out->folder, settings->mount_notes, sizeof out->folder);
    home_folder_resolve(path, out->point);
    out->machine = machine_hash();
}

static bool is_root(const char *folder) {
    return !folder[1];
}

static void parent_take(char *folder) {
    ((char *) memrchr(folder, '/', strlen(folder) - 1))[1] = '\0';
}

static bool is_mount_point(const char *folder) {
    struct stat own, parent;
    return stat(folder, &own) == 0 && stat(layout_path(folder, "..").text, &parent) == 0 &&
           own.st_dev != parent.st_dev;
}

/* Takes the note. A node must start without it, so failures are ignored. */
static void *note_write(void *hint) {
    note_t *self = hint;
    char folder[HOME_FOLDER_BYTES];
    home_folder_resolve(self->folder, folder);
    const bool goes_with_disk = strncmp(folder, self->point, strlen(self->point)) == 0;
    const int fd = goes_with_disk || home_directories_make(self->folder) != 0
                       ? -1
                       : open(note_path(self).text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void) dprintf(fd, "%s\n", self->point);
        (void) fsync(fd);
        (void) close(fd);
    }
    free(self);
    return nullptr;
}

void home_mount_note(const settings_t *settings) {
    note_t *note = settings->mount_notes[0] ? malloc(sizeof *note) : nullptr;
    if (!note)
        return;
    note_begin(note, settings, settings->home);
    while (!is_root(note->point) && !is_mount_point(note->point))
        parent_take(note->point);
    pthread_t thread;
    if (is_root(note->point) || !thread_start(&thread, note_write, note)) {
        free(note);
        return;
    }
    if (pthread_timedjoin_np(thread, nullptr,
                             &(struct timespec){.tv_sec = time(nullptr) + NOTE_WAIT_S}) != 0)
        (void) pthread_detach(thread);
}

int home_mount_check(const settings_t *settings, const home_survey_t *survey, char *detail,
                     size_t detail_size) {
    if (!settings->mount_notes[0] || (survey->kind != HOME_EMPTY && survey->kind != HOME_REMAINS))
        return 0;
    note_t note; /* member/ may be the mount point */
    note_begin(&note, settings, layout_path(settings->data_directory, LAYOUT_NESTED_HOME).text);
    for (; !is_root(note.point); parent_take(note.point)) {
        if (is_mount_point(note.point) || access(note_path(&note).text, F_OK) != 0)
            continue;
        (void) snprintf(detail, detail_size,
                        "the data directory %s has no store, and the disk that was mounted on %s "
                        "is missing. Mount it. To start a new, empty store instead, remove %s",
                        settings->data_directory, note.point, note_path(&note).text);
        return DRAX_EAGAIN;
    }
    return 0;
}
