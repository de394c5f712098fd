# Fuzzing programs, each a harness (fuzz_NAME.c) with a corpus (corpus/NAME.tar.xz).
#
# A corpus is unpacked into the build tree, corpus/NAME/, and again when the archive is newer; merge.py writes the
# archives. A new program begins with one that holds any first input.
#
# With clang and -DDRAX_FUZZ=ON they are libFuzzer programs, all of them the target `fuzzers`, and the tests fuzz_NAME
# give most 20,000 executions, always the same ones: `./run fuzz` is for new ones. In every other build each becomes
# corpus_NAME, which feeds the corpus to the harness once.

# drax_fuzz(NAME [MAX_LEN bytes] [SOURCES …] LIBS target…)
function(drax_fuzz name)
  cmake_parse_arguments(ARG "" "MAX_LEN" "SOURCES;LIBS" ${ARGN})
  set(corpus ${CMAKE_CURRENT_BINARY_DIR}/corpus/${name})
  set(archive ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name}.tar.xz)
  set(unpacked ${CMAKE_CURRENT_BINARY_DIR}/${name}.unpacked)
  add_custom_command(OUTPUT ${unpacked} DEPENDS ${archive}
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${corpus}
    COMMAND ${CMAKE_COMMAND} -E make_directory ${corpus}
    COMMAND ${CMAKE_COMMAND} -E chdir ${corpus} ${CMAKE_COMMAND} -E tar xf ${archive}
    COMMAND ${CMAKE_COMMAND} -E touch ${unpacked}
    COMMENT "Unpacking the corpus of ${name}")
  if(DRAX_FUZZ)
    add_executable(fuzz_${name} fuzz_${name}.c ${ARG_SOURCES} ${unpacked})
    target_link_libraries(fuzz_${name} PRIVATE ${ARG_LIBS})
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers fuzz_${name})
    set(runs 20000)
    if(name MATCHES "^(apply|cut|raft|etcd_port|etcd_wal)$") # these would take as long as all the others
      set(runs 6000)
    endif()
    drax_command_test(fuzz_${name}
      ${CMAKE_CURRENT_SOURCE_DIR}/fuzz.sh ${CMAKE_BINARY_DIR} ${name} -runs=${runs} -seed=1
        -entropic=0) # weighing a large corpus would take a third of so short a run
    drax_tests_set(fuzz_${name} TIER check TIMEOUT 1800)
    return()
  endif()
  add_executable(corpus_${name} fuzz_replay.c fuzz_${name}.c ${ARG_SOURCES} ${unpacked})
  target_link_libraries(corpus_${name} PRIVATE ${ARG_LIBS})
  drax_command_test(corpus_${name} corpus_${name} ${corpus})
endfunction()

if(DRAX_FUZZ)
  add_custom_target(fuzzers)
endif()

add_library(fuzz_forge STATIC fuzz_forge.c)
target_link_libraries(fuzz_forge PUBLIC drax_broker)

drax_fuzz(request LIBS drax_broker)
drax_fuzz(message LIBS drax_broker)
drax_fuzz(raft LIBS fuzz_forge drax_raft)
add_library(fuzz_fs STATIC fuzz_fs.c)
target_link_libraries(fuzz_fs PUBLIC drax_store)
drax_fuzz(journal LIBS fuzz_fs)
drax_fuzz(cut LIBS fuzz_fs)
if(DRAX_FUZZ)
  # uncounted.txt knows functions by their names.
  set_source_files_properties(fuzz_cut.c ${CMAKE_SOURCE_DIR}/store/kv/repair/leveldb_cut.c
    TARGET_DIRECTORY fuzz_cut drax_store PROPERTIES COMPILE_OPTIONS -fno-inline)
endif()
drax_fuzz(apply LIBS fuzz_forge drax_support)
drax_fuzz(snapshot LIBS fuzz_forge drax_support)
drax_fuzz(etcd_file LIBS drax_store OpenSSL::Crypto)
drax_fuzz(etcd_wal LIBS drax_store)
drax_fuzz(etcd_config SOURCES ${CMAKE_SOURCE_DIR}/actors/draxd/etcd_config.c
  LIBS drax_broker PkgConfig::DRAX_YAML)
drax_fuzz(home LIBS fuzz_fs drax_actors)
drax_fuzz(settings LIBS drax_broker)
drax_fuzz(keys LIBS drax_broker)
drax_fuzz(zap LIBS drax_broker)
drax_fuzz(users LIBS fuzz_forge drax_support)
# The client's decoder is hidden in its library: compiled in here.
drax_fuzz(answer SOURCES ${CMAKE_SOURCE_DIR}/cli/libdrax/result.c ${CMAKE_SOURCE_DIR}/cli/libdrax/fields.c
  ${CMAKE_SOURCE_DIR}/cli/libdrax/error.c LIBS drax_cli_text drax_broker)
drax_fuzz(import LIBS drax_cli_text)
drax_fuzz(etcd_request LIBS drax_etcd_transport PkgConfig::DRAX_ZLIB)
drax_fuzz(etcd_port LIBS drax_etcd_transport drax_support_tls)
if(DRAX_FUZZ)
  drax_tests_set(fuzz_etcd_port COST 30) # the longest, so it begins first
endif()

add_library(fuzz_post STATIC fuzz_post.c)
target_link_libraries(fuzz_post PUBLIC fuzz_forge drax_actors)
drax_fuzz(storage LIBS fuzz_post fuzz_fs drax_support)
drax_fuzz(raft_actor LIBS fuzz_post)
drax_fuzz(gateway LIBS fuzz_post)

add_executable(fuzz_seeds fuzz_seeds.c)
target_link_libraries(fuzz_seeds PRIVATE drax_support_broker drax_support)

drax_python_test(corpus_archives -m unittest -v test_merge)
drax_tests_set(corpus_archives TIER test)
