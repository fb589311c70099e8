/* Reads from the journal why the latest run of chorad.service has failed. */
#include "internal.h"

#include "cmd/journal.h"

static const char *logged_text(const struct json_object *line, const char *name)
{
    const char *text =
        json_object_get_string(json_member(line, name, json_type_string));

    return text != NULL ? text : "";
}

/* A failure counts until the next startup. */
static void note_outcome(const struct json_object *line, struct errmsg *failure)
{
    const char *text = logged_text(line, "msg");
    const char *error = logged_text(line, "error");
    const char *advice = logged_text(line, "advice");

    if (advice[0] == '\0')
        advice = logged_text(line, "remedy");
    if (strcmp(logged_text(line, "level"), "fatal") == 0 ||
        strcmp(text, "failed to verify flags") == 0)
        (void)err_set(failure, ERR_IO, "%s%s%s%s%s", text,
                      error[0] != '\0' ? ": " : "", error,
                      advice[0] != '\0' ? "; " : "", advice);
    else if (strcmp(text, "starting chorad") == 0 ||
             strcmp(text, "stopped") == 0 ||
             strcmp(text, "ready to serve client requests") == 0)
        failure->text[0] = '\0';
}

bool doctor_read_last_failure(struct errmsg *failure)
{
    struct buf journal = {0};

    failure->text[0] = '\0';
    journal_read_service(0, &journal);
    buf_append(&journal, "", 1);
    for (char *rest = (char *)journal.data; rest != NULL;) {
        struct json_object *line =
            json_read(bytes_of_string(strsep(&rest, "\n")), json_type_object);

        note_outcome(line, failure);
        json_object_put(line);
    }
    buf_close(&journal);
    return failure->text[0] != '\0';
}
