/* Asks one member what takes the most space, and each member which prefixes are at their limits. */
#include "probe.h"

#include "chorad/base/quote.h"
#include "chorad/codec.h"
#include "chorad_space.pb-c.h"

#include <stdlib.h>

#define FOLDER_LEVELS_MAX 8

static int ask_largest(struct collector *c, struct probe *probe,
                       ProtobufCBinaryData prefix, uint32_t rows,
                       const Chorad__UsageResponse **out)
{
    Chorad__UsageRequest request = CHORAD__USAGE_REQUEST__INIT;
    const struct client_call call = {.method = "/chorad.Space/Usage",
                                     .request = &request.base,
                                     .response_type =
                                         &chorad__usage_response__descriptor};
    ProtobufCMessage *response = NULL;
    int err;

    request.prefix = prefix;
    request.separator = (ProtobufCBinaryData){1, (uint8_t[]){'/'}};
    request.max_rows = rows;
    err = probe_call(c, probe, call, &response);
    *out = (const Chorad__UsageResponse *)response;
    return err;
}

static struct doctor_text prefix_text(ProtobufCBinaryData prefix)
{
    char *word = quote_shell_text(bytes_of(prefix.data, prefix.len));
    struct doctor_text text = doctor_text_of(word);

    free(word);
    return text;
}

static double bytes_of_row(const Chorad__UsageRow *row)
{
    return row->usage != NULL
               ? (double)(row->usage->live_bytes + row->usage->history_bytes)
               : 0;
}

static bool is_folder_row(const Chorad__UsageRow *row)
{
    return row->prefix.len > 0 && row->prefix.data[row->prefix.len - 1] == '/';
}

/* A folder such as "/registry/" names no application, so this opens the largest folder for as long as it has most of
 * the bytes, and one of its own folders has a good part of those. */
static const Chorad__UsageResponse *open_largest(
    struct collector *c, struct probe *probe,
    const Chorad__UsageResponse *usage)
{
    double all = (double)usage->db_size - (double)usage->overhead_bytes;

    for (int level = 1; level < FOLDER_LEVELS_MAX; level++) {
        const Chorad__UsageResponse *inner;

        if (usage->n_rows == 0 || !is_folder_row(usage->rows[0]) ||
            bytes_of_row(usage->rows[0]) < 0.8 * all ||
            ask_largest(c, probe, usage->rows[0]->prefix, DOCTOR_LARGEST_MAX,
                        &inner) < 0 ||
            inner->n_rows == 0 || bytes_of_row(inner->rows[0]) < 0.2 * all)
            break;
        usage = inner;
    }
    return usage;
}

static void add_largest_parts(struct doctor_space *space,
                              const Chorad__UsageResponse *usage)
{
    space->leases = (double)usage->leases;
    space->lease_bytes = (double)usage->lease_bytes;
    for (size_t i = 0; i < usage->n_rows && i < DOCTOR_LARGEST_MAX; i++)
        space->largest[space->largest_count++] =
            (struct doctor_prefix){.name = prefix_text(usage->rows[i]->prefix),
                                   .bytes = bytes_of_row(usage->rows[i])};
}

static void add_reported_limits(struct doctor_space *space,
                                const Chorad__UsageResponse *usage)
{
    for (size_t i = 0; i < usage->n_limits; i++) {
        const Chorad__SpaceLimit *limit = usage->limits[i];

        doctor_add_limit(
            space, codec_bytes(limit->prefix),
            (struct doctor_limit){.used_bytes = (double)limit->used_bytes,
                                  .limit_bytes = (double)limit->limit_bytes,
                                  .refused_bytes = (double)limit->refused_bytes,
                                  .is_inherited = limit->inherited,
                                  .is_refusing = limit->refusing});
    }
    for (size_t i = 0; i < usage->n_folder_limits; i++)
        doctor_add_limit(
            space, codec_bytes(usage->folder_limits[i]->prefix),
            (struct doctor_limit){
                .limit_bytes = (double)usage->folder_limits[i]->limit_bytes,
                .is_for_each_folder = true});
}

/* etcd and older releases do not have the service. A member knows only the writes that it has
 * refused itself, so all are asked. */
void probe_space(struct collector *c)
{
    struct doctor_space *space = &c->cluster->space;
    uint32_t rows =
        doctor_is_short_of_space(c->cluster) ? DOCTOR_LARGEST_MAX : 0;
    bool is_first = true;

    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++) {
        const Chorad__UsageResponse *all;
        int err;

        if (p->member == NULL || p->status->leader == 0 ||
            p->status->islearner || p->member->runs_etcd)
            continue;
        err = ask_largest(c, p, (ProtobufCBinaryData){0}, is_first ? rows : 0,
                          &all);
        if (err == ERR_UNSUPPORTED)
            continue;
        if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
            space->is_denied = true;
        else if (err < 0)
            space->error = doctor_text_of(p->msg.text);
        if (err < 0)
            return;
        if (is_first) {
            space->quota_bytes = (double)all->quota_bytes;
            add_largest_parts(space, open_largest(c, p, all));
        }
        is_first = false;
        add_reported_limits(space, all);
    }
}
