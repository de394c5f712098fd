# The functions with which a folder declares its tests.
#
# A folder finds its tests and their helpers by their file names, so an ordinary test needs no edit.
# Whatever is special about a test is in the CMakeLists.txt of its folder, and nowhere else.
#
# A test's ctest labels are the tiers that run it. By default, these are the first two:
#
#   test      ./run test: a quick pass through every part, without sanitizers
#   check     ./run check: with sanitizers; also slower tests, and those that need more packages
#   release   ./run release: long runs
#   thread    ./run tsan, which is a part of ./run check
#   precheck  ./run precheck: the manual's links and rows, and the registration of tests

add_custom_target(thread_tests) # the programs of the tier `thread`
add_custom_target(precheck_tests) # and of the tier `precheck`
add_dependencies(precheck_tests draxd drax_cli test_wire)

# drax_command_test(NAME COMMAND...): one ctest. All other functions add their tests with this one.
function(drax_command_test name)
  add_test(NAME ${name} COMMAND ${ARGN})
  # Nodes keep their witness files there, and not in the user's home directory.
  set(state ${CMAKE_BINARY_DIR}/Testing/state/${name})
  set_tests_properties(${name} PROPERTIES LABELS "test;check" TIMEOUT 600
                       ENVIRONMENT_MODIFICATION XDG_STATE_HOME=set:${state})
endfunction()

# drax_test(NAME SOURCE... LIBS target...): one cmocka program.
function(drax_test name)
  cmake_parse_arguments(ARG "" "" "LIBS" ${ARGN})
  add_executable(${name} ${ARG_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PRIVATE ${ARG_LIBS} PkgConfig::CMOCKA)
  drax_command_test(${name} ${name})
endfunction()

# drax_c_tests(GLOB... LIBS target...): a cmocka program for each file that has no program yet.
function(drax_c_tests)
  cmake_parse_arguments(ARG "" "" "LIBS" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS ${ARG_UNPARSED_ARGUMENTS})
  foreach(source ${sources})
    get_filename_component(name ${source} NAME_WE)
    if(NOT TARGET ${name})
      drax_test(${name} ${source} LIBS ${ARG_LIBS})
    endif()
  endforeach()
endfunction()

# drax_helpers(LIBRARY GLOB... [EXCEPT file...] LIBS target...): a library of the matching files,
# without the tests among them.
function(drax_helpers library)
  cmake_parse_arguments(ARG "" "" "EXCEPT;LIBS" ${ARGN})
  file(GLOB sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}
       ${ARG_UNPARSED_ARGUMENTS})
  list(FILTER sources EXCLUDE REGEX "(^|/)test_")
  list(REMOVE_ITEM sources ${ARG_EXCEPT})
  add_library(${library} STATIC ${sources})
  target_link_libraries(${library} PUBLIC ${ARG_LIBS})
endfunction()

# drax_python_test(NAME ARGUMENT... [IMPORTS folder...] [ENVIRONMENT name=value...]): runs Python in
# the current source folder. It can import from support/, cluster/ and these folders of tests/.
function(drax_python_test name)
  cmake_parse_arguments(ARG "" "" "IMPORTS;ENVIRONMENT" ${ARGN})
  set(path support cluster ${ARG_IMPORTS})
  list(TRANSFORM path PREPEND ${CMAKE_SOURCE_DIR}/tests/)
  list(JOIN path : path)
  set(environment DRAX_BIN=${CMAKE_BINARY_DIR}/bin PYTHONPATH=${path} ${ARG_ENVIRONMENT})
  drax_command_test(${name} ${DRAX_PYTHON} -B ${ARG_UNPARSED_ARGUMENTS})
  set_tests_properties(${name} PROPERTIES ENVIRONMENT "${environment}"
                       WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endfunction()

# drax_python_tests(PREFIX GLOB... [EXCEPT file...] [APART module.Class...] [IMPORTS ...]
# [ENVIRONMENT ...]): the ctest PREFIX_MODULE for each file. A class that is set APART becomes the
# ctest PREFIX_MODULE_CLASS, so that it can run beside the rest of its module, or in another tier.
function(drax_python_tests prefix)
  cmake_parse_arguments(ARG "" "" "EXCEPT;APART;IMPORTS;ENVIRONMENT" ${ARGN})
  set(options IMPORTS ${ARG_IMPORTS} ENVIRONMENT ${ARG_ENVIRONMENT})
  file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${ARG_UNPARSED_ARGUMENTS})
  list(REMOVE_ITEM files ${ARG_EXCEPT})
  foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    string(REGEX REPLACE "[.]py$" "" module ${file})
    string(REPLACE / . module ${module})
    set(classes ${ARG_APART})
    list(FILTER classes INCLUDE REGEX "^${name}[.]")
    list(TRANSFORM classes REPLACE ".*[.]" "")
    if(classes)
      drax_python_test(${prefix}_${name} -m apart ${module} ${classes} ${options})
    else()
      drax_python_test(${prefix}_${name} -m unittest -v ${module} ${options})
    endif()
    foreach(class ${classes})
      drax_python_test(${prefix}_${name}_${class} -m unittest -v ${module}.${class} ${options})
    endforeach()
  endforeach()
endfunction()

# drax_tests_set(REGEX [OPTION...]): changes the tests of this folder whose whole name matches.
#
#   TIER name        Only this tier runs them.
#   LONGER           ./run release runs them too, with larger amounts in their environment. Their
#                    time limit is left to the tier.
#   THREADS          They have threads of Drax in one process, so the tier `thread` runs them too.
#   PRECHECK         They take seconds and start no node, so the tier `precheck` runs them too.
#   PROPERTY value   Any property of ctest. For example, the tests with the highest COST start
#                    first, so give a long test its seconds as its COST.
function(drax_tests_set regex)
  cmake_parse_arguments(ARG "LONGER;THREADS;PRECHECK" "TIER" "" ${ARGN})
  get_property(tests DIRECTORY PROPERTY TESTS)
  list(FILTER tests INCLUDE REGEX "^(${regex})$")
  if(NOT tests)
    message(FATAL_ERROR "no test matches ${regex}")
  endif()
  if(ARG_TIER)
    set_property(TEST ${tests} PROPERTY LABELS ${ARG_TIER})
  endif()
  if(ARG_LONGER)
    set_property(TEST ${tests} APPEND PROPERTY LABELS release)
    set_property(TEST ${tests} PROPERTY TIMEOUT)
  endif()
  if(ARG_THREADS)
    set_property(TEST ${tests} APPEND PROPERTY LABELS thread)
    add_dependencies(thread_tests ${tests})
  endif()
  if(ARG_PRECHECK)
    set_property(TEST ${tests} APPEND PROPERTY LABELS precheck)
  endif()
  if(ARG_UNPARSED_ARGUMENTS)
    set_tests_properties(${tests} PROPERTIES ${ARG_UNPARSED_ARGUMENTS})
  endif()
endfunction()
