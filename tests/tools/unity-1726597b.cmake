# build-release appends this to the CMakeLists.txt of 1726597b. It compiles each module as one
# translation unit, which halves the build time. Later releases have cmake/Unity.cmake.
set_target_properties(${CHORAD_MODULES} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)

# These files have a private name that another file of their module has too.
set(separate
  api/console/pattern.c api/gateway/lines.c api/gateway/socket.c api/gateway/unary.c api/routes/routes.c
  api/services/admin/cluster.c api/services/admin/health.c api/services/admin/maintenance.c
  api/services/auth/password_request.c api/services/lock/lock.c base/metrics.c
  consensus/peer/frame_write.c consensus/peer/inbound.c consensus/peer/stream_reader.c
  consensus/peer/upload.c encoding/protojson/encode.c state/apply/txn.c storage/mvcc/metrics.c
  storage/mvcc/txn.c)
list(TRANSFORM separate PREPEND src/)
set_source_files_properties(${separate} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
