/* Implements "chorad space", which prints the largest folders under a prefix. */
#include "internal.h"

#include "chorad/codec.h"

#include <string.h>

struct usage_options {
    uint64_t top;
    const char *separator;
    const char *write_out;
    struct connection_options connection;
};

static int check_complete(const Chorad__UsageResponse *usage,
                          struct errmsg *msg)
{
    bool is_complete = usage->smaller != NULL && usage->outside != NULL &&
                       usage->lease_bytes <= usage->overhead_bytes;

    for (size_t i = 0; i < usage->n_rows; i++)
        is_complete &= usage->rows[i]->usage != NULL;
    return is_complete
               ? 0
               : err_set(msg, ERR_MALFORMED, "the response is incomplete");
}

static int explain_usage_error(int err, struct errmsg *msg)
{
    if (err == ERR_UNSUPPORTED)
        return err_set(
            msg, err,
            "every endpoint that responded is etcd, its gRPC proxy, or chorad "
            "0.3.0 or older; start a newer member, or pass one in --endpoints");
    if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
        return err_wrap(msg, err,
                        "the command needs a user that may read the whole "
                        "prefix");
    if (err == ERR_DEADLINE || err == ERR_TIMEOUT)
        return err_wrap(msg, err,
                        "the member may be down, or the cluster may have no "
                        "quorum; run \"chorad doctor\"");
    return err;
}

int space_ask_usage(struct admin *admin, struct bytes prefix,
                    const char *separator, uint32_t max_rows,
                    Chorad__UsageResponse **out, struct errmsg *msg)
{
    Chorad__UsageRequest request = CHORAD__USAGE_REQUEST__INIT;
    ProtobufCMessage *response = NULL;
    int err;

    request.prefix =
        (ProtobufCBinaryData){prefix.len, (uint8_t *)(uintptr_t)prefix.data};
    request.separator = (ProtobufCBinaryData){strlen(separator),
                                              (uint8_t *)(uintptr_t)separator};
    request.max_rows = max_rows;
    err =
        admin_call_recent(admin, "/chorad.Space/Usage", &request.base,
                          &chorad__usage_response__descriptor, &response, msg);
    *out = (Chorad__UsageResponse *)response;
    return err < 0 ? explain_usage_error(err, msg) : check_complete(*out, msg);
}

struct summary_batch {
    struct space_query *queries;
    Chorad__UsageRequest request;
};

static const ProtobufCMessage *request_summary(void *arg, size_t index)
{
    struct summary_batch *batch = arg;
    struct bytes prefix = batch->queries[index].prefix;

    batch->request.prefix =
        (ProtobufCBinaryData){prefix.len, (uint8_t *)(uintptr_t)prefix.data};
    return &batch->request.base;
}

static int take_summary(void *arg, size_t index, ProtobufCMessage *response,
                        struct errmsg *msg)
{
    const struct summary_batch *batch = arg;
    const Chorad__UsageResponse *usage = (Chorad__UsageResponse *)response;
    struct space_query *query = &batch->queries[index];
    struct space_summary *out = &query->summary;
    int err = check_complete(usage, msg);

    if (err < 0)
        return err;
    *out = (struct space_summary){.used_bytes = usage->smaller->live_bytes +
                                                usage->smaller->history_bytes,
                                  .quota_bytes = usage->quota_bytes};
    for (size_t i = 0; i < usage->n_limits; i++) {
        const Chorad__SpaceLimit *limit = usage->limits[i];

        if (limit->inherited &&
            bytes_cmp(codec_bytes(limit->prefix), query->prefix) == 0) {
            out->inherits_limit = true;
            out->inherited_bytes = limit->limit_bytes;
        }
    }
    return 0;
}

int space_ask_summaries(struct admin *admin, struct space_query *queries,
                        size_t count, struct errmsg *msg)
{
    struct summary_batch state = {queries, CHORAD__USAGE_REQUEST__INIT};
    const struct client_batch batch = {
        .call = {.method = "/chorad.Space/Usage",
                 .response_type = &chorad__usage_response__descriptor},
        .count = count,
        .request = request_summary,
        .take = take_summary,
        .arg = &state};

    return explain_usage_error(admin_call_recent_batch(admin, batch, msg), msg);
}

int space_ask_summary(struct admin *admin, struct bytes prefix,
                      struct space_summary *out, struct errmsg *msg)
{
    struct space_query query = {.prefix = prefix};
    int err = space_ask_summaries(admin, &query, 1, msg);

    *out = query.summary;
    return err;
}

static int print_usage(const struct tool_connection *connection,
                       struct bytes prefix, const struct usage_options *options,
                       struct errmsg *msg)
{
    struct admin *admin = tool_connection_admin(connection);
    Chorad__UsageResponse *usage = NULL;
    struct buf out = {0};
    int err = admin_connect_configured(admin, msg);

    if (err == 0)
        err = space_ask_usage(admin, prefix, options->separator,
                              (uint32_t)options->top, &usage, msg);
    if (err == 0) {
        if (strcmp(options->write_out, "json") == 0)
            space_print_json(&out, prefix, usage);
        else
            space_print_table(&out, prefix, usage, options->top);
        if (fwrite(out.data, 1, out.len, stdout) != out.len ||
            fflush(stdout) != 0)
            err = err_set(msg, ERR_IO, "cannot write to standard output");
    }
    buf_close(&out);
    admin_close(admin);
    return err < 0 ? err_wrap(msg, err, "cannot report the space") : 0;
}

static int space_usage_run(const struct invocation *call)
{
    const struct usage_options *options = call->options;
    struct bytes prefix =
        bytes_of_string(call->n_args > 0 ? call->args[0] : "");
    struct tool_connection connection;
    struct errmsg msg = {""};
    int code;

    if (strcmp(options->write_out, "table") != 0 &&
        !print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    if (options->top > SPACE_ROWS_MAX)
        return tool_misuse("--top must be at most 1000; to see more folders, "
                           "pass a longer prefix");
    code = tool_connection_find(&connection, &options->connection);
    if (code == EXIT_OK && print_usage(&connection, prefix, options, &msg) < 0)
        code = tool_fail(&msg);
    tool_connection_advise(&connection, code);
    tool_connection_close(&connection);
    return code;
}

static const struct flag space_usage_flags[] = {
    {"top", FLAG_IN(usage_options, top), "N", "100",
     "Number of folders to list, at most 1000. One more row has all others.",
     .is_positive = true},
    {"separator", FLAG_IN(usage_options, separator), "TEXT", "/",
     "The text that ends a folder."},
    REPORT_FORMAT_FLAG(usage_options, write_out),
    OWN_MEMBER_FLAG(usage_options, connection),
    CONNECTION_FLAGS(usage_options, connection),
    FLAGS_END,
};

static const char space_usage_help[] =
    "Lists the folders under the prefix, largest first, and the limits that\n"
    "apply there. LIVE is the current keys and values. HISTORY is the older\n"
    "revisions and the deleted keys, which a compaction removes. Of the "
    "folders\n"
    "with a limit from --each, the limits list only those that are nearly "
    "full\n"
    "or refuse writes. With authentication, the user must be allowed to read\n"
    "the whole prefix.";

const struct command space_usage_command = {
    .name = "space",
    .args = "[<prefix>]",
    .max_args = 1,
    .brief = "show which prefixes fill the database of a running cluster",
    .help = space_usage_help,
    .flags = space_usage_flags,
    .options_size = sizeof(struct usage_options),
    .run = space_usage_run,
};
