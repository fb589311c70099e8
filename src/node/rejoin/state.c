/* Writes and parses the text of the rejoin file. */
#include "state.h"

#include "chorad/base/checked_text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define STATE_VERSION 1

void rejoin_state_format(const struct cluster_start *start, bool keep,
                         struct buf *out)
{
    char *list = cluster_list_json(start->list.members, start->list.n);
    char *body =
        mem_printf("cluster=%" PRIx64 " member=%" PRIx64 " keep=%d\n%s",
                   start->cluster_id, start->self, keep, list);

    checked_text_format(STATE_VERSION, bytes_of_string(body), out);
    free(body);
    free(list);
}

/* Reads `prefix` and a hexadecimal number, and advances *at. */
static bool take_state_field(char **at, const char *prefix, uint64_t *value)
{
    size_t len = strlen(prefix);

    if (strncmp(*at, prefix, len) != 0)
        return false;
    *value = strtoull(*at + len, at, 16);
    return true;
}

static bool parse_state_body(char *at, struct cluster_start *start, bool *keep)
{
    uint64_t keeps;

    if (!take_state_field(&at, "cluster=", &start->cluster_id) ||
        !take_state_field(&at, " member=", &start->self) ||
        !take_state_field(&at, " keep=", &keeps))
        return false;
    *keep = keeps != 0;
    return start->cluster_id != 0 && start->self != 0 && *at == '\n' &&
           cluster_list_read(bytes_of_string(at), &start->list) == 0 &&
           start->list.n > 0;
}

int rejoin_state_parse(struct bytes text, struct cluster_start *start,
                       bool *keep)
{
    struct cluster_start parsed = {.join = true};
    struct buf terminated = {0};
    struct bytes body;
    int err = checked_text_parse(STATE_VERSION, text, &body);

    if (err < 0)
        return err;
    buf_append(&terminated, body.data, body.len);
    buf_append(&terminated, "", 1);
    if (parse_state_body((char *)terminated.data, &parsed, keep)) {
        *start = parsed;
    } else {
        cluster_start_close(&parsed);
        err = ERR_CORRUPT;
    }
    buf_close(&terminated);
    return err;
}
