/* fuzz_keys.c: arbitrary bytes as a cluster secret file, and as a credentials file.
 *
 * Properties: a file that loads has the required key pairs, and no more than fit. An error is one
 * printable line that names the file.
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/error.h"
#include "broker/keys/keys.h"
#include "tests/fuzz/fuzz.h"

static const char *file_with(const uint8_t *data, size_t size) {
    static int file = -1;
    static char path[64];
    if (file < 0) {
        file = memfd_create("keys", MFD_CLOEXEC);
        (void) snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    }
    if (fchmod(file, 0600) != 0 || ftruncate(file, 0) != 0 ||
        pwrite(file, data, size, 0) != (ssize_t) size)
        abort();
    return path;
}

static void refusal_check(int rc, const char *detail, const char *path) {
    assert(rc == DRAX_ECONFIG && strstr(detail, path));
    for (const char *at = detail; *at; at++)
        assert(isprint((unsigned char) *at));
}

static bool fits(size_t count) {
    return count >= 1 && count <= KEYS_AT_ONCE;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static keys_t keys;
    static credentials_t credentials;
    const char *path = file_with(data, size);
    char detail[512] = "";
    int rc = credentials_load(&credentials, path, detail, sizeof detail);
    if (rc) {
        refusal_check(rc, detail, path);
        return 0;
    }
    assert(fits(credentials.keys.server_count) && pair_valid(&credentials.keys.own));
    assert(memchr(credentials.endpoints, 0, sizeof credentials.endpoints));
    rc = keys_load(&keys, path, detail, sizeof detail);
    if (rc)
        refusal_check(rc, detail, path);
    else
        assert(credentials.of_node && fits(keys.node.count) && fits(keys.server.count));
    return 0;
}
