add_test(NAME docs_links
         COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/links.py ${CMAKE_SOURCE_DIR})
add_test(NAME docs_folders COMMAND ${DRAX_PYTHON} -B ${CMAKE_SOURCE_DIR}/tests/folders.py
         ${CMAKE_SOURCE_DIR}/docs/internals/architecture.md)
add_test(NAME docs_contributing
         COMMAND ${DRAX_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/contributing.py
         ${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR} $<TARGET_FILE:test_state>)

# The manual and its examples, run as they stand there, from an installed tree.
set(DRAX_TEST_CFLAGS "")
if(DRAX_SANITIZE)
  set(DRAX_TEST_CFLAGS "-fsanitize=address,undefined")
endif()
drax_tests_find(modules test_*.py)
foreach(module ${modules})
  add_test(NAME docs_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set(environment DRAX_BIN=${CMAKE_BINARY_DIR}/bin DRAX_CFLAGS=${DRAX_TEST_CFLAGS}
      PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster)
  set_tests_properties(docs_${module} PROPERTIES COST 60 TIMEOUT 600
                       ENVIRONMENT "${environment}")
endforeach()
