# The simulated cluster. Its files replace the transport, libuv and the clock by defining
# their symbols, and every function that they name in SIM_WRAP.

# LMDB is linked statically, so that its system calls and locks are wrapped too.
find_library(LMDB_ARCHIVE liblmdb.a)
if(NOT LMDB_ARCHIVE)
  message(STATUS "The simulation cannot be built, because liblmdb.a is missing")
  return()
endif()

file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS *.c)
list(FILTER sim_sources EXCLUDE REGEX "/test_[^/]*$")
add_executable(chorad_sim EXCLUDE_FROM_ALL ${sim_sources})
target_include_directories(chorad_sim PRIVATE . ${CMAKE_SOURCE_DIR}/include
  ${CMAKE_SOURCE_DIR}/src)

set(sim_wraps ${CMAKE_CURRENT_BINARY_DIR}/wraps)
add_custom_command(TARGET chorad_sim PRE_LINK
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/list-wraps ${sim_wraps} $<TARGET_OBJECTS:chorad_sim>
  COMMAND_EXPAND_LISTS)
target_link_options(chorad_sim PRIVATE -Wl,@${sim_wraps})

target_link_libraries(chorad_sim PRIVATE services cmd_backup cmd_recover cmd_restore cmd_snapshot node
  -Wl,--whole-archive ${LMDB_ARCHIVE} -Wl,--no-whole-archive chorad_warnings)
