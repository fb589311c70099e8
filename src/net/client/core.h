/* Declares the functions of gRPC's C core, which is loaded on first use. It and
 * its forty dependencies would double an idle member's startup time and memory,
 * and few members make outgoing calls. */
#ifndef CHORAD_CLIENT_CORE_H
#define CHORAD_CLIENT_CORE_H

#include "chorad/base/library.h"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
/* Newer versions of gRPC declare the credentials here. */
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#define CORE_FUNCTIONS(X)                                                      \
    X(gpr_inf_future)                                                          \
    X(grpc_byte_buffer_destroy)                                                \
    X(grpc_call_cancel)                                                        \
    X(grpc_call_start_batch)                                                   \
    X(grpc_call_unref)                                                         \
    X(grpc_channel_create)                                                     \
    X(grpc_channel_create_call)                                                \
    X(grpc_channel_credentials_release)                                        \
    X(grpc_channel_destroy)                                                    \
    X(grpc_completion_queue_create_for_pluck)                                  \
    X(grpc_completion_queue_destroy)                                           \
    X(grpc_completion_queue_pluck)                                             \
    X(grpc_completion_queue_shutdown)                                          \
    X(grpc_empty_slice)                                                        \
    X(grpc_header_nonbin_value_is_legal)                                       \
    X(grpc_init)                                                               \
    X(grpc_insecure_credentials_create)                                        \
    X(grpc_metadata_array_destroy)                                             \
    X(grpc_metadata_array_init)                                                \
    X(grpc_raw_byte_buffer_create)                                             \
    X(grpc_shutdown_blocking)                                                  \
    X(grpc_slice_from_copied_buffer)                                           \
    X(grpc_slice_from_copied_string)                                           \
    X(grpc_slice_from_static_string)                                           \
    X(grpc_slice_unref)                                                        \
    X(grpc_tls_certificate_provider_file_watcher_create)                       \
    X(grpc_tls_certificate_provider_release)                                   \
    X(grpc_tls_certificate_verifier_no_op_create)                              \
    X(grpc_tls_certificate_verifier_release)                                   \
    X(grpc_tls_credentials_create)                                             \
    X(grpc_tls_credentials_options_create)                                     \
    X(grpc_tls_credentials_options_set_certificate_provider)                   \
    X(grpc_tls_credentials_options_set_certificate_verifier)                   \
    X(grpc_tls_credentials_options_set_check_call_host)                        \
    X(grpc_tls_credentials_options_set_verify_server_cert)                     \
    X(grpc_tls_credentials_options_watch_identity_key_cert_pairs)              \
    X(grpc_tls_credentials_options_watch_root_certs)

struct core {
    CORE_FUNCTIONS(LIBRARY_POINTER)
};

extern struct core core;

/* The layout of gpr_log_func_args, which gRPC 1.67 removed. */
struct core_log_record {
    const char *file;
    int line;
    int severity;
    const char *message;
};

typedef void core_log_fn(struct core_log_record *record);

/* Loads the library; one call is enough. ERR_IO if it is not installed. Before
 * gRPC 1.67, `on_log` receives the library's log; later versions write it to
 * stderr. */
int core_load(core_log_fn *on_log, struct errmsg *msg);

#endif
