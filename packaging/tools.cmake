# Stops if a tool is older than tools.txt says. A CMake that is too old runs this file too.
set(DRAX_TOOLS_TABLE ${CMAKE_CURRENT_LIST_DIR}/tools.txt)

# drax_tool_check(NAME VERSION PROGRAM [ADVICE...])
function(drax_tool_check name version program)
  file(STRINGS ${DRAX_TOOLS_TABLE} row REGEX "^${name} ")
  string(REPLACE "${name} " "" minimum "${row}")
  if(version VERSION_LESS minimum)
    message(FATAL_ERROR "Drax needs this tool:\n"
      "  ${row} or later (found ${version} at ${program})\n"
      "docs/reference/INSTALL.md says how to get it, under \"The tools\".\n" ${ARGN})
  endif()
endfunction()

function(drax_compiler_check language)
  set(name GCC)
  if(CMAKE_${language}_COMPILER_ID STREQUAL "Clang")
    set(name clang)
  endif()
  drax_tool_check(${name} "${CMAKE_${language}_COMPILER_VERSION}" "${CMAKE_${language}_COMPILER}"
    "A build tree keeps its first compiler. To use a newer one, delete this file:\n"
    "  ${CMAKE_BINARY_DIR}/CMakeCache.txt\n")
endfunction()
