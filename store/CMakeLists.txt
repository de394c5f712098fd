file(GLOB_RECURSE DRAX_STORE_SOURCES CONFIGURE_DEPENDS *.c *.cc)
add_library(drax_store STATIC ${DRAX_STORE_SOURCES})
# As LevelDB itself is built: what derives from its classes must do without as well.
set_source_files_properties(kv/leveldb_env.cc kv/leveldb_read_only_env.cc kv/value_cache.cc
  PROPERTIES COMPILE_OPTIONS "-fno-rtti;-fno-exceptions")
target_include_directories(drax_store PRIVATE ${DRAX_LEVELDB_INCLUDE})
if(DRAX_XXH_DISPATCH)
  target_compile_definitions(drax_store PRIVATE DRAX_XXH_DISPATCH)
endif()
target_link_libraries(drax_store PUBLIC drax_broker PkgConfig::DRAX_XXHASH PkgConfig::DRAX_BSD
  ${DRAX_LEVELDB_LIBRARY})
target_link_libraries(drax_store PRIVATE PkgConfig::DRAX_MD) # the hash of etcd's snapshot files
