/* Makes the calls of a batch concurrently.
 *
 * The first call goes alone through client_call, which finds a server and logs in. The others
 * follow in a sliding window on that connection. If one of them fails, the rest of the batch
 * starts over in the same way, so only client_call retries calls and reports their errors. */
#include "internal.h"

static struct client_call call_at(const struct client_batch *batch,
                                  size_t index)
{
    struct client_call call = batch->call;

    call.request = batch->request(batch->arg, index);
    return call;
}

static bool is_result(const struct client_batch *batch, int err)
{
    return err == 0 || err == batch->absent_err;
}

/* Advances *taken until a call fails or none is left. Returns only errors of `take`. */
static int call_in_window(struct client *client,
                          const struct client_batch *batch, size_t *taken,
                          struct errmsg *msg)
{
    struct attempt window[CLIENT_BATCH_WINDOW];
    size_t sent = *taken;
    size_t finished = *taken;
    int err = 0;

    while (err == 0 && *taken < batch->count) {
        ProtobufCMessage *response = NULL;
        int outcome;

        while (sent < batch->count && sent - finished < CLIENT_BATCH_WINDOW) {
            struct client_call call = call_at(batch, sent);

            client_begin_attempt(client, &call,
                                 &window[sent++ % CLIENT_BATCH_WINDOW]);
        }
        outcome = client_finish_attempt(
            client, &batch->call, &window[finished++ % CLIENT_BATCH_WINDOW],
            &response);
        if (!is_result(batch, outcome))
            break;
        err = batch->take(batch->arg, (*taken)++,
                          outcome == 0 ? response : NULL, msg);
    }
    while (finished < sent)
        attempt_close(&window[finished++ % CLIENT_BATCH_WINDOW]);
    return err;
}

int client_call_batch(struct client *client, const struct client_batch *batch,
                      struct errmsg *msg)
{
    size_t taken = 0;
    int err = 0;

    while (err == 0 && taken < batch->count) {
        struct client_call call = call_at(batch, taken);
        ProtobufCMessage *response = NULL;

        err = client_call(client, &call, &response, msg);
        if (is_result(batch, err))
            err = batch->take(batch->arg, taken++, err == 0 ? response : NULL,
                              msg);
        if (err == 0)
            err = call_in_window(client, batch, &taken, msg);
    }
    return err;
}
