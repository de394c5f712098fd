/* client_helper.h: what the tests of libdrax against a fake gateway share. */
#ifndef DRAX_TESTS_CLIENT_HELPER_H
#define DRAX_TESTS_CLIENT_HELPER_H

#include "broker/base/clock.h"
#include "drax.h"
#include "tests/support/gateway_fake.h"
#include "tests/support/test.h"

#define WATCH_ID 7

static inline drax_t *client(const char *endpoints, uint64_t timeout_ms) {
    drax_t *drax;
    assert_int_equal(drax_new(&drax, endpoints), 0);
    assert_int_equal(drax_timeout_set(drax, timeout_ms), 0);
    return drax;
}

/* Begins a notification of the watch. The caller adds `fields` fields. */
static inline buffer_t *notification(gateway_t *self, size_t fields) {
    buffer_t *out = &self->follow[self->follow_count++];
    pack_array(out, 3);
    pack_uint(out, 2);
    pack_str(out, "event");
    pack_array(out, 1);
    pack_map(out, fields + 1);
    answer_number(out, "watch", WATCH_ID);
    return out;
}

#endif
