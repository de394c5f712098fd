# Runs at the end of an installation, so that a program that links libdrax starts at once.
#
# If the dynamic loader searches DRAX_LIBDIR, this updates its cache, except for a staged tree
# (DESTDIR), whose package does that itself. Any other directory is added to the pkg-config file,
# from which programs get it as their run path.

cmake_minimum_required(VERSION 4.4) # a script of its own: no policies are set here
set(libdir ${CMAKE_INSTALL_PREFIX}/${DRAX_LIBDIR})
find_program(DRAX_LDCONFIG ldconfig PATHS /sbin /usr/sbin NO_CACHE)
set(searched)
if(DRAX_LDCONFIG)
  execute_process(COMMAND ${DRAX_LDCONFIG} -v -N -X OUTPUT_VARIABLE listing ERROR_QUIET)
  string(REGEX MATCHALL "(^|\n)/[^:\n]*" listed "${listing}")
  foreach(directory ${listed})
    string(STRIP ${directory} directory)
    file(REAL_PATH ${directory} directory)
    list(APPEND searched ${directory})
  endforeach()
endif()

file(REAL_PATH ${libdir} directory)
if(NOT directory IN_LIST searched AND NOT CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(package $ENV{DESTDIR}${libdir}/pkgconfig/drax.pc)
  file(READ ${package} text)
  string(REPLACE " -ldrax\n" " -Wl,-rpath,\${libdir} -ldrax\n" text "${text}")
  file(WRITE ${package} "${text}")
elseif(DRAX_LDCONFIG AND "$ENV{DESTDIR}" STREQUAL "")
  execute_process(COMMAND ${DRAX_LDCONFIG} RESULT_VARIABLE status ERROR_QUIET)
  if(NOT status EQUAL 0)
    message(STATUS "Run ldconfig as root: until then programs that link libdrax do not start")
  endif()
endif()
