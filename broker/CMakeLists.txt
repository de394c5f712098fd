# The parts of the broker that drax-cli also uses: basic helpers, and parsers for user input.
file(GLOB DRAX_TEXT_SOURCES CONFIGURE_DEPENDS base/*.c text/*.c)
add_library(drax_text STATIC ${DRAX_TEXT_SOURCES})
target_link_libraries(drax_text PUBLIC drax_options)

file(GLOB DRAX_X509_SOURCES CONFIGURE_DEPENDS x509/*.c)
file(GLOB DRAX_PASSWORD_SOURCES CONFIGURE_DEPENDS password/*.c)
file(GLOB_RECURSE DRAX_BROKER_SOURCES CONFIGURE_DEPENDS *.c)
list(REMOVE_ITEM DRAX_BROKER_SOURCES ${DRAX_TEXT_SOURCES} ${DRAX_X509_SOURCES}
  ${DRAX_PASSWORD_SOURCES})
add_library(drax_broker STATIC ${DRAX_BROKER_SOURCES})
target_link_libraries(drax_broker PUBLIC drax_options drax_text
  PkgConfig::DRAX_ZMQ PkgConfig::DRAX_CZMQ PkgConfig::DRAX_MSGPACK Threads::Threads)
# A thread that waits for a name server (lookup.h) may outlive the dlclose of the library that it is from.
target_link_options(drax_broker INTERFACE -Wl,-z,nodelete)
if(DRAX_SANITIZE STREQUAL "thread")
  target_sources(drax_broker PRIVATE ${PROJECT_SOURCE_DIR}/tests/tsan/zmq_handover.c)
endif()

if(DRAX_LIBRARIES_ONLY)
  return()
endif()

# A library of its own, so that draxd and the client libraries do not link OpenSSL.
add_library(drax_x509 STATIC ${DRAX_X509_SOURCES})
target_link_libraries(drax_x509 PUBLIC drax_options OpenSSL::Crypto)

# Likewise for libcrypt.
add_library(drax_password STATIC ${DRAX_PASSWORD_SOURCES})
target_link_libraries(drax_password PUBLIC drax_options PRIVATE PkgConfig::DRAX_CRYPT)
