# The simulated cluster. What stands here takes the place of the store, of the
# transport, of libuv's functions and of the clock; system calls are led to the
# simulated disks.
file(GLOB sim_sources CONFIGURE_DEPENDS *.c)
list(FILTER sim_sources EXCLUDE REGEX "/test_[^/]*$")
add_executable(chorad_sim EXCLUDE_FROM_ALL ${sim_sources})
target_include_directories(chorad_sim PRIVATE ${CMAKE_SOURCE_DIR}/include
  ${CMAKE_SOURCE_DIR}/src)
set(sim_wraps
  pthread_create pthread_join pthread_setname_np pthread_cond_wait
  pthread_cond_timedwait pthread_cond_signal nanosleep syscall
  open openat close read write pread pwrite fsync fdatasync ftruncate
  fallocate posix_fadvise lseek fcntl flock fstat stat lstat access mkdir rename
  renameat unlink unlinkat rmdir opendir readdir closedir dirfd
  eventfd pipe2
  wal_append wal_create wal_open raft_new
  # the plants
  core_try_commit core_handle_vote core_send
  raft_config_init raft_update raft_propose raft_pre_campaign
  raft_step rlog_term_or_zero core_leader_read_index
  leases_renew wal_sync wal_fd_sync_dir wal_reader_next
  engine_barrier engine_take_barriers clock_wall_ns apply_entry
  raft_snapshot_new feed_add identity_compare repair_reaches_wal)
foreach(name ${sim_wraps})
  target_link_options(chorad_sim PRIVATE -Wl,--wrap=${name})
endforeach()
target_link_libraries(chorad_sim PRIVATE node apply feed wal import snapshot
  chorad_warnings)
