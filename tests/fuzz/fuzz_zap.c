/* fuzz_zap.c: arbitrary frames as a request to the ZAP handler.
 *
 *   input = { size:u8 byte{size} }
 *
 * Property: the local socket accepts only root, the node's user and the store's owner. The other
 * listeners require a public key, and the raft port accepts only the keys that it names.
 */
#include "broker/link/zap.h"
#include "tests/fuzz/fuzz.h"

enum { DOMAIN = 2, ADDRESS = 3, MECHANISM = 5, KEY = 6 };

static bool holds(slice_t frame, const char *text) {
    return frame.size && memmem(frame.data, frame.size, text, strlen(text));
}

static bool is(slice_t frame, const char *text) {
    return frame.size == strlen(text) && holds(frame, text);
}

/* Whether `address` has the text between the first two colons of `domain`, with those colons. */
static bool has_owner(slice_t address, slice_t domain) {
    assert(domain.data);
    const uint8_t *end = domain.data + domain.size, *first = memchr(domain.data, ':', domain.size);
    const uint8_t *last = first ? memchr(first + 1, ':', (size_t) (end - first - 1)) : NULL;
    return last && address.size &&
           memmem(address.data, address.size, first, (size_t) (last + 1 - first));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fuzz_input_t in = {{data, size}};
    slice_t frames[ZAP_FRAMES + 1] = {{0}};
    curve_key_t key;
    size_t count = 0;
    while (in.rest.size && count <= ZAP_FRAMES)
        frames[count++] = fuzz_short(&in);
    if (!zap_judge(frames, count, 7, &key))
        return 0;
    const size_t local_size = strlen(ZAP_DOMAIN_LOCAL);
    if (frames[DOMAIN].size >= local_size &&
        is((slice_t){frames[DOMAIN].data, local_size}, ZAP_DOMAIN_LOCAL)) {
        assert(holds(frames[ADDRESS], ":0:") || holds(frames[ADDRESS], ":7:") ||
               has_owner(frames[ADDRESS], frames[DOMAIN]));
        return 0;
    }
    assert(is(frames[MECHANISM], "CURVE") && frames[KEY].size == sizeof key.bytes);
    assert(memcmp(frames[KEY].data, key.bytes, sizeof key.bytes) == 0);
    curve_hex_t hex = curve_hex(&key);
    assert(is(frames[DOMAIN], ZAP_DOMAIN_CLIENT) || holds(frames[DOMAIN], hex.text));
    return 0;
}
