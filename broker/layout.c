/* layout.c: see layout.h. */
#include "broker/layout.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NESTED_SUFFIX "/" LAYOUT_NESTED_HOME
#define LINK_TARGET LAYOUT_NESTED_HOME "/run"

layout_path_t layout_path(const char *folder, const char *name) {
    layout_path_t path;
    if (snprintf(path.text, sizeof path.text, "%s/%s", folder, name) >= (int) sizeof path.text)
        path.text[0] = '\0';
    return path;
}

static bool has(const char *data, const char *name, mode_t type) {
    struct stat status;
    return stat(layout_path(data, name).text, &status) == 0 && (status.st_mode & S_IFMT) == type;
}

/* Whether there is a flat store, or a takeover that has not ended. */
static bool has_other_data(const char *data) {
    return has(data, "identity", S_IFREG) || has(data, "state/CURRENT", S_IFREG) ||
           has(data, CONVERSION_NAME "/" ETCD_DATABASE, S_IFREG);
}

/* How much of `home` names its data directory, if an operator has given the nested home itself. */
static size_t data_size(const char *home) {
    const size_t suffix = strlen(NESTED_SUFFIX);
    size_t size = strlen(home);
    while (size > 0 && home[size - 1] == '/')
        size--;
    bool nested = size > suffix && strncmp(home + size - suffix, NESTED_SUFFIX, suffix) == 0;
    return nested ? size - suffix : strlen(home);
}

layout_t layout_of(const char *data, const char *home) {
    layout_t self = {.nested = strcmp(data, home) != 0};
    snprintf(self.data, sizeof self.data, "%s", data);
    snprintf(self.home, sizeof self.home, "%s", home);
    return self;
}

layout_t layout_find(const char *path) {
    if (has(path, LAYOUT_NESTED_HOME, S_IFDIR) && !has_other_data(path))
        return layout_of(path, layout_path(path, LAYOUT_NESTED_HOME).text);
    char data[LIMIT_PATH_BYTES];
    snprintf(data, sizeof data, "%.*s", (int) data_size(path), path);
    return layout_of(data, path);
}

layout_t layout_resolve(const layout_t *self) {
    char data[PATH_MAX], home[PATH_MAX];
    bool resolved = realpath(self->data, data) && realpath(self->home, home);
    return resolved && strlen(home) <= LIMIT_HOME_BYTES ? layout_of(data, home) : *self;
}

/* ---- the link ---- */

bool layout_is_link(int directory, const char *path) {
    char target[sizeof LINK_TARGET + 1] = "";
    return readlinkat(directory, path, target, sizeof target - 1) > 0 &&
           strcmp(target, LINK_TARGET) == 0;
}

bool layout_link_create(const char *data) {
    const layout_path_t link = layout_path(data, "run");
    if (layout_is_link(AT_FDCWD, link.text))
        return true;
    (void) rmdir(link.text);
    return symlink(LINK_TARGET, link.text) == 0;
}

void layout_link_remove(const char *data) {
    const layout_path_t link = layout_path(data, "run");
    if (layout_is_link(AT_FDCWD, link.text))
        (void) unlink(link.text);
}
