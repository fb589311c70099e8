/* Warns of the members that do not enforce what a command has just stored. */
#include "cmd/connection.h"

#include "chorad/base/quote.h"

#include <stdlib.h>

int tool_check_enforcement(struct admin *admin, const char *feature,
                           const char *what)
{
    struct admin_verdict *verdicts;
    struct errmsg msg = {""};
    int code = EXIT_OK;
    size_t count;

    if (admin_check_feature(admin, feature, &verdicts, &count, &msg) < 0) {
        (void)fprintf(stderr,
                      "Warning: cannot check which members enforce %s: %s\n",
                      what, msg.text);
        return EXIT_DAMAGED;
    }
    for (size_t i = 0; i < count; i++) {
        char *name = quote_shell_text(bytes_of_string(verdicts[i].name));

        if (verdicts[i].support == ADMIN_IGNORES)
            (void)fprintf(stderr,
                          "Warning: the member %s does not enforce %s, because "
                          "it runs etcd or an older chorad. Upgrade it.\n",
                          name, what);
        else if (verdicts[i].support == ADMIN_UNKNOWN)
            (void)fprintf(
                stderr,
                "Warning: the member %s did not respond, so it is "
                "not known to enforce %s. Start that member if it is down.\n",
                name, what);
        else if (verdicts[i].support == ADMIN_LAGS)
            (void)fprintf(
                stderr,
                "Warning: the member %s has not stored %s yet. It lags or is "
                "cut off, or a backup tool is reading its data directory. Run "
                "\"chorad doctor\".\n",
                name, what);
        if (verdicts[i].support != ADMIN_ENFORCES)
            code = EXIT_DAMAGED;
        free(name);
    }
    return code;
}
