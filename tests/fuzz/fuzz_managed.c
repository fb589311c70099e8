/* Fuzzes join tokens, join requests, grants, invitations, host.json, settings files, and the new
 * CAs of a rotation. */
#include "chorad/managed.h"

#include "chorad/base/check.h"
#include "chorad/base/env_file_systemd.h"
#include "chorad/managed_rotation.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* An accepted token must survive formatting and parsing. */
static void fuzz_token(struct bytes input)
{
    struct managed_token first;
    struct managed_token second;
    char *text;

    if (managed_token_parse(input, &first, NULL) < 0)
        return;
    text = managed_token_format(&first);
    CHECK(managed_token_parse(bytes_of_string(text), &second, NULL) == 0);
    CHECK(strcmp(first.name, second.name) == 0);
    CHECK(strcmp(first.address, second.address) == 0);
    CHECK(first.port == second.port);
    CHECK(strcmp(first.secret, second.secret) == 0);
    free(text);
}

/* Parsed variables must survive writing and parsing. */
static void fuzz_env_file(struct bytes input)
{
    struct env_list first = {0};
    struct env_list second = {0};
    struct buf text = {0};

    env_file_parse(input, &first);
    for (size_t i = 0; i < first.count; i++)
        env_file_append(&text, first.items[i].name, first.items[i].value);
    env_file_parse(bytes_of(text.data, text.len), &second);
    CHECK(first.count == second.count);
    for (size_t i = 0; i < first.count; i++)
        CHECK(strcmp(first.items[i].value, second.items[i].value) == 0);
    env_list_close(&first);
    env_list_close(&second);
    buf_close(&text);
}

/* A file that systemd ignores must come with a reason. */
static void fuzz_systemd_file(struct bytes input)
{
    struct env_list variables = {0};
    struct errmsg mistake = {""};

    CHECK(env_file_parse_systemd(input, &variables, &mistake) == 0 ||
          mistake.text[0] != '\0');
    for (size_t i = 0; i < variables.count; i++)
        CHECK(strpbrk(variables.items[i].name, "\n= ") == NULL);
    env_list_close(&variables);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct managed_request request;
    struct managed_invitation invitation;
    struct managed_host host;
    struct managed_grant grant = {0};
    struct errmsg msg;

    fuzz_token(input);
    /* The name becomes part of a path. */
    if (managed_request_decode(input, &request) == 0) {
        CHECK(strchr(request.name, '/') == NULL);
        CHECK(request.name[0] != '.');
    }
    if (managed_invitation_decode(input, &invitation) == 0)
        CHECK(strlen(invitation.secret_digest) == MANAGED_HEX_SIZE - 1);
    if (managed_host_decode(input, &host, &msg) == 0)
        CHECK(host.lifetime_s >= MANAGED_LIFETIME_MIN_S);
    if (managed_grant_decode(input, &grant, &msg) == ERR_PERMISSION_DENIED)
        CHECK(strchr(msg.text, '\033') == NULL);
    /* The settings become lines of a file. */
    for (size_t i = 0; i < grant.settings.values.count; i++) {
        CHECK(strpbrk(grant.settings.values.items[i].name, "\n=") == NULL);
        CHECK(strchr(grant.settings.values.items[i].value, '\n') == NULL);
    }
    managed_grant_close(&grant);
    fuzz_env_file(input);
    fuzz_systemd_file(input);
    /* The line is decoded before the host's files are read. */
    CHECK(rotation_accept("/dev/null", input, &msg) < 0);
    return 0;
}
