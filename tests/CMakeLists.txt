find_package(PkgConfig REQUIRED)
pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

# The release tree tests the libraries that are shipped. Its test programs need neither
# optimization nor debug information, which would double the time to build them.
set(CMAKE_C_FLAGS_RELEASE -O0)
add_compile_options($<$<CONFIG:Release>:-U_FORTIFY_SOURCE>)
add_link_options($<$<CONFIG:Release>:-Wl,-S>)

# There are 200 programs in each of three trees. gold links them in half the time.
find_program(GOLD ld.gold)
if(GOLD AND CMAKE_C_COMPILER_ID STREQUAL GNU AND NOT CMAKE_CROSSCOMPILING)
  add_link_options(-fuse-ld=gold)
endif()

# tests/unit/<group>/test_<x>.c is one cmocka program; what several of them share is
# the other .c files of the folder, built once.
file(GLOB unit_tests CONFIGURE_DEPENDS unit/*/test_*.c)
file(GLOB unit_all CONFIGURE_DEPENDS unit/*/*.c)
set(unit_helpers ${unit_all})
if(unit_tests)
  list(REMOVE_ITEM unit_helpers ${unit_tests})
endif()
file(GLOB unit_groups LIST_DIRECTORIES true unit/*)
list(FILTER unit_groups EXCLUDE REGEX "\\.txt$")
add_library(unit_helpers STATIC ${unit_helpers})
target_include_directories(unit_helpers PUBLIC ${CMAKE_SOURCE_DIR}/include
  ${CMAKE_SOURCE_DIR}/src ${unit_groups})
target_link_libraries(unit_helpers PRIVATE ${CHORAD_MODULES} proto
  PkgConfig::CMOCKA chorad_warnings)
# The engine's test has it, what stands below it, and hooks of the test's own.
set(links_test_node_engine node_engine)
set(links_test_base_descriptor_shares base)
set(links_test_base_dir_list base)
set(links_test_base_env_file_systemd base)
set(links_test_dir_read_errors etcd_files logrotate objstore tls)
set(links_test_health_counters node_health)
set(links_test_http1_reader http1)
set(links_test_removal_plan admin)
set(links_test_typed_prefix cli)
set(links_test_standing_decide node_standing)
set(links_test_standing_new_peers node_standing)
foreach(source ${unit_tests})
  get_filename_component(stem ${source} NAME_WE)
  add_executable(${stem} ${source})
  if(links_${stem})
    target_include_directories(${stem} PRIVATE ${CMAKE_SOURCE_DIR}/src ${unit_groups})
    target_link_libraries(${stem} PRIVATE ${links_${stem}})
  else()
    target_link_libraries(${stem} PRIVATE unit_helpers ${CHORAD_MODULES})
  endif()
  target_link_libraries(${stem} PRIVATE proto PkgConfig::CMOCKA chorad_warnings)
  add_test(NAME unit.${stem} COMMAND ${stem})
endforeach()

target_link_options(test_apply_faults PRIVATE LINKER:--wrap=store_get)
target_link_options(test_service_watch_damage PRIVATE LINKER:--wrap=mvcc_changes)
target_link_options(test_service_watch_resume PRIVATE
  LINKER:--wrap=mvcc_changes,--wrap=mvcc_search_changes)
target_link_options(test_service_lock_pending PRIVATE
  LINKER:--wrap=mvcc_reader_close,--wrap=service_limits)
target_link_options(test_service_report PRIVATE
  LINKER:--wrap=log_rate_allows,--wrap=codec_describe,--wrap=log_write)
target_link_options(test_standing_new_peers PRIVATE LINKER:--wrap=peers_active_since)
target_link_options(test_auth_revoke PRIVATE LINKER:--wrap=store_put)
target_link_options(test_compaction_wait PRIVATE
  LINKER:--wrap=mvcc_is_compacting,--wrap=mvcc_compacted,--wrap=mvcc_expedite_compactions
  LINKER:--wrap=store_size,--wrap=store_pending_bytes,--wrap=clock_mono_ns)
target_link_options(test_check_progress PRIVATE LINKER:--wrap=progress_meter_at)

# They read files of the source tree.
set_tests_properties(unit.test_startup_decide unit.test_member_status
  unit.test_health_state PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})

# Members do the same with TLS.
foreach(stem test_peer test_peer_snapshot)
  add_test(NAME unit.${stem}.tls COMMAND ${stem} tls)
endforeach()

# gRPC's own library is the client of the server's tests.
foreach(stem test_rpc_transport test_rpc_admit test_rpc_source test_service_passwords
    test_service_kv test_service_watch test_service_lease test_service_lock
    test_service_auth test_service_admin test_service_watch_damage
    test_service_watch_resume test_service_lock_pending)
  target_link_libraries(${stem} PRIVATE grpc_core)
endforeach()

# The longest begin first, so that none of them is alone at the end.
set_tests_properties(unit.test_wal_damage unit.test_bbolt unit.test_peer
  unit.test_raft_net PROPERTIES COST 10)

# These are CPU-bound, and the longest under sanitizers. There, each commit selects a share.
foreach(stem wal_damage bbolt store_verify mvcc_count mvcc_model raft_net
    raft_refuse mvcc_checkpoint mvcc_bounds mvcc_index snapshot store_model apply_txn
    wal_property auth_intervals raftpb_message import peer_frame)
  set_tests_properties(unit.test_${stem} PROPERTIES LABELS patient)
endforeach()

# TSan can find nothing in a program with one thread, so CI builds and runs only the others.
# It also omits test_store_map, which is too slow under TSan. The release tier runs all.
file(STRINGS unit/single-threaded.txt single_threaded REGEX "^test_")
add_custom_target(threaded_tests)
get_directory_property(registered TESTS)
foreach(test ${registered})
  string(REGEX MATCH "test_[^.]+" stem ${test})
  if(NOT stem IN_LIST single_threaded AND NOT stem STREQUAL test_store_map)
    set_property(TEST ${test} APPEND PROPERTY LABELS threaded)
    add_dependencies(threaded_tests ${stem})
  endif()
endforeach()

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/raft/CMakeLists.txt)
  add_subdirectory(raft)
endif()

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/faults/CMakeLists.txt)
  add_subdirectory(faults)
endif()

if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/interop/grpc/CMakeLists.txt)
  add_subdirectory(interop/grpc)
endif()

add_executable(test_history sim/checks/test_history.c sim/checks/history.c)
target_include_directories(test_history PRIVATE sim)
target_link_libraries(test_history PRIVATE base PkgConfig::CMOCKA
  chorad_warnings)
add_test(NAME sim.history COMMAND test_history)

if(CHORAD_FUZZ)
  add_custom_target(fuzzers)
  file(GLOB fuzz_sources CONFIGURE_DEPENDS fuzz/fuzz_*.c)
  foreach(source ${fuzz_sources})
    get_filename_component(stem ${source} NAME_WE)
    add_executable(${stem} ${source})
    target_include_directories(${stem} PRIVATE ${CMAKE_SOURCE_DIR}/include
      ${CMAKE_SOURCE_DIR}/src)
    target_compile_options(${stem} PRIVATE -fsanitize=fuzzer)
    target_link_options(${stem} PRIVATE -fsanitize=fuzzer)
    target_link_libraries(${stem} PRIVATE ${CHORAD_MODULES} proto)
    add_dependencies(fuzzers ${stem})
  endforeach()
endif()

# Measures the transport by itself; built when asked for.
add_executable(rpc_echo EXCLUDE_FROM_ALL bench/rpc_echo.c)
target_include_directories(rpc_echo PRIVATE ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(rpc_echo PRIVATE grpc chorad_warnings)

# The same for the transport between members.
add_executable(peer_pair EXCLUDE_FROM_ALL bench/peer_pair.c)
target_link_libraries(peer_pair PRIVATE peer chorad_warnings)

# And for JSON.
add_executable(protojson_speed EXCLUDE_FROM_ALL bench/protojson_speed.c)
target_link_libraries(protojson_speed PRIVATE protojson proto chorad_warnings)
