# Builds the programs of an earlier release into TOP/build/bin, once:
#
#   cmake -DRELEASE=0.3.0 -DTOP=FOLDER -DGENERATOR=NAME -P build.cmake
file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_LIST_DIR}/../drax-${RELEASE}.tar.xz DESTINATION ${TOP})

# No warnings, because newer compilers may have new ones. No optimization, to build quickly.
execute_process(COMMAND_ERROR_IS_FATAL ANY
  COMMAND ${CMAKE_COMMAND} -G ${GENERATOR} -S ${TOP}/drax-${RELEASE} -B ${TOP}/build
  -DCMAKE_BUILD_TYPE=None -DCMAKE_C_FLAGS=-w -DCMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF)
set(targets draxd drax_cli)
if(RELEASE VERSION_GREATER_EQUAL 0.4.0)
  list(APPEND targets drax_etcd) # for test_logins.py
endif()
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} --build ${TOP}/build
  --parallel ${cores} --target ${targets})
