cmake_minimum_required(VERSION 3.22)
# Helm needs a copy of the version in Chart.yaml; `scripts/test version` compares them.
project(chorad VERSION 0.5.0 LANGUAGES C)

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()
set(CMAKE_C_FLAGS_RELEASE "-O2 -g")

option(CHORAD_CONSOLE "build the web console (needs esbuild and JavaScript libraries)" ON)
option(CHORAD_WERROR "treat compiler warnings as errors" OFF)
option(CHORAD_FUZZ "build the libFuzzer targets (needs clang)" OFF)
option(CHORAD_TESTS "build the unit tests" ON)
option(CHORAD_UNITY "compile each module as one unit; implied by sanitizers" OFF)
set(CHORAD_SANITIZE "" CACHE STRING "sanitizers, e.g. address,undefined or thread")

include(cmake/Dependencies.cmake)
include(cmake/Commit.cmake)
include(cmake/Compiler.cmake)
include(cmake/Grpc.cmake)
include(cmake/Modules.cmake)
include(cmake/Proto.cmake)
include(cmake/Web.cmake)

# The layering. A module links only modules that are listed before it, so the groups
# depend on each other in this order.
chorad_group(base)
chorad_module(base Threads::Threads PkgConfig::SODIUM DIR .
  HEADERS chorad/base chorad/module_flags.h)

chorad_group(encoding)
chorad_proto(proto PkgConfig::PROTOBUF_C)
chorad_module(json base PkgConfig::JSONC)
chorad_module(codec base proto)
chorad_module(protojson base PkgConfig::PROTOBUF_C)

chorad_group(net)
chorad_module(tls base PkgConfig::OPENSSL HEADERS chorad/tls.h chorad/ca_set.h chorad/crl_set.h)
chorad_module(listener base PkgConfig::UV)
chorad_module(connection tls base PkgConfig::UV)
chorad_module(http1 base ${HTTP1_LIBRARY})
target_compile_definitions(http1 PRIVATE ${HTTP1_DEFINITIONS})
chorad_module(http2 connection base PkgConfig::NGHTTP2)
chorad_module(http http1 http2 connection base)
chorad_module(websocket http connection base ${WSLAY_LIBRARY} PkgConfig::OPENSSL)
chorad_module(grpc http2 connection base PkgConfig::ZLIB
  HEADERS chorad/grpc.h chorad/grpc_load.h chorad/grpc_local.h)
# Outgoing gRPC calls.
chorad_module(client codec tls base grpc_core)
string(REGEX MATCH "^[0-9]+" grpc_major "${GRPC_VERSION}")
target_compile_definitions(client PRIVATE CHORAD_GRPC="${grpc_major}")
chorad_module(trace client codec base)
# libcurl is loaded on first use, so only its headers are needed.
chorad_module(curl_client tls base DIR curl HEADERS chorad/libcurl.h chorad/http_get.h)
target_include_directories(curl_client SYSTEM PUBLIC ${CURL_INCLUDE_DIRS})

chorad_group(consensus)
chorad_module(raft base)
chorad_module(raftpb raft base)
chorad_module(wal raftpb raft base proto HEADERS chorad/wal.h chorad/wal_breaks.h)
chorad_module(peer http1 tls raftpb raft base PkgConfig::UV resolv)

chorad_group(storage)
chorad_module(bbolt base)
chorad_module(store base PkgConfig::LMDB)
chorad_module(mvcc store proto base)
chorad_module(snapshot store bbolt base)

chorad_group(state)
chorad_module(lease store proto base)
chorad_module(cluster store raft json base PkgConfig::OPENSSL)
chorad_module(alarm store proto base)
chorad_module(credentials base
  HEADERS chorad/credentials.h chorad/certificate_table.h chorad/refusals.h chorad/restriction.h)
chorad_module(auth credentials store json base PkgConfig::OPENSSL PkgConfig::CRYPT
  HEADERS chorad/auth.h chorad/auth_notes.h chorad/token_lists.h chorad/token_rules.h)
chorad_module(request lease auth cluster raft codec)
chorad_module(query request mvcc HEADERS chorad/query.h state/query/encode.h
  state/query/txn_remainders.h state/query/view.h)
chorad_module(apply query alarm)
chorad_module(feed mvcc base)
chorad_module(space auth mvcc base)
chorad_module(domain apply feed space DIR machine)

# The formats and rules that both a member and the commands use to protect a cluster.
chorad_group(ops)
chorad_module(data_dir base)
chorad_module(logrotate base PkgConfig::ZLIB)
chorad_module(audit logrotate space mvcc codec json
  HEADERS chorad/audit.h chorad/audit_rules.h)
chorad_module(quota_fit base)
chorad_module(etcd_files data_dir snapshot cluster request wal)
chorad_module(identity data_dir base)
chorad_module(continuity identity cluster mvcc wal)
chorad_module(recovery identity json)
chorad_module(pki credentials tls base)
chorad_module(admin client cluster space proto)
chorad_module(host_identity)
chorad_module(managed host_identity admin pki auth json
  HEADERS chorad/managed.h chorad/managed_admin.h chorad/managed_rotation.h)
chorad_module(doctor credentials host_identity quota_fit json base m)
chorad_module(member_status doctor)
chorad_module(filter base PkgConfig::ZSTD DIR backup/filter)
chorad_module(objstore curl_client json base PkgConfig::OPENSSL PkgConfig::EXPAT
  DIR backup/objstore)
chorad_module(backup raft base PkgConfig::OPENSSL DIR backup/format)
chorad_module(backup_io backup objstore DIR backup/io)
chorad_module(replay backup_io filter domain snapshot data_dir DIR backup/replay)

# The engine drives Raft and reaches the other parts only through hooks; node connects
# them.
chorad_group(node)
chorad_module(member_table etcd_files request wal HEADERS node/member_table.h)
chorad_module(import member_table continuity quota_fit snapshot alarm)
chorad_module(node_flow base DIR flow
  HEADERS chorad/batching.h chorad/write_limits.h chorad/write_rate.h)
chorad_module(node_health raft DIR health
  HEADERS chorad/node_health.h node/health.h node/health/report.h)
chorad_module(node_engine node_flow node_health request raft wal base codec PkgConfig::UV
  DIR engine HEADERS node/engine.h chorad/node_request.h
    node/engine/hooks.h node/engine/leadership.h node/engine/reads.h
    node/engine/replication.h node/engine/requests.h node/engine/state.h
    node/engine/status.h node/engine/wal_access.h node/engine/work.h)
chorad_module(node_domain node_flow domain
  DIR domain HEADERS node/domain.h chorad/node_config.h)
chorad_module(node_remote node_domain node_engine peer member_status
  DIR remote HEADERS node/remote.h chorad/node_calls.h)
chorad_module(node_standing node_remote identity
  DIR standing HEADERS node/standing.h node/standing/vote_and_serve.h)
chorad_module(node_members node_standing json
  DIR members HEADERS node/members.h)
chorad_module(node_rejoin node_members etcd_files DIR rejoin HEADERS node/rejoin.h)
chorad_module(node_other_clusters node_members json DIR other_clusters
  HEADERS node/other_clusters.h node/other_clusters/compare.h)
chorad_module(node_audit node_members audit
  DIR audit HEADERS node/audit.h chorad/node_audit.h)
chorad_module(node_leases node_audit codec DIR leases
  HEADERS node/leases.h node/leases/horizon.h)
chorad_module(node_tokens node_remote data_dir DIR tokens HEADERS node/tokens.h)
chorad_module(node_snapshot node_members import DIR snapshot HEADERS node/snapshot.h)
chorad_module(node_quota node_remote quota_fit data_dir DIR quota HEADERS node/quota.h)
chorad_module(node_maintenance node_members node_quota json
  DIR maintenance HEADERS node/maintenance.h)
chorad_module(node_repair node_snapshot DIR repair HEADERS node/repair.h chorad/repair.h)
chorad_module(node_backup node_members backup_io filter snapshot
  DIR backup HEADERS node/backup.h node/backup_request.h)
chorad_module(node_peer_api node_leases node_tokens node_repair node_rejoin node_backup json
  node_other_clusters DIR peer_api HEADERS node/peer_api.h)
chorad_module(node_startup node_repair node_rejoin node_maintenance node_backup
  node_other_clusters import continuity recovery DIR startup HEADERS node/startup.h)
chorad_module(node node_peer_api node_startup node_backup DIR .)

# services_call is shared by all gRPC services; services registers them.
chorad_group(api)
chorad_module(services_call grpc trace node DIR services/call
  HEADERS services/call.h services/access.h services/closed.h services/config.h
    services/service_limits.h services/phases.h services/access_guard.h
    services/report.h services/recent_use.h services/refusals.h)
chorad_module(services_trace services_call DIR services/trace HEADERS services/spans.h)
chorad_module(services_changes services_call DIR services/changes
  HEADERS services/changes.h services/range_index.h)
chorad_module(services_kv services_call DIR services/kv HEADERS services/kv.h)
chorad_module(services_watch services_changes DIR services/watch HEADERS services/watch.h)
chorad_module(services_lease services_call DIR services/lease HEADERS services/lease.h)
chorad_module(services_lock services_changes DIR services/lock HEADERS services/lock.h)
chorad_module(services_auth services_call PkgConfig::OPENSSL
  DIR services/auth HEADERS services/auth.h)
chorad_module(services_admin services_watch services_lease snapshot PkgConfig::OPENSSL
  DIR services/admin HEADERS services/admin.h)
chorad_module(services_redirection services_kv services_watch services_admin
  DIR services/redirection HEADERS services/redirection.h)
chorad_module(services services_kv services_watch services_lease services_lock
  services_auth services_admin services_redirection services_trace)
chorad_module(gateway protojson websocket grpc http base proto)
include(cmake/Openapi.cmake)
chorad_module(routes gateway http node)
chorad_module(console grpc http node json PkgConfig::PCRE2)
chorad_web(console)

# The member's process. It is listed before the commands, so it cannot link one.
chorad_group(server)
chorad_module(config data_dir managed logrotate tls json base PkgConfig::YAML)
chorad_module(discovery client config codec base resolv
  HEADERS chorad/discovery.h server/discovery/discover_dns.h server/discovery/srv.h)
chorad_module(host config managed node objstore HEADERS server/host.h server/former_peers.h)
chorad_module(next_start config auth filter objstore HEADERS server/next_start.h)
chorad_module(server_image config DIR image HEADERS server/image.h)
chorad_module(server_checks next_start host DIR checks
  HEADERS server/checks/dirs.h server/checks/host_checks.h server/checks/host_metrics.h
    server/checks/setting_metrics.h)
chorad_module(server_settings config services routes console
  DIR settings HEADERS server/settings/settings.h)
chorad_module(server_ports server_settings listener DIR ports
  HEADERS server/ports/client_certificates.h server/ports/client_ports.h
    server/ports/client_server.h server/ports/listen.h server/ports/standby.h)
chorad_module(server_tls server_ports server_checks DIR tls
  HEADERS server/tls/certificates.h server/tls/client_tls.h server/tls/peer_tls.h)
chorad_module(server server_tls server_image discovery DIR run)

chorad_group(cmd)
# A command's folder has its flags, its help and its code. cli has what all commands use, and
# dispatch the list of commands.
chorad_module(cli config server_image discovery client snapshot json managed
  HEADERS cmd/cli.h cmd/flags.h cmd/common_flags.h cmd/backup_flags.h cmd/connection.h
    cmd/image.h cmd/journal.h cmd/member_defaults.h cmd/member_settings.h cmd/typed_prefix.h)
chorad_module(offline cli config auth mvcc alarm cluster wal continuity import
  HEADERS cmd/offline.h)
chorad_module(restore_new_member offline DIR restore/new_member HEADERS cmd/restore.h)
chorad_module(cmd_hashkv offline DIR hashkv HEADERS cmd/hashkv.h)
chorad_module(cmd_defrag offline DIR defrag HEADERS cmd/defrag.h)
chorad_module(cmd_export offline space DIR export HEADERS cmd/export.h)
chorad_module(cmd_certs cli managed DIR certs HEADERS cmd/certs.h)
chorad_module(cmd_check offline lease auth DIR check HEADERS cmd/check.h)
chorad_module(cmd_snapshot cmd_check restore_new_member replay
  DIR snapshot HEADERS cmd/snapshot.h)
chorad_module(cmd_recover cmd_check recovery DIR recover HEADERS cmd/recover.h)
chorad_module(cmd_space cli member_status DIR space HEADERS cmd/space.h)
chorad_module(cmd_app cmd_certs cmd_space DIR app HEADERS cmd/app.h)
chorad_module(cmd_doctor cmd_check doctor member_status curl_client managed next_start
  DIR doctor HEADERS cmd/doctor.h)
chorad_module(cmd_backup restore_new_member replay
  DIR backup HEADERS cmd/backup.h cmd/backup_now.h)
chorad_module(undo cmd_backup HEADERS chorad/undo.h cmd/undo.h)
chorad_module(cmd_history cli audit backup DIR history HEADERS cmd/history.h)
chorad_module(cmd_restore cmd_snapshot cmd_backup managed quota_fit
  DIR restore HEADERS cmd/replacement.h cmd/restore_commands.h cmd/restore/source_flags.h)
chorad_module(cmd_chart cli DIR chart HEADERS cmd/chart.h)
chorad_module(cluster_host cli host next_start curl_client
  DIR cluster/host HEADERS cmd/cluster/host.h cmd/cluster/survey.h)
chorad_module(cluster_restore cluster_host cmd_restore
  DIR cluster/restore HEADERS cmd/cluster/restore.h)
chorad_module(cluster_rotate cluster_host DIR cluster/rotate HEADERS cmd/cluster/rotate.h)
chorad_module(cluster_set cluster_host DIR cluster/set HEADERS cmd/cluster/set.h)
chorad_module(cmd_cluster cluster_restore DIR cluster HEADERS cmd/cluster.h)
chorad_module(tool cmd_hashkv cmd_defrag cmd_export cmd_recover cmd_doctor cmd_app undo
  cmd_history cmd_chart cmd_cluster cluster_rotate cluster_set DIR dispatch)

if(EXISTS ${CMAKE_SOURCE_DIR}/src/main/main.c)
  add_executable(chorad src/main/main.c)
  target_link_libraries(chorad PRIVATE tool server chorad_commit chorad_warnings)
  set_target_properties(chorad PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  # gRPC's are loaded when they are needed, see src/net/client/core.h.
  target_link_options(chorad PRIVATE -Wl,--as-needed)
  # Nothing in the tables that calls to libraries go through can be overwritten.
  target_link_options(chorad PRIVATE -Wl,-z,relro,-z,now)
  include(cmake/Install.cmake)
  include(cmake/Package.cmake)
  include(cmake/Static.cmake)
endif()

chorad_check_order()
if(CHORAD_UNITY OR CHORAD_SANITIZE OR CHORAD_FUZZ)
  include(cmake/Unity.cmake)
endif()

# The simulation is built with the release's flags, too. An image is built
# without the tests.
if(EXISTS ${CMAKE_SOURCE_DIR}/tests/sim)
  add_subdirectory(tests/sim)
endif()

if(CHORAD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
