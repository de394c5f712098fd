/* test_host_plugin.c: the libraries, loaded and unloaded by a host that is not linked with them. */
#include <dlfcn.h>

#include "drax.h"
#include "tests/support/test.h"

/* Stands for another copy of libdrax that the host has: the loader finds this one first. */
int drax_new_in(drax_t **out, void *context, const char *endpoints, void (*released)(void *hint),
                void *hint) {
    (void) out, (void) context, (void) endpoints, (void) released, (void) hint;
    return DRAX_ERR_IN_USE;
}

static void a_copy_calls_its_own_functions(void **state) {
    (void) state;
    drax_t *drax;
    void *library = dlopen(DRAX_CLIENT, RTLD_NOW);
    assert_non_null(library);
    int (*make)(drax_t **, const char *) = dlsym(library, "drax_new");
    assert_int_equal(make(&drax, "no address"), DRAX_ERR_USAGE);
    assert_int_equal(dlclose(library), 0);
}

static void code_stays_for_threads_that_still_run(void **state) {
    (void) state;
    const char *const paths[] = {DRAX_CLIENT, DRAX_NODE};
    for (size_t i = 0; i < 2; i++) {
        void *library = dlopen(paths[i], RTLD_NOW);
        assert_non_null(library);
        assert_int_equal(dlclose(library), 0);
        assert_non_null(dlopen(paths[i], RTLD_NOW | RTLD_NOLOAD));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(code_stays_for_threads_that_still_run),
        cmocka_unit_test(a_copy_calls_its_own_functions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
