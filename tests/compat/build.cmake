# Builds the programs of an earlier release into TOP/build/bin, once:
#
#   cmake -DRELEASE=0.3.0 -DTOP=FOLDER -DGENERATOR=NAME -P build.cmake
file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_LIST_DIR}/releases/${RELEASE}/source.tar.xz
     DESTINATION ${TOP})
set(sources ${TOP}/drax-${RELEASE})
set(targets draxd drax_cli)
if(NOT RELEASE VERSION_EQUAL 0.3.0) # the conversion tests open no other port
  list(APPEND targets drax_etcd drax_web drax_client drax_node)
endif()

# No warnings, because newer compilers may have new ones. No optimization, to build quickly.
execute_process(COMMAND_ERROR_IS_FATAL ANY
  COMMAND ${CMAKE_COMMAND} -G ${GENERATOR} -S ${sources} -B ${TOP}/build
  -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} --build ${TOP}/build
  --parallel ${cores} --target ${targets})
