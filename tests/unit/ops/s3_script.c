/* Serves scripted HTTP responses on loopback, and records the requests. */
#include "s3_script.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static struct {
    int listener;
    char url[64];
    pthread_t thread;
    const char *const *steps;
    struct buf requests;
} server;

struct objstore *script_store;

/* ECHO_WRITER returns the writer ID of the first upload, as S3 would. */
static void send_step(int fd, const char *step)
{
    const char *header = "x-amz-meta-chorad-writer: ";
    char *response = mem_strdup(step);

    if (strcmp(step, ECHO_WRITER) == 0)
        memcpy(strstr(response, header),
               strstr((char *)server.requests.data, header),
               strlen(header) + 32);
    (void)send(fd, response, strlen(response), MSG_NOSIGNAL);
    free(response);
}

/* A request is short and contains only text. */
static void record_request(int fd)
{
    char text[4096] = "";
    size_t end = sizeof(text) - 1;

    for (size_t n = 0; n < end && read(fd, text + n, 1) == 1; n++) {
        if (n >= 3 && strcmp(text + n - 3, "\r\n\r\n") == 0) {
            const char *length = strstr(text, "Content-Length:");

            end = n + 1 + (length != NULL ? strtoul(length + 15, NULL, 10) : 0);
        }
    }
    buf_printf(&server.requests, "%s", text);
}

static void *serve_steps(void *arg)
{
    for (; *server.steps != NULL; server.steps++) {
        const char *step = *server.steps;
        int fd = accept(server.listener, NULL, NULL);
        char ignored;

        if (fd < 0)
            break;
        record_request(fd);
        if (strcmp(step, HANG_AND_CANCEL) == 0)
            objstore_cancel(script_store);
        if (step[0] == 'H')
            send_step(fd, step);
        else
            while (read(fd, &ignored, 1) > 0)
                continue;
        (void)close(fd);
    }
    return arg;
}

const char *script_listen(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(address);

    server.listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(server.listener, (struct sockaddr *)&address, len),
                     0);
    assert_int_equal(listen(server.listener, 64), 0);
    assert_int_equal(
        getsockname(server.listener, (struct sockaddr *)&address, &len), 0);
    (void)snprintf(server.url, sizeof(server.url), "http://127.0.0.1:%d",
                   ntohs(address.sin_port));
    return server.url;
}

void script_start(struct objstore_options options, const char *const *steps)
{
    struct errmsg msg;

    options.endpoint = server.url;
    if (objstore_open(&script_store, "s3://bucket/p", &options, &msg) < 0)
        fail_msg("%s", msg.text);
    server.steps = steps;
    buf_close(&server.requests);
    assert_int_equal(pthread_create(&server.thread, NULL, serve_steps, NULL),
                     0);
}

const char *script_finish(void)
{
    (void)shutdown(server.listener, SHUT_RDWR);
    assert_int_equal(pthread_join(server.thread, NULL), 0);
    (void)close(server.listener);
    objstore_close(script_store);
    assert_null(*server.steps);
    buf_append(&server.requests, "", 1);
    return (const char *)server.requests.data;
}
