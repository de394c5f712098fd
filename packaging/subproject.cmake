# Keeps Drax and a host project apart, if the host uses FetchContent or add_subdirectory. Drax
# follows the host's compiler, build type and sanitizers.
set(DRAX_IS_SUBPROJECT ON)

# The host's warnings, which may be errors, are meant for its own code. So are its headers.
string(APPEND CMAKE_C_FLAGS " -w")
string(APPEND CMAKE_CXX_FLAGS " -w")
set_property(DIRECTORY PROPERTY INCLUDE_DIRECTORIES "")
set(CMAKE_INCLUDE_CURRENT_DIR OFF) # broker/limits.h would hide <limits.h>

# project() gives our version to a host that has none, and CPack would put it on its packages.
if(DRAX_HOST_VERSION STREQUAL "")
  foreach(part "" _MAJOR _MINOR _PATCH _TWEAK)
    unset(CMAKE_PROJECT_VERSION${part} CACHE)
  endforeach()
endif()
