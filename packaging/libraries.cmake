# Builds each of the two public libraries, shared and static, from one set of object files. Both
# forms export only the functions of the public headers.

# Sets OUT to the flags with which the compiler merges object files into one. They must name the
# platform, and turn the intermediate code of link-time optimization into machine code, because
# objcopy cannot edit the former. Other flags, such as --gc-sections, need a complete program.
function(drax_merge_flags out)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  separate_arguments(flags UNIX_COMMAND
    "${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${type}} ${CMAKE_SHARED_LINKER_FLAGS}")
  get_directory_property(inherited LINK_OPTIONS)
  list(APPEND flags ${inherited})
  list(FILTER flags INCLUDE REGEX "^-(m32|m64|mabi=|-target=|flto|fuse-ld=|ffile-prefix-map=)")
  string(TOUPPER "${type};${CMAKE_CONFIGURATION_TYPES}" types)
  foreach(type IN LISTS types)
    if(CMAKE_INTERPROCEDURAL_OPTIMIZATION OR CMAKE_INTERPROCEDURAL_OPTIMIZATION_${type})
      list(APPEND flags ${CMAKE_C_COMPILE_OPTIONS_IPO})
      break()
    endif()
  endforeach()
  if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    list(APPEND flags -flinker-output=nolto-rel -fuse-ld=bfd) # lld refuses the first flag
  elseif(CMAKE_C_COMPILER_TARGET)
    list(APPEND flags --target=${CMAKE_C_COMPILER_TARGET})
  endif()
  set(${out} ${flags} -r -nostdlib -Wl,--build-id=none PARENT_SCOPE)
endfunction()

# A static library of the object library OBJECTS, and of what it uses from the internal libraries
# that follow. Hidden symbols in an ordinary archive still clash with those of the program, so the
# files are merged into one, in which every internal symbol can be local. The section groups of
# inline C++ functions are dissolved, or the linker would discard our now local copy of a function
# that the program has too.
function(drax_static_library target objects)
  set(merged ${CMAKE_CURRENT_BINARY_DIR}/${target}$<CONFIG>.o)
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE archives)
  separate_arguments(compiler_words UNIX_COMMAND "${CMAKE_C_COMPILER_ARG1}") # CC="ccache gcc"
  drax_merge_flags(flags)
  add_custom_command(OUTPUT ${merged}
    COMMAND ${CMAKE_C_COMPILER} ${compiler_words} ${flags} -o ${merged}
            $<TARGET_OBJECTS:${objects}> ${archives}
    COMMAND ${CMAKE_OBJCOPY} --localize-hidden --wildcard --keep-global-symbol=drax_*
            --remove-section=.group ${merged}
    DEPENDS ${objects} $<TARGET_OBJECTS:${objects}> ${ARGN}
    COMMAND_EXPAND_LISTS VERBATIM)
  add_library(${target} STATIC ${merged})
  set_target_properties(${target} PROPERTIES LINKER_LANGUAGE C)
  # A plugin that contains the library must stay loaded too (broker/CMakeLists.txt).
  target_link_options(${target} INTERFACE -Wl,-z,nodelete)
endfunction()

# Makes the users of TARGET link the system libraries that follow. Installed files name them with
# -l, because the system that uses those files may keep the libraries elsewhere. The property
# DRAX_LINK_FLAGS has that form for pkg-config.
function(drax_system_libraries target)
  set(flags "")
  foreach(library ${ARGN})
    cmake_path(GET library PARENT_PATH folder)
    if(folder AND NOT folder IN_LIST CMAKE_C_IMPLICIT_LINK_DIRECTORIES)
      list(APPEND flags -L${folder})
    endif()
    string(REGEX REPLACE "^.*/lib([^/]+)\\.(so|a)$" "\\1" name ${library})
    list(APPEND flags -l${name})
  endforeach()
  target_link_libraries(${target} INTERFACE
    "$<BUILD_INTERFACE:${ARGN}>" "$<INSTALL_INTERFACE:${flags}>")
  list(JOIN flags " " flags)
  set_target_properties(${target} PROPERTIES DRAX_LINK_FLAGS "${flags}")
endfunction()

# drax_public_library(NAME FILE name SOURCES file... CONTAINS target... NEEDS library...)
#
# Defines drax::NAME and drax::NAME_static, whose files are libFILE.so and libFILE.a. CONTAINS has
# all their internal libraries, each before those that it calls. NEEDS has their system libraries.
function(drax_public_library name)
  cmake_parse_arguments(ARG "" FILE "SOURCES;CONTAINS;NEEDS" ${ARGN})
  set(target drax_${name})
  add_library(${target}_objects OBJECT ${ARG_SOURCES})
  target_link_libraries(${target}_objects PRIVATE ${ARG_CONTAINS})

  add_library(${target} SHARED $<TARGET_OBJECTS:${target}_objects>)
  set_target_properties(${target} PROPERTIES
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
  target_link_libraries(${target} PRIVATE ${ARG_CONTAINS})
  target_link_options(${target} PRIVATE -Wl,--as-needed -Wl,--exclude-libs,ALL)
  # It calls its own functions, not those of another copy that the host has loaded.
  target_link_options(${target} PRIVATE -Wl,-Bsymbolic-functions)

  drax_static_library(${target}_static ${target}_objects ${ARG_CONTAINS})
  drax_system_libraries(${target}_static ${ARG_NEEDS})

  foreach(form ${name} ${name}_static)
    add_library(drax::${form} ALIAS drax_${form})
    set_target_properties(drax_${form} PROPERTIES OUTPUT_NAME ${ARG_FILE} EXPORT_NAME ${form})
    target_include_directories(drax_${form} INTERFACE
      $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>)
  endforeach()
endfunction()
