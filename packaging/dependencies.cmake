# Finds the libraries and tools that Drax is built with, and checks their versions. Everything that
# is missing or too old is reported in one message. The minimums admit RHEL 9 and Ubuntu 22.04, and
# docs/reference/INSTALL.md lists them. The results' names begin with DRAX_, because a host project
# shares CMake's cache with us, and may look for the same libraries.
include(CheckSymbolExists)

set(DRAX_MISSING "")
set(DRAX_MISSING_DEBIAN "")

# FOUND is the version that is installed, and is empty if there is none.
macro(drax_require name minimum found debian)
  if("${found}" STREQUAL "")
    string(APPEND DRAX_MISSING "  ${name} ${minimum} or later\n")
    list(APPEND DRAX_MISSING_DEBIAN ${debian})
  elseif("${found}" VERSION_LESS ${minimum})
    string(APPEND DRAX_MISSING "  ${name} ${minimum} or later (found ${found})\n")
    list(APPEND DRAX_MISSING_DEBIAN ${debian})
  endif()
endmacro()

# msgpack-c 6.0's pkg-config file names its include directory relative to its prefix, which CMake
# refuses.
function(drax_includes_make_absolute prefix)
  get_property(directories TARGET PkgConfig::${prefix} PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
  list(TRANSFORM directories PREPEND "${${prefix}_PREFIX}/" REGEX "^[^/]")
  set_property(TARGET PkgConfig::${prefix} PROPERTY INTERFACE_INCLUDE_DIRECTORIES ${directories})
endfunction()

# Defines the target PkgConfig::PREFIX for MODULE, or for one of the further names that follow it.
macro(drax_package prefix minimum debian module)
  if(PKG_CONFIG_FOUND)
    pkg_search_module(${prefix} QUIET IMPORTED_TARGET ${module} ${ARGN})
  endif()
  if(${prefix}_FOUND)
    drax_includes_make_absolute(${prefix})
  endif()
  drax_require(${module} ${minimum} "${${prefix}_VERSION}" ${debian})
  if(DRAX_MISSING)
    unset(${prefix}_FOUND CACHE) # so that the next run sees an upgrade
  endif()
endmacro()

# For a library without a pkg-config file. Sets PREFIX_LIBRARY and PREFIX_INCLUDE. The lines of
# HEADER that match PATTERN hold the major and the minor version.
macro(drax_library prefix minimum debian library header pattern)
  find_library(${prefix}_LIBRARY ${library})
  find_path(${prefix}_INCLUDE ${header})
  set(${prefix}_VERSION "")
  if(${prefix}_LIBRARY AND ${prefix}_INCLUDE)
    file(STRINGS ${${prefix}_INCLUDE}/${header} ${prefix}_VERSION REGEX "${pattern}")
    string(REGEX MATCHALL "[0-9]+" ${prefix}_VERSION "${${prefix}_VERSION}")
    list(JOIN ${prefix}_VERSION . ${prefix}_VERSION)
  endif()
  drax_require(${library} ${minimum} "${${prefix}_VERSION}" ${debian})
endmacro()

find_package(PkgConfig QUIET)
drax_require(pkg-config 0.29 "${PkgConfig_VERSION}" pkgconf)
drax_package(DRAX_ZMQ 4.3.4 libzmq3-dev libzmq)
drax_package(DRAX_CZMQ 4.2.1 libczmq-dev libczmq)
drax_package(DRAX_MSGPACK 3.1 libmsgpack-dev msgpack-c msgpack)
drax_package(DRAX_XXHASH 0.8 libxxhash-dev libxxhash) # earlier ones compute other XXH3 checksums
drax_package(DRAX_BSD 0.11 libbsd-dev libbsd)
drax_package(DRAX_MD 1.0 libmd-dev libmd)
# Debian's CMake package for LevelDB needs the one for snappy, so it is not used.
drax_library(DRAX_LEVELDB 1.23 libleveldb-dev leveldb leveldb/db.h "const int kM..orVersion =")

if(NOT DRAX_LIBRARIES_ONLY)
  drax_package(DRAX_JANSSON 2.13 libjansson-dev jansson)
  drax_package(DRAX_EDIT 3.1 libedit-dev libedit)
  drax_package(DRAX_HTTPD 0.9.72 libmicrohttpd-dev libmicrohttpd)
  drax_package(DRAX_CURL 7.74 libcurl4-openssl-dev libcurl)
  drax_package(DRAX_NGHTTP2 1.43 libnghttp2-dev libnghttp2)
  drax_package(DRAX_PROTOBUF_C 1.3.3 libprotobuf-c-dev libprotobuf-c)
  drax_package(DRAX_ZLIB 1.2.11 zlib1g-dev zlib)
  drax_package(DRAX_CRYPT 4.4 libcrypt-dev libxcrypt)
  drax_package(DRAX_YAML 0.2.2 libyaml-dev yaml-0.1)
  find_package(OpenSSL QUIET)
  drax_require(OpenSSL 3.0 "${OpenSSL_VERSION}" libssl-dev)
  # http-parser is no longer maintained, so it is only for systems without llhttp. DRAX_HTTP1 is the
  # prefix of the one that is used.
  find_library(DRAX_LLHTTP_LIBRARY llhttp)
  if(DRAX_LLHTTP_LIBRARY)
    set(DRAX_HTTP1 DRAX_LLHTTP)
    drax_library(DRAX_LLHTTP 9.0 libllhttp-dev llhttp llhttp.h "^#define LLHTTP_VERSION_M")
  else()
    set(DRAX_HTTP1 DRAX_HTTP_PARSER)
    drax_library(DRAX_HTTP_PARSER 2.9 libhttp-parser-dev http_parser http_parser.h
      "^#define HTTP_PARSER_VERSION_M")
  endif()
  # Newer packages of protobuf-c have no protoc-c, but only a plugin for protoc.
  find_program(DRAX_PROTOC_C protoc-c)
  find_program(DRAX_PROTOC protoc)
  find_program(DRAX_PROTOC_GEN_C protoc-gen-c)
  if(DRAX_PROTOC_C)
    set(DRAX_PROTO_COMPILER ${DRAX_PROTOC_C})
  elseif(DRAX_PROTOC AND DRAX_PROTOC_GEN_C)
    set(DRAX_PROTO_COMPILER ${DRAX_PROTOC} --plugin=protoc-gen-c=${DRAX_PROTOC_GEN_C})
  else()
    drax_require("protoc-c, or protoc with protoc-gen-c," 1.3.3 "" protobuf-c-compiler)
  endif()
endif()

set(CMAKE_REQUIRED_DEFINITIONS -D_GNU_SOURCE)
check_symbol_exists(close_range unistd.h DRAX_LIBC_CLOSE_RANGE)
check_symbol_exists(arc4random_uniform stdlib.h DRAX_LIBC_ARC4RANDOM)
unset(CMAKE_REQUIRED_DEFINITIONS)
if(NOT DRAX_LIBC_CLOSE_RANGE)
  unset(DRAX_LIBC_CLOSE_RANGE CACHE)
  drax_require(glibc 2.34 "" libc6-dev)
endif()

if(DRAX_MISSING)
  list(JOIN DRAX_MISSING_DEBIAN " " DRAX_MISSING_DEBIAN)
  message(FATAL_ERROR "These dependencies, or their headers, are missing or too old:\n"
    "${DRAX_MISSING}"
    "On Debian 12 and 13, this installs them:\n"
    "  apt-get install ${DRAX_MISSING_DEBIAN}\n")
endif()

# A library with the code for the file `proto`.proto, whose header is included as "`proto`.pb-c.h".
# The code is generated while the tree is configured, because the linters need the header and build
# nothing. The files are replaced only if they have changed.
function(drax_proto_library target proto)
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
  cmake_path(GET proto PARENT_PATH folder)
  file(MAKE_DIRECTORY ${generated}.new ${generated}/${folder})
  execute_process(COMMAND ${DRAX_PROTO_COMPILER} --c_out=${generated}.new ${proto}.proto
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} COMMAND_ERROR_IS_FATAL ANY)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
    ${PROJECT_SOURCE_DIR}/${proto}.proto)
  foreach(file ${proto}.pb-c.c ${proto}.pb-c.h)
    file(COPY_FILE ${generated}.new/${file} ${generated}/${file} ONLY_IF_DIFFERENT)
  endforeach()
  add_library(${target} STATIC ${generated}/${proto}.pb-c.c)
  target_include_directories(${target} PUBLIC ${generated})
  target_link_libraries(${target} PUBLIC drax_options PkgConfig::DRAX_PROTOBUF_C)
endfunction()
