/* Resolves a request's token to a user and the key ranges that user may
 * read. */
#include "caller.h"

#include "chorad/base/clock.h"

static void add_readable(void *arg, struct bytes begin, struct bytes end)
{
    spans_add(arg, begin, end);
}

int caller_identify(struct caller *caller)
{
    struct auth_who who = {0};
    int err = 0;

    spans_close(&caller->readable);
    if (auth_enabled(caller->auth) && caller->token.data != NULL)
        err = auth_identify(caller->auth, auth_bare_token(caller->token),
                            clock_mono_ns(), clock_wall_ns(), &who);
    caller->who = err == 0 ? who : (struct auth_who){0};
    if (err == 0)
        err = auth_ranges(caller->auth, &who, false, add_readable,
                          &caller->readable);
    spans_settle(&caller->readable);
    return err;
}

void caller_close(struct caller *caller)
{
    spans_close(&caller->readable);
}
