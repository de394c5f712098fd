/* test_lines.c: the queues of a line are bounded and fair, and wake their client. */
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "actors/life/host/lines.h"
#include "actors/life/port/outgoing.h"
#include "broker/error.h"
#include "tests/support/test.h"

typedef struct {
    lines_t *lines;
    line_t *one, *other;
    int wake_fd; /* of both */
} fixture_t;

static int setup(void **state) {
    static fixture_t f;
    f.wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (lines_new(&f.lines) != 0)
        return -1;
    f.one = line_open(f.lines, f.wake_fd);
    f.other = line_open(f.lines, f.wake_fd);
    *state = &f;
    return 0;
}

static int teardown(void **state) {
    fixture_t *f = *state;
    line_close(f->one);
    line_close(f->other);
    lines_destroy(&f->lines);
    return close(f->wake_fd);
}

static eventfd_t wake_ups(const fixture_t *f) {
    eventfd_t count;
    return eventfd_read(f->wake_fd, &count) == 0 ? count : 0;
}

static envelope_t *request_expect(const fixture_t *f, char expected) {
    envelope_t *envelope;
    payload_t *request;
    assert_true(lines_take(f->lines, &envelope, &request));
    assert_int_equal(payload_data(request)[0], expected);
    payload_unref(&request);
    return envelope;
}

static void a_full_line_delays_no_other_and_hears_of_room(void **state) {
    const fixture_t *f = *state;
    size_t count = 0;
    while (count < 100'000 && line_send(f->one, "a", 1))
        count++;
    assert_in_range(count, 4096, 10'000);
    assert_true(line_send(f->other, "b", 1));
    assert_int_equal(wake_ups(f), 0);
    free(request_expect(f, 'a'));
    free(request_expect(f, 'b'));
    assert_int_equal(wake_ups(f), 1);
    assert_true(line_send(f->one, "a", 1));
    lines_end(f->lines);
    assert_false(line_send(f->other, "b", 1));
}

static void unread_responses_are_bounded(void **state) {
    static const uint8_t large[OUTGOING_CLIENT_BYTES / 2];
    fixture_t *f = *state;
    assert_true(line_send(f->one, "a", 1));
    envelope_t *envelope = request_expect(f, 'a');
    const slice_t response = {large, sizeof large};
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(lines_respond(f->lines, envelope, response, nullptr), 0);
    assert_int_equal(lines_respond(f->lines, envelope, response, nullptr), DRAX_EAGAIN);
    assert_int_equal(wake_ups(f), 1);
    assert_false(line_is_readable(f->other));
    zmq_msg_t message;
    assert_true(line_receive(f->one, &message));
    assert_int_equal(zmq_msg_size(&message), sizeof large);
    assert_int_equal(zmq_msg_close(&message), 0);
    assert_int_equal(lines_respond(f->lines, envelope, response, nullptr), 0);
    line_close(f->one);
    f->one = line_open(f->lines, f->wake_fd);
    assert_int_equal(lines_respond(f->lines, envelope, response, nullptr), DRAX_ENOTFOUND);
    free(envelope);
}

int main() {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_full_line_delays_no_other_and_hears_of_room, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(unread_responses_are_bounded, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
