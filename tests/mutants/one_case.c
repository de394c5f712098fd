/* one_case.c: when it is preloaded, a cmocka program runs only the case that DRAX_TEST_CASE names.
 * cmocka 1.1.5 has no variable of its own for that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

__attribute__((constructor)) static void case_choose(void) {
    cmocka_set_test_filter(getenv("DRAX_TEST_CASE"));
}
