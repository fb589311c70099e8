/* Fuzzes join tokens, join requests, grants, invitations and host.json. */
#include "chorad/enroll.h"

#include "chorad/base/check.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An accepted token must survive formatting and parsing. */
static void fuzz_token(struct bytes input)
{
    struct enroll_token first;
    struct enroll_token second;
    char *text;

    if (enroll_token_parse(input, &first, NULL) < 0)
        return;
    text = enroll_token_format(&first);
    CHECK(enroll_token_parse(bytes_of_string(text), &second, NULL) == 0);
    CHECK(strcmp(first.name, second.name) == 0);
    CHECK(strcmp(first.address, second.address) == 0);
    CHECK(first.port == second.port);
    CHECK(strcmp(first.secret, second.secret) == 0);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct enroll_request request;
    struct enroll_invitation invitation;
    struct enroll_host host;
    struct enroll_grant grant = {0};
    struct errmsg msg;

    fuzz_token(input);
    /* The name becomes part of a path. */
    if (enroll_request_decode(input, &request) == 0) {
        CHECK(strchr(request.name, '/') == NULL);
        CHECK(request.name[0] != '.');
    }
    if (enroll_invitation_decode(input, &invitation) == 0)
        CHECK(strlen(invitation.secret_digest) == ENROLL_HEX_SIZE - 1);
    if (enroll_host_decode(input, &host, &msg) == 0)
        CHECK(host.lifetime_s >= ENROLL_LIFETIME_MIN_S);
    if (enroll_grant_decode(input, &grant, &msg) == ERR_PERMISSION_DENIED)
        CHECK(strchr(msg.text, '\033') == NULL);
    enroll_grant_close(&grant);
    return 0;
}
