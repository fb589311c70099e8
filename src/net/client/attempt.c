/* Makes one call to one server through gRPC's C core, waiting for each batch of
 * operations by its tag. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#include <stdlib.h>
#include <string.h>

static gpr_timespec until(uint64_t deadline_ns)
{
    if (deadline_ns == NO_DEADLINE)
        return core.gpr_inf_future(GPR_CLOCK_MONOTONIC);
    return (gpr_timespec){.tv_sec = (int64_t)(deadline_ns / NS_PER_S),
                          .tv_nsec = (int32_t)(deadline_ns % NS_PER_S),
                          .clock_type = GPR_CLOCK_MONOTONIC};
}

static void begin_step(struct attempt *attempt, enum attempt_step step,
                       const grpc_op *ops, size_t n)
{
    attempt->pending[step] = true;
    CHECK(core.grpc_call_start_batch(attempt->call, ops, n,
                                     &attempt->pending[step],
                                     NULL) == GRPC_CALL_OK);
}

/* Waits for the step to complete. Returns false if the deadline passes
 * first. */
static bool await_step(struct attempt *attempt, enum attempt_step step,
                       uint64_t deadline_ns)
{
    if (attempt->pending[step] &&
        core.grpc_completion_queue_pluck(attempt->queue,
                                         &attempt->pending[step],
                                         until(deadline_ns), NULL)
                .type == GRPC_QUEUE_TIMEOUT)
        return false;
    attempt->pending[step] = false;
    return true;
}

void attempt_open(struct attempt *attempt, grpc_channel *channel,
                  const char *method, uint64_t deadline_ns)
{
    grpc_slice path = core.grpc_slice_from_copied_string(method);

    *attempt = (struct attempt){.details = core.grpc_empty_slice()};
    attempt->queue = core.grpc_completion_queue_create_for_pluck(NULL);
    attempt->call = core.grpc_channel_create_call(
        channel, NULL, GRPC_PROPAGATE_DEFAULTS, attempt->queue, path, NULL,
        until(deadline_ns), NULL);
    core.grpc_slice_unref(path);
    core.grpc_metadata_array_init(&attempt->initial);
    core.grpc_metadata_array_init(&attempt->trailing);
}

static grpc_byte_buffer *packed(const ProtobufCMessage *message)
{
    struct buf bytes = {0};
    grpc_byte_buffer *buffer;
    grpc_slice slice;

    codec_pack(&bytes, message);
    slice = core.grpc_slice_from_copied_buffer((char *)bytes.data, bytes.len);
    buffer = core.grpc_raw_byte_buffer_create(&slice, 1);
    core.grpc_slice_unref(slice);
    buf_close(&bytes);
    return buffer;
}

void attempt_send(struct attempt *attempt, const ProtobufCMessage *request,
                  const char *token, bool last)
{
    bool known = token != NULL && token[0] != '\0';
    grpc_metadata metadata = {
        .key = core.grpc_slice_from_static_string("token"),
        .value = core.grpc_slice_from_copied_string(known ? token : "")};
    grpc_byte_buffer *message = packed(request);
    grpc_op ops[] = {{.op = GRPC_OP_SEND_INITIAL_METADATA},
                     {.op = GRPC_OP_SEND_MESSAGE},
                     {.op = GRPC_OP_RECV_INITIAL_METADATA},
                     {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT}};
    grpc_op end = {.op = GRPC_OP_RECV_STATUS_ON_CLIENT};

    ops[0].data.send_initial_metadata.count = known;
    ops[0].data.send_initial_metadata.metadata = &metadata;
    ops[1].data.send_message.send_message = message;
    ops[2].data.recv_initial_metadata.recv_initial_metadata = &attempt->initial;
    begin_step(attempt, ATTEMPT_SENT, ops, last ? 4 : 3);
    end.data.recv_status_on_client.trailing_metadata = &attempt->trailing;
    end.data.recv_status_on_client.status = &attempt->status;
    end.data.recv_status_on_client.status_details = &attempt->details;
    begin_step(attempt, ATTEMPT_ENDED, &end, 1);
    core.grpc_byte_buffer_destroy(message);
    core.grpc_slice_unref(metadata.value);
}

bool attempt_send_more(struct attempt *attempt, const ProtobufCMessage *request,
                       uint64_t deadline_ns)
{
    grpc_op op = {.op = GRPC_OP_SEND_MESSAGE};

    if (!await_step(attempt, ATTEMPT_SENT, deadline_ns))
        return false;
    op.data.send_message.send_message = packed(request);
    begin_step(attempt, ATTEMPT_SENT, &op, 1);
    core.grpc_byte_buffer_destroy(op.data.send_message.send_message);
    return true;
}

void attempt_close(struct attempt *attempt)
{
    (void)core.grpc_call_cancel(attempt->call, NULL);
    for (int step = 0; step < ATTEMPT_STEPS; step++)
        (void)await_step(attempt, (enum attempt_step)step, NO_DEADLINE);
    if (attempt->message != NULL)
        core.grpc_byte_buffer_destroy(attempt->message);
    core.grpc_slice_unref(attempt->details);
    core.grpc_metadata_array_destroy(&attempt->initial);
    core.grpc_metadata_array_destroy(&attempt->trailing);
    core.grpc_call_unref(attempt->call);
    core.grpc_completion_queue_shutdown(attempt->queue);
    while (core.grpc_completion_queue_pluck(attempt->queue, NULL,
                                            until(NO_DEADLINE), NULL)
               .type != GRPC_QUEUE_SHUTDOWN)
        ;
    core.grpc_completion_queue_destroy(attempt->queue);
}

static ProtobufCMessage *unpacked(const grpc_byte_buffer *message,
                                  const struct client_call *call)
{
    const grpc_slice_buffer *slices = &message->data.raw.slice_buffer;
    ProtobufCMessage *response;
    struct buf bytes = {0};

    for (size_t i = 0; i < slices->count; i++)
        buf_append(&bytes, GRPC_SLICE_START_PTR(slices->slices[i]),
                   GRPC_SLICE_LENGTH(slices->slices[i]));
    response = codec_unpack(call->response_type, call->arena,
                            bytes_of(bytes.data, bytes.len));
    buf_close(&bytes);
    return response;
}

int attempt_receive(struct attempt *attempt, const struct client_call *call,
                    uint64_t deadline_ns, ProtobufCMessage **response)
{
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};

    op.data.recv_message.recv_message = &attempt->message;
    if (!attempt->pending[ATTEMPT_RECEIVED])
        begin_step(attempt, ATTEMPT_RECEIVED, &op, 1);
    if (!await_step(attempt, ATTEMPT_RECEIVED, deadline_ns))
        return ERR_AGAIN;
    if (attempt->message == NULL)
        return ERR_NOTFOUND;
    *response = unpacked(attempt->message, call);
    core.grpc_byte_buffer_destroy(attempt->message);
    attempt->message = NULL;
    return *response == NULL ? ERR_MALFORMED : 0;
}

/* Maps a status to an error code. Like etcd's clients, it matches the message
 * text first. */
static int error_of(grpc_status_code status, const char *text)
{
    static const struct {
        int err;
        const char *text;
    } table[] = {
#define XX(name, value, grpc, text) {(value), (text)},
        CHORAD_ERR_MAP(XX)
#undef XX
    };

    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++)
        if (strcmp(table[i].text, text) == 0)
            return table[i].err;
    if (status == GRPC_STATUS_UNAVAILABLE)
        return ERR_BUSY;
    if (status == GRPC_STATUS_RESOURCE_EXHAUSTED)
        return strstr(text, err_text(ERR_SPACE_LIMIT)) == text ? ERR_SPACE_LIMIT
                                                               : ERR_TOOBIG;
    if (status == GRPC_STATUS_UNIMPLEMENTED)
        return ERR_UNSUPPORTED;
    return status == GRPC_STATUS_DEADLINE_EXCEEDED ? ERR_DEADLINE : ERR_IO;
}

bool attempt_has_ended(struct attempt *attempt, uint64_t deadline_ns)
{
    return await_step(attempt, ATTEMPT_ENDED, deadline_ns);
}

int attempt_end(struct attempt *attempt, struct errmsg *msg)
{
    char *text;
    int err;

    (void)await_step(attempt, ATTEMPT_ENDED, NO_DEADLINE);
    if (attempt->status == GRPC_STATUS_OK)
        return 0;
    text = mem_printf("%.*s", (int)GRPC_SLICE_LENGTH(attempt->details),
                      (const char *)GRPC_SLICE_START_PTR(attempt->details));
    err = error_of(attempt->status, text);
    (void)err_set(msg, err, "%s", err == ERR_DEADLINE ? err_text(err) : text);
    free(text);
    return err;
}
