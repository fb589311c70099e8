/* Sets nghttp2's options and sends the server's initial SETTINGS. */
#include "internal.h"

#include "chorad/base/check.h"

/* The connection's receive window. nghttp2 replenishes it whenever half of it
 * has been parsed, so it bounds only the bytes in flight. The stream windows
 * and the memory budget bound the buffered bytes (window.c). */
#define CONNECTION_WINDOW (4 * 1024 * 1024)
/* RFC 9113 defines the frame types up to 9, CONTINUATION. */
#define FIRST_UNKNOWN_TYPE 10

/* New in nghttp2 1.67. The symbol is weak, because the library at run time may
 * be newer or older than the headers. */
#if NGHTTP2_VERSION_NUM < 0x014300
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option,
                                          uint64_t burst, uint64_t rate);
#endif
#pragma weak nghttp2_option_set_glitch_rate_limit

nghttp2_option *greeting_option(void)
{
    nghttp2_option *option;
    int err = nghttp2_option_new(&option);

    CHECK(err == 0);
    nghttp2_option_set_no_auto_window_update(option, 1);
    /* field.c validates the headers instead, as leniently as etcd clients
     * require: old ones send a URL as :authority. */
    nghttp2_option_set_no_http_messaging(option, 1);
    /* rate_limit.c limits resets. Legitimate clients that cancel many calls at
     * once would exceed nghttp2's default limit. */
    nghttp2_option_set_stream_reset_rate_limit(option, 1 << 20, 1 << 20);
    /* nghttp2 1.67 counts a DATA frame for a stream that the server has reset
     * as a "glitch". Its default limit of 1,000 in a burst would disconnect a
     * client whose puts are being refused. */
    if (nghttp2_option_set_glitch_rate_limit != NULL)
        nghttp2_option_set_glitch_rate_limit(option, 1 << 20, 1 << 20);
    /* Raise nghttp2's limit of 1,000 unsent PING and SETTINGS acknowledgements,
     * because rate_limit.c limits those frames too. */
    nghttp2_option_set_max_outbound_ack(option, 8192);
    nghttp2_option_set_no_closed_streams(option, 1);
    for (unsigned type = FIRST_UNKNOWN_TYPE; type <= UINT8_MAX; type++)
        nghttp2_option_set_user_recv_extension_type(option, (uint8_t)type);
    return option;
}

void greeting_send(struct http2_session *session)
{
    nghttp2_settings_entry entries[4];
    size_t n = 0;
    int err;

    entries[n++] = (nghttp2_settings_entry){
        NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, 64 * 1024};
    entries[n++] = (nghttp2_settings_entry){
        NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, HTTP2_STREAM_WINDOW};
    /* Disable the priority tree of RFC 7540, which is costly and of little
     * use. */
    entries[n++] =
        (nghttp2_settings_entry){NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1};
    if (session->config->max_concurrent_streams < UINT32_MAX)
        entries[n++] =
            (nghttp2_settings_entry){NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS,
                                     session->config->max_concurrent_streams};
    err = nghttp2_submit_settings(session->ng, NGHTTP2_FLAG_NONE, entries, n);
    CHECK(err == 0);
    err = nghttp2_session_set_local_window_size(session->ng, NGHTTP2_FLAG_NONE,
                                                0, CONNECTION_WINDOW);
    CHECK(err == 0);
}
