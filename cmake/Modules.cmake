# chorad_group(name): the modules declared next are in src/<name>.
#
# chorad_module(name dep... [DIR path] [HEADERS path...]): a static library built from
# src/<group>/<path>/*.c. The path defaults to the name.
#
# A module can include only its own headers and those of the modules it links, directly
# or indirectly. Each module has a folder of symbolic links to its public headers under
# <build>/include, and linking the module adds that folder to the include path. HEADERS
# lists them as they are included and defaults to chorad/<name>.h. Names that start with
# chorad/ are in include/; the others are private to the group.
set(CHORAD_MODULES "")

macro(chorad_group name)
  set(CHORAD_GROUP ${name})
endmacro()

function(chorad_expose name header)
  if(header MATCHES "^chorad/")
    set(root include)
  elseif(header MATCHES "^${CHORAD_GROUP}/")
    set(root src)
  else()
    set(root src/${CHORAD_GROUP})
  endif()
  set(link ${CMAKE_BINARY_DIR}/include/${name}/${header})
  get_filename_component(folder ${link} DIRECTORY)
  file(MAKE_DIRECTORY ${folder})
  file(CREATE_LINK ${CMAKE_SOURCE_DIR}/${root}/${header} ${link} SYMBOLIC)
endfunction()

# Fails if a module links one that is declared after it.
function(chorad_check_order)
  set(later ${CHORAD_MODULES})
  foreach(name ${CHORAD_MODULES})
    list(POP_FRONT later)
    get_target_property(links ${name} LINK_LIBRARIES)
    foreach(link ${links})
      if(link IN_LIST later)
        message(FATAL_ERROR "module ${name} links ${link}, which is in a higher layer: "
          "move the shared code down, or pass a callback")
      endif()
    endforeach()
  endforeach()
endfunction()

function(chorad_module name)
  cmake_parse_arguments(arg "" "DIR" "HEADERS" ${ARGN})
  if(NOT arg_DIR)
    set(arg_DIR ${name})
  endif()
  if(NOT arg_HEADERS)
    set(arg_HEADERS chorad/${name}.h)
  endif()
  file(REMOVE_RECURSE ${CMAKE_BINARY_DIR}/include/${name})
  foreach(header ${arg_HEADERS})
    chorad_expose(${name} ${header})
  endforeach()
  get_filename_component(dir src/${CHORAD_GROUP}/${arg_DIR} ABSOLUTE)
  file(GLOB sources CONFIGURE_DEPENDS ${dir}/*.c)
  add_library(${name} STATIC ${sources})
  target_include_directories(${name} PUBLIC ${CMAKE_BINARY_DIR}/include/${name}
    PRIVATE ${dir})
  target_link_libraries(${name} PUBLIC ${arg_UNPARSED_ARGUMENTS}
    PRIVATE chorad_warnings)
  target_compile_definitions(${name} PRIVATE
    CHORAD_VERSION="${PROJECT_VERSION}")
  # The fuzzers have to see which way their inputs go through it.
  if(CHORAD_FUZZ)
    target_compile_options(${name} PRIVATE -fsanitize=fuzzer-no-link)
  endif()
  # Log lines name the caller as module/file.c:line.
  target_compile_options(${name} PRIVATE
    -fmacro-prefix-map=${CMAKE_SOURCE_DIR}/src/=)
  set(CHORAD_MODULES ${CHORAD_MODULES} ${name} PARENT_SCOPE)
endfunction()
