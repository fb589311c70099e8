# grpc_core: gRPC's C core, as a shared library. Not by pkg_check_modules, which
# takes five seconds for each build folder to go through all that Abseil requires.
execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --modversion grpc
  OUTPUT_VARIABLE GRPC_VERSION OUTPUT_STRIP_TRAILING_WHITESPACE)
# That of Debian 12; older ones have other names for what is used.
if(NOT GRPC_VERSION VERSION_GREATER_EQUAL 29)
  message(FATAL_ERROR "gRPC's C core 29 or newer is needed (libgrpc-dev); "
    "pkg-config finds '${GRPC_VERSION}'")
endif()

pkg_get_variable(grpc_libdir grpc libdir)
pkg_get_variable(grpc_includedir grpc includedir)
find_library(GRPC_LIBRARY grpc HINTS ${grpc_libdir} REQUIRED)
find_library(GPR_LIBRARY gpr HINTS ${grpc_libdir} REQUIRED)
find_path(GRPC_INCLUDE grpc/grpc.h HINTS ${grpc_includedir} REQUIRED)

add_library(grpc_core INTERFACE IMPORTED)
target_include_directories(grpc_core INTERFACE ${GRPC_INCLUDE})
target_link_libraries(grpc_core INTERFACE ${GRPC_LIBRARY} ${GPR_LIBRARY})
