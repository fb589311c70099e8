/* Implements the `limits` endpoint, which reports the space limits under a prefix without a scan
 * of its keys. */
#include "internal.h"

#include "chorad/space.h"

void json_out_limits(struct job *job, struct bytes prefix)
{
    struct json_object *rows = json_out_list(job->response, "limits");
    struct json_object *folder_rows =
        json_out_list(job->response, "folder_limits");
    struct space_limit_list list;

    space_limits_list(node_space_limits(job->console->config.node), prefix,
                      LIMIT_SEARCH_STEPS, &list);
    for (size_t i = 0; i < list.n; i++) {
        const struct space_limit *limit = &list.limits[i];
        struct json_object *row;

        if (!view_has(job, limit->prefix))
            continue;
        row = json_out_item(rows);
        json_out_bytes(row, "k", "k64", limit->prefix);
        json_out_int(row, "limit_bytes", (int64_t)limit->limit_bytes);
        json_out_int(row, "used_bytes", (int64_t)limit->used_bytes);
        json_out_true(row, "inherited", limit->inherited_len > 0);
        json_out_true(row, "refusing", limit->is_refusing);
    }
    for (size_t i = 0; i < list.n_folder_limits; i++) {
        const struct space_folder_limit *limit = &list.folder_limits[i];
        struct json_object *row;

        if (!view_has(job, limit->prefix))
            continue;
        row = json_out_item(folder_rows);
        json_out_bytes(row, "k", "k64", limit->prefix);
        json_out_int(row, "limit_bytes", (int64_t)limit->limit_bytes);
    }
    space_limit_list_close(&list);
}

int limits_run(struct job *job)
{
    struct bytes prefix = ask_bytes(job, "prefix");

    if (job->err == 0)
        json_out_limits(job, prefix);
    return job->err;
}
