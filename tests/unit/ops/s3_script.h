/* Declares a scripted HTTP server on loopback, and a store that uses it. The server
 * handles one request per step. */
#ifndef TESTS_S3_SCRIPT_H
#define TESTS_S3_SCRIPT_H

#include "chorad/objstore.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* A step is a whole response, or one of these. */
#define ECHO_WRITER                                                            \
    HTTP(200,                                                                  \
         "x-amz-meta-chorad-writer: 00000000000000000000000000000000\r\n", "")
#define HANG "hang"
#define HANG_AND_CANCEL "cancel"

#define HTTP(status, headers, body)                                            \
    "HTTP/1.1 " #status " X\r\nConnection: close\r\n" headers "\r\n" body
#define S3_ERROR(status, code)                                                 \
    HTTP(status, "", "<Error><Code>" code "</Code></Error>")
#define STEPS(...) ((const char *const[]){__VA_ARGS__, NULL})

extern struct objstore *script_store;

/* Returns the server's URL, which is valid until script_finish. */
const char *script_listen(void);
/* Opens script_store, as s3://bucket/p at the listening server, and starts the steps. */
void script_start(struct objstore_options options, const char *const *steps);
/* Closes the store, checks that all steps were used, and returns the requests. */
const char *script_finish(void);

#define assert_contains(text, part)                                            \
    do {                                                                       \
        const char *text_ = (text);                                            \
        if (strstr(text_, part) == NULL)                                       \
            fail_msg("\"%s\" does not contain \"%s\"", text_, part);           \
    } while (0)

#endif
