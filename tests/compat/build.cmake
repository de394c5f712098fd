# Builds the programs of an earlier release into TOP/build/bin, once:
#
#   cmake -DRELEASE=0.3.0 -DTOP=FOLDER -DGENERATOR=NAME -DDRAXD=FILE -P build.cmake
file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_LIST_DIR}/releases/${RELEASE}/source.tar.xz
     DESTINATION ${TOP})
set(sources ${TOP}/drax-${RELEASE})
set(targets draxd drax_cli)
if(RELEASE VERSION_EQUAL 0.1.0)
  include(${CMAKE_CURRENT_LIST_DIR}/released/prepare.cmake)
elseif(RELEASE VERSION_GREATER_EQUAL 0.4.0)
  list(APPEND targets drax_etcd) # for test_logins.py
endif()

# No warnings, because newer compilers may have new ones. No optimization, to build quickly.
execute_process(COMMAND_ERROR_IS_FATAL ANY
  COMMAND ${CMAKE_COMMAND} -G ${GENERATOR} -S ${sources} -B ${TOP}/build ${options}
  -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF)
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} --build ${TOP}/build
  --parallel ${cores} --target ${targets})
