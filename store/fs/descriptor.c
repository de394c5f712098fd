/* descriptor.c: opening a file waits while the process has no free file descriptor.
 *
 * A node whose actors are threads shares its descriptors with its clients' connections and with a
 * host program. A burst of connections can take the last one before the node closes some of them
 * (actors/life/port/connection_table.h). That must neither stop the node nor look like a failed
 * disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "store/fs/fs.h"

#define WAIT_MS 10000u
#define RETRY_MS 10u

bool fs_descriptor_await(int error, unsigned *waited_ms) {
    if ((error != EMFILE && error != ENFILE) || *waited_ms >= WAIT_MS)
        return error == EINTR;
    (void) usleep(RETRY_MS * 1000);
    *waited_ms += RETRY_MS;
    return true;
}

int fs_descriptor_open(const char *path, int flags) {
    for (unsigned waited_ms = 0;;) {
        int fd = open(path, flags | O_CLOEXEC, 0600);
        if (fd >= 0 || !fs_descriptor_await(errno, &waited_ms))
            return fd;
    }
}
