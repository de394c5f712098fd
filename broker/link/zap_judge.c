/* zap_judge.c: decides whether to accept a connection; see zap.h.
 *
 *   request = "1.0" id domain address routing-id mechanism [key]      one frame each
 *   address = HOST ":" UID ":" GID ":" PID                            for ipc, from the kernel
 */
#include <stdio.h>
#include <string.h>

#include "broker/link/zap.h"

enum { VERSION, ID, DOMAIN, ADDRESS, ROUTING_ID, MECHANISM, KEY };

static bool begins(slice_t frame, const char *text) {
    return frame.size >= strlen(text) && memcmp(frame.data, text, strlen(text)) == 0;
}

static bool equals(slice_t frame, const char *text) {
    return frame.size == strlen(text) && begins(frame, text);
}

/* The part ":UID:" of an address or a domain, or nothing. */
static slice_t uid_of(slice_t frame) {
    const uint8_t *first = frame.size ? memchr(frame.data, ':', frame.size) : NULL;
    const size_t rest = first ? frame.size - (size_t) (first + 1 - frame.data) : 0;
    const uint8_t *last = rest ? memchr(first + 1, ':', rest) : NULL;
    return last ? (slice_t){first, (size_t) (last + 1 - first)} : slice_of_text("");
}

static bool local_admits(slice_t domain, slice_t address, uint32_t own_uid) {
    const slice_t uid = uid_of(address);
    char own[16];
    snprintf(own, sizeof own, ":%u:", own_uid);
    return equals(uid, ":0:") || equals(uid, own) ||
           (uid.size && slice_compare(uid, uid_of(domain)) == 0);
}

static bool domain_lists(slice_t domain, const curve_key_t *key) {
    curve_hex_t hex = curve_hex(key);
    for (size_t at = strlen(ZAP_DOMAIN_NODE); at < domain.size; at += CURVE_HEX_DIGITS)
        if (begins((slice_t){domain.data + at, domain.size - at}, hex.text))
            return true;
    return false;
}

bool zap_judge(const slice_t *frames, size_t count, uint32_t own_uid, curve_key_t *key) {
    *key = (curve_key_t){{0}};
    if (count <= MECHANISM || !equals(frames[VERSION], "1.0"))
        return false;
    if (begins(frames[DOMAIN], ZAP_DOMAIN_LOCAL))
        return local_admits(frames[DOMAIN], frames[ADDRESS], own_uid);
    if (count != ZAP_FRAMES || !equals(frames[MECHANISM], "CURVE") ||
        frames[KEY].size != CURVE_KEY_BYTES)
        return false;
    memcpy(key->bytes, frames[KEY].data, CURVE_KEY_BYTES);
    return equals(frames[DOMAIN], ZAP_DOMAIN_CLIENT) ||
           (begins(frames[DOMAIN], ZAP_DOMAIN_NODE) && domain_lists(frames[DOMAIN], key));
}
