/* Implements the `times` endpoint, which converts between revisions and
 * timestamps. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "times.h"

#define LIST_MAX 1000

void json_out_time(const struct job *job, struct json_object *row, int64_t rev)
{
    struct times *times = job->console->times;
    int64_t last_rev;
    int64_t ms;

    /* A revision after the last recorded one is from the current second. */
    if (times_rev_at(times, INT64_MAX, &last_rev) && rev > last_rev)
        json_out_int(row, "time", (int64_t)(clock_wall_ns() / NS_PER_MS));
    else if (times_of_rev(times, rev, &ms))
        json_out_int(row, "time", ms);
}

static struct json_object *ask_list(struct job *job, const char *name)
{
    struct json_object *list = json_member(job->request, name, json_type_array);

    if (list != NULL && json_object_array_length(list) > LIST_MAX)
        ask_refuse(job, name, "an array of at most 1000 numbers");
    return list;
}

static void json_out_each(struct job *job, const char *name,
                          const struct json_object *asked,
                          bool (*find)(struct times *times, int64_t of,
                                       int64_t *out))
{
    struct json_object *list = json_out_list(job->response, name);

    for (size_t i = 0; i < json_object_array_length(asked); i++) {
        int64_t of = json_object_get_int64(json_object_array_get_idx(asked, i));
        int64_t found;

        json_object_array_add(list, find(job->console->times, of, &found)
                                        ? json_object_new_int64(found)
                                        : NULL);
    }
}

int times_run(struct job *job)
{
    struct json_object *revs = ask_list(job, "revs");
    struct json_object *moments = ask_list(job, "moments");
    struct json_object *since;
    int64_t ms;
    int64_t rev;

    if (job->err < 0)
        return job->err;
    times_oldest(job->console->times, &ms, &rev);
    since = json_out_object(job->response, "since");
    json_out_int(since, "rev", rev);
    json_out_int(since, "time", ms);
    if (revs != NULL)
        json_out_each(job, "times", revs, times_of_rev);
    if (moments != NULL)
        json_out_each(job, "revs", moments, times_rev_at);
    return 0;
}
