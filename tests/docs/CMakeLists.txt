drax_python_test(docs_links links.py ${CMAKE_SOURCE_DIR})
drax_python_test(docs_folders ../lint/folders.py
                 ${CMAKE_SOURCE_DIR}/docs/internals/architecture.md)
drax_tests_set("docs_(links|folders)" TIER test PRECHECK)

drax_python_test(docs_contributing
  contributing.py ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR} $<TARGET_FILE:test_state>)
drax_tests_set(docs_contributing TIER check)

# The manual and its examples, run as they stand there, from an installed tree.
drax_python_tests(docs test_*.py APART test_pages.TestWords
                  ENVIRONMENT DRAX_CFLAGS=${DRAX_TEST_CFLAGS})
drax_tests_set("docs_test_.*" TIER check COST 60)
drax_tests_set(docs_test_pages_TestWords PRECHECK)
