# The gateway describes itself in OpenAPI: the text is made of its own table of paths
# and of the messages' descriptors.
add_executable(make_openapi src/api/gateway/openapi/make.c src/api/gateway/paths.c)
target_include_directories(make_openapi PRIVATE src/api)
target_link_libraries(make_openapi PRIVATE proto chorad_warnings)
target_compile_definitions(make_openapi PRIVATE
  CHORAD_VERSION="${PROJECT_VERSION}")
set(openapi ${CMAKE_BINARY_DIR}/gateway/openapi.c)
file(MAKE_DIRECTORY ${CMAKE_BINARY_DIR}/gateway)
add_custom_command(OUTPUT ${openapi}
  COMMAND make_openapi > ${openapi} DEPENDS make_openapi VERBATIM)
target_sources(gateway PRIVATE ${openapi})
