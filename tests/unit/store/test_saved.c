/* test_saved.c: writing a snapshot file. */
#include <signal.h>
#include <stdio.h>
#include <sys/resource.h>

#include "store/home/saved.h"
#include "tests/support/test.h"

/* A download begins again while the stream buffers bytes that the disk refuses. The stream then
 * keeps its position, so the new header would follow a hole. */
static void a_restart_fails_if_the_stream_cannot_seek(void **state) {
    (void) state;
    char detail[256] = "";
    saved_t saved = {
        .path = "file", .file = tmpfile(), .detail = detail, .detail_size = sizeof detail};
    require(saved.file);
    assert_int_equal(saved_begin(&saved), 0);
    assert_int_equal(saved_add(&saved, slice_of_text("written")), 0);
    assert_int_equal(saved_flush(&saved), 0);
    assert_int_equal(saved_add(&saved, slice_of_text("buffered")), 0);

    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    (void) signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1, before.rlim_max}), 0);
    int rc = saved_begin(&saved);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    (void) fclose(saved.file);
    assert_int_not_equal(rc, 0);
    assert_string_equal(detail, "file: File too large");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_restart_fails_if_the_stream_cannot_seek),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
