/* layout.c: see layout.h. */
#include "broker/layout.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NESTED_SUFFIX "/" LAYOUT_NESTED_HOME
#define LINK_TARGET LAYOUT_NESTED_HOME "/run"

/* A path that does not fit becomes "", which names no file. */
static layout_path_t path_join(const char *start, const char *end) {
    layout_path_t path;
    if (snprintf(path.text, sizeof path.text, "%s%s", start, end) >= (int) sizeof path.text)
        path.text[0] = '\0';
    return path;
}

static bool has(const char *data, const char *name, mode_t type) {
    struct stat status;
    return stat(path_join(data, name).text, &status) == 0 && (status.st_mode & S_IFMT) == type;
}

/* Whether there is a flat store, or a takeover that has not ended. */
static bool has_other_data(const char *data) {
    return has(data, "/identity", S_IFREG) || has(data, "/state/CURRENT", S_IFREG) ||
           has(data, "/" CONVERSION_NAME "/" ETCD_DATABASE, S_IFREG);
}

layout_path_t layout_home(const char *data) {
    bool nested = has(data, NESTED_SUFFIX, S_IFDIR) && !has_other_data(data);
    return path_join(data, nested ? NESTED_SUFFIX : "");
}

bool layout_is_nested(const char *home) {
    const size_t size = strlen(home), suffix = strlen(NESTED_SUFFIX);
    return size > suffix && strcmp(home + size - suffix, NESTED_SUFFIX) == 0;
}

layout_path_t layout_data_directory(const char *home) {
    layout_path_t data = path_join(home, "");
    if (layout_is_nested(data.text))
        data.text[strlen(data.text) - strlen(NESTED_SUFFIX)] = '\0';
    return data;
}

/* ---- the link ---- */

bool layout_is_link(int directory, const char *path) {
    char target[sizeof LINK_TARGET + 1] = "";
    return readlinkat(directory, path, target, sizeof target - 1) > 0 &&
           strcmp(target, LINK_TARGET) == 0;
}

bool layout_link_create(const char *data) {
    const layout_path_t link = path_join(data, "/run");
    if (layout_is_link(AT_FDCWD, link.text))
        return true;
    (void) rmdir(link.text);
    return symlink(LINK_TARGET, link.text) == 0;
}

void layout_link_remove(const char *data) {
    const layout_path_t link = path_join(data, "/run");
    if (layout_is_link(AT_FDCWD, link.text))
        (void) unlink(link.text);
}
