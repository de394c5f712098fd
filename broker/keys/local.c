/* local.c: see local.h. */
#include "broker/keys/local.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/layout.h"

int local_endpoint(char out[ENDPOINT_BYTES], const char *home, const char *name) {
    if (strlen(home) + strlen("/") + strlen(name) < sizeof((struct sockaddr_un){0}).sun_path) {
        snprintf(out, ENDPOINT_BYTES, "ipc://%s/%s", home, name);
        return -1;
    }
    int fd = open(home, O_PATH | O_DIRECTORY | O_CLOEXEC);
    snprintf(out, ENDPOINT_BYTES, "ipc:///proc/self/fd/%d/%s", fd, name);
    return fd;
}

static bool home_has(const char *home, const char *name) {
    char path[PATH_MAX + NAME_MAX];
    snprintf(path, sizeof path, "%s/%s", layout_find(home).home, name);
    return access(path, F_OK) == 0;
}

bool local_home_used(const char *home) {
    return home_has(home, "run");
}

bool local_home_encrypted(const char *home) {
    return home_has(home, LOCAL_KEYED_FILE);
}

bool local_home_unencrypted(const char *home) {
    return home_has(home, "journal") && !local_home_encrypted(home);
}
