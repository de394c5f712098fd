/* local.c: see local.h. */
#include "broker/keys/local.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>

int local_endpoint(char out[ENDPOINT_BYTES], const char *home) {
    if (strlen(home) + sizeof "/" LOCAL_SOCKET <= sizeof((struct sockaddr_un){0}).sun_path) {
        snprintf(out, ENDPOINT_BYTES, "ipc://%s/" LOCAL_SOCKET, home);
        return -1;
    }
    int fd = open(home, O_PATH | O_DIRECTORY | O_CLOEXEC);
    snprintf(out, ENDPOINT_BYTES, "ipc:///proc/self/fd/%d/" LOCAL_SOCKET, fd);
    return fd;
}
