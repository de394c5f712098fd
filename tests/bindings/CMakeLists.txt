# The bindings, installed from a git repository as a stranger would, on the libraries of this build.
set(preload "")
if(DRAX_SANITIZE)
  # Python and Go are not built with the sanitizer, whose library has to come first.
  execute_process(COMMAND ${CMAKE_C_COMPILER} -print-file-name=libasan.so
                  OUTPUT_VARIABLE asan OUTPUT_STRIP_TRAILING_WHITESPACE)
  set(preload ${asan}:libstdc++.so.6)
endif()
set(environment DRAX_BIN=${CMAKE_BINARY_DIR}/bin DRAX_PRELOAD=${preload}
    PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/cluster)
# One process, so that they are installed once.
add_test(NAME bindings COMMAND ${DRAX_PYTHON} -B -m unittest discover -v
         WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(bindings PROPERTIES COST 200 TIMEOUT 1500 ENVIRONMENT "${environment}")
