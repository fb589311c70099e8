/* Sends one message in fragments (RFC 6455, 5.4), while the handler is still
 * producing it.
 *
 * libwslay reads the message through a callback, 4 KiB for each frame, and
 * sends control frames between those frames. If the callback has no data,
 * wslay_event_send returns, but wslay_event_want_write stays true. `starved`
 * records this case, so that the connection does not poll for output. */
#include "internal.h"

#include <string.h>

static ssize_t read_fragment(wslay_event_context_ptr library, uint8_t *out,
                             size_t len,
                             const union wslay_event_msg_source *source,
                             int *eof, void *arg)
{
    struct fragments *fragments = source->data;
    size_t left = fragments->data.len - fragments->sent;
    size_t n = left < len ? left : len;

    (void)library;
    (void)arg;
    if (n > 0)
        memcpy(out, fragments->data.data + fragments->sent, n);
    fragments->sent += n;
    if (n == left) {
        buf_close(&fragments->data);
        fragments->sent = 0;
        *eof = !fragments->open;
    }
    fragments->starved = n == 0 && fragments->open;
    return (ssize_t)n;
}

int fragments_add(struct fragments *fragments, wslay_event_context_ptr library,
                  uint8_t opcode, struct bytes part, bool last)
{
    if (!fragments->open) {
        const struct wslay_event_fragmented_msg msg = {.opcode = opcode,
                                                       .source.data = fragments,
                                                       .read_callback =
                                                           read_fragment};
        int err = wslay_event_queue_fragmented_msg(library, &msg);

        if (err < 0)
            return err;
    }
    if (part.len > 0)
        buf_append(&fragments->data, part.data, part.len);
    fragments->open = !last;
    fragments->starved = false;
    return 0;
}
