/* test_etcd_results.c: the result of a write becomes a response without a copy of its pairs. */
#include "actors/etcd/services/kv/kv.h"
#include "tests/support/test.h"

static void previous_pairs_stay_in_their_message(void **state) {
    (void) state;
    buffer_t message = {0};
    pack_map(&message, 1);
    pack_str(&message, "previous");
    pack_array(&message, 1);
    pack_map(&message, 1);
    pack_str(&message, "value");
    pack_bin(&message, "v", 1);
    fields_t result;
    pair_list_t previous = {0};
    Etcd__DeleteRangeResponse response;
    assert_true(fields_open(&result, (slice_t){message.data, message.size}));
    assert_true(delete_response_read(&response, &result, &previous));
    assert_int_equal(response.n_prev_kvs, 1);
    assert_ptr_equal(response.prev_kvs[0]->value.data, message.data + message.size - 1);
    pair_list_free(&previous);
    buffer_free(&message);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(previous_pairs_stay_in_their_message)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
