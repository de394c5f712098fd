# The dist_*.py tests need root and more packages: ./run dist test.
drax_tests_find(modules test_*.py)
foreach(module ${modules})
  add_test(NAME install_${module} COMMAND ${DRAX_PYTHON} -B -m unittest -v ${module}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(install_${module} PROPERTIES TIMEOUT 600)
endforeach()
