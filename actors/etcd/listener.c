/* listener.c: see listener.h. */
#include "actors/etcd/listener.h"

#include <errno.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "broker/address.h"

/* As in etcd, the umask decides who may connect. */
static int path_listen(const char *path, const char **why) {
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    const bool exists = access(path, F_OK) == 0;
    *why = address_path_probe(path);
    if (*why)
        return -1;
    (void) snprintf(name.sun_path, sizeof name.sun_path, "%s", path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        *why = strerror(errno);
        return -1;
    }
    if (exists)
        (void) unlink(path); /* the probe has found it stale */
    if (bind(fd, (struct sockaddr *) &name, sizeof name) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    *why = strerror(errno);
    (void) close(fd);
    return -1;
}

const char *etcd_listener_open(etcd_listener_t *out, const settings_t *settings,
                               const char *address) {
    const char *why = NULL;
    out->protocols = settings_etcd_protocols(settings, address);
    out->fd = address_is_path(address) ? path_listen(address, &why) : address_listen(address, &why);
    return out->fd < 0 ? why : NULL;
}

void etcd_listener_close(const etcd_listener_t *self) {
    struct sockaddr_un name = {0};
    socklen_t size = sizeof name;
    if (getsockname(self->fd, (struct sockaddr *) &name, &size) == 0 && name.sun_family == AF_UNIX)
        (void) unlink(name.sun_path);
    (void) close(self->fd);
}
