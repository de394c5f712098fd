/* test_queue.c: messages keep their order, and each sender has its own limit. */
#include "broker/error.h"
#include "broker/link/queue.h"
#include "tests/support/test.h"

static int push(link_queue_t *queue, actor_t from, uint64_t number) {
    return link_queue_push(queue,
                           &(message_t){.kind = MESSAGE_HELLO, .actor = from, .to_boot = number});
}

static void fills_and_empties(void **state) {
    link_queue_t *queue;
    message_t message;
    (void) state;
    assert_int_equal(link_queue_new(&queue), 0);
    for (uint64_t i = 0; i < LIMIT_LINK_QUEUE; i++)
        assert_int_equal(push(queue, ACTOR_RAFT, i), 0);
    assert_int_equal(push(queue, ACTOR_RAFT, 0), DRAX_EAGAIN);
    assert_int_equal(push(queue, ACTOR_GATEWAY, LIMIT_LINK_QUEUE), 0);
    assert_false(link_queue_is_empty(queue));
    for (uint64_t i = 0; i <= LIMIT_LINK_QUEUE; i++) {
        assert_int_equal(link_queue_pop(queue, &message), 0);
        assert_int_equal(message.to_boot, i);
    }
    assert_int_equal(link_queue_pop(queue, &message), DRAX_EAGAIN);
    assert_true(link_queue_is_empty(queue));
    assert_int_equal(push(queue, ACTOR_RAFT, 0), 0);
    assert_false(link_queue_is_empty(queue));
    link_queue_destroy(&queue);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(fills_and_empties)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
