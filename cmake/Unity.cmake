# Compiles each module as one translation unit, which halves the time of a full build. The
# release tree keeps separate objects, for incremental builds and for scripts/loops.
# The private names of a module must therefore differ between its files.
set_target_properties(${CHORAD_MODULES} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_options(chorad_warnings INTERFACE -Wno-shadow)

# Tests replace the functions of these files, or link only a part of these modules.
set(separate src/base/clock.c src/net/grpc/local.c)
set_target_properties(services_call websocket PROPERTIES UNITY_BUILD OFF)

# The linker's --wrap does not apply to calls within an object file, so the files that define
# a function which the simulation wraps stay separate.
if(EXISTS ${CMAKE_SOURCE_DIR}/tests/sim AND NOT CHORAD_FUZZ)
  execute_process(COMMAND grep -rhoP [[^SIM_WRAP\([^,]+, \K\w+]] tests/sim
    COMMAND sed [[s/.*/^(\\w.*[ *])?&[(]/]]
    COMMAND grep -rlE -f - --include=*.c src
    WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} OUTPUT_VARIABLE wrapped COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCHALL "[^\n]+" wrapped "${wrapped}")
  list(APPEND separate ${wrapped})
endif()
set_source_files_properties(${separate} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
