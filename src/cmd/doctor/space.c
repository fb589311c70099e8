/* Asks a member which prefixes take the most space, and which are near their limits. */
#include "probe.h"

#include "chorad/base/quote.h"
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

static void add_space(struct doctor_space *space,
                      const Chorad__UsageResponse *all,
                      const Chorad__UsageResponse *largest)
{
    for (size_t i = 0; i < largest->n_rows && i < DOCTOR_LARGEST_MAX; i++)
        space->largest[space->largest_count++] = (struct doctor_prefix){
            .name = prefix_text(largest->rows[i]->prefix),
            .bytes = bytes_of_row(largest->rows[i])};
    for (size_t i = 0; i < all->n_limits; i++)
        doctor_add_limit(space, &(struct doctor_prefix){
                                    prefix_text(all->limits[i]->prefix),
                                    (double)all->limits[i]->used_bytes,
                                    (double)all->limits[i]->limit_bytes});
}

/* etcd and older releases do not have the service, so each member is tried. */
void probe_space(struct collector *c)
{
    struct doctor_space *space = &c->cluster->space;
    uint32_t rows =
        doctor_is_short_of_space(c->cluster) ? DOCTOR_LARGEST_MAX : 0;

    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++) {
        const Chorad__UsageResponse *all;
        int err;

        if (p->member == NULL || p->status->leader == 0 ||
            p->status->islearner || p->member->runs_etcd)
            continue;
        err = ask_largest(c, p, (ProtobufCBinaryData){0}, rows, &all);
        if (err == ERR_UNSUPPORTED)
            continue;
        if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY)
            space->is_denied = true;
        else if (err < 0)
            space->error = doctor_text_of(p->msg.text);
        else
            add_space(space, all, open_largest(c, p, all));
        return;
    }
}
