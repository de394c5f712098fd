/* growth.c: see growth.h. */
#include "actors/draxd/growth.h"

#include <unistd.h>

#include "broker/address.h"
#include "store/home/keyed.h"

static bool is_free(const settings_t *settings, const char *address, char *detail, size_t size) {
    const char *why = "another flag has that address";
    int fd = settings_address_taken(settings, address) ? -1 : address_listen(address, &why);
    if (fd < 0)
        snprintf(detail, size, "cannot listen on %s: %s", address, why);
    else
        (void) close(fd);
    return fd >= 0;
}

void growth_prepare(settings_t *settings, etcd_input_t input, const log_t *log) {
    char why[SETTINGS_ADVICE_BYTES] = "its cluster needs drax-cli key on first";
    settings_t growing;
    etcd_start_t start;
    input.grows = true;
    if (access(settings->key, F_OK) != 0)
        log_warning(log, "DRAX_KEY names no file. If this member has had others, it cannot "
                         "rejoin them without their cluster secret file");
    bool secured = home_keyed(settings->home) || home_takes_key(settings->home);
    if (secured && settings_load_etcd(&growing, &start, &input, why, sizeof why) == 0 &&
        is_free(&growing, growing.addr, why, sizeof why) &&
        is_free(&growing, growing.raft_addr, why, sizeof why))
        *settings = growing;
    else
        log_warning(log, "this member leaves its peer ports closed, and cannot grow: %s", why);
}
