/* fuzz_zap.c: arbitrary frames as a request to the ZAP handler.
 *
 *   input = { size:u8 byte{size} }
 *
 * Property: the local socket accepts only root and the node's user. The other listeners require a
 * public key, and the raft port accepts only the keys that it names.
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    fuzz_input_t in = {{data, size}};
    slice_t frames[ZAP_FRAMES + 1] = {{0}};
    curve_key_t key;
    size_t count = 0;
    while (in.rest.size && count <= ZAP_FRAMES)
        frames[count++] = fuzz_short(&in);
    if (!zap_judge(frames, count, 7, &key))
        return 0;
    if (is(frames[DOMAIN], ZAP_DOMAIN_LOCAL)) {
        assert(holds(frames[ADDRESS], ":0:") || holds(frames[ADDRESS], ":7:"));
        return 0;
    }
    assert(is(frames[MECHANISM], "CURVE") && frames[KEY].size == sizeof key.bytes);
    assert(memcmp(frames[KEY].data, key.bytes, sizeof key.bytes) == 0);
    curve_hex_t hex = curve_hex(&key);
    assert(is(frames[DOMAIN], ZAP_DOMAIN_CLIENT) || holds(frames[DOMAIN], hex.text));
    return 0;
}
