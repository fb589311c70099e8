# chorad_web(TARGET): the console's page, bundled, compressed and put into that library.
# What a page imports is looked for among Debian's packages.
find_program(ESBUILD esbuild REQUIRED)

function(chorad_web target)
  set(source ${CMAKE_SOURCE_DIR}/src/api/console/web)
  set(out ${CMAKE_BINARY_DIR}/web)
  file(GLOB_RECURSE files CONFIGURE_DEPENDS ${source}/*)
  add_custom_command(OUTPUT ${out}/files.c
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${source} -DOUT=${out} -DESBUILD=${ESBUILD}
      -P ${CMAKE_SOURCE_DIR}/cmake/BundleWeb.cmake
    DEPENDS ${files} ${CMAKE_SOURCE_DIR}/cmake/BundleWeb.cmake
    COMMENT "Bundling the console's page" VERBATIM)
  target_sources(${target} PRIVATE ${out}/files.c)
endfunction()
