/* Summarizes a flood of refusals. Within a window, the first few of each user, host, method
 * and error get their own lines. One line at the end of the window counts the others. */
#include "internal.h"

#include "chorad/base/map.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#define SUMMARY_WINDOW_NS (10 * NS_PER_S)
#define LINES_PER_GROUP 10

static uint64_t refusal_signature(const Chorad__AuditRecord *record,
                                  uint64_t seed)
{
    const char *port = strrchr(record->address, ':');
    uint64_t hash =
        map_hash(seed, bytes_of(record->address,
                                port != NULL ? (size_t)(port - record->address)
                                             : strlen(record->address)));

    hash = map_hash(hash, bytes_of_string(record->user));
    hash = map_hash(hash, bytes_of_string(record->method));
    return map_hash(hash, bytes_of_string(record->error));
}

static struct refusal_group *find_refusal_group(struct refusal_summary *summary,
                                                uint64_t hash)
{
    for (size_t i = 0; i < summary->n; i++)
        if (summary->groups[i].hash == hash)
            return &summary->groups[i];
    if (summary->n == SUMMARY_SIGNATURES)
        return &summary->others;
    summary->groups[summary->n].hash = hash;
    return &summary->groups[summary->n++];
}

bool summary_admits(struct refusal_summary *summary,
                    const Chorad__AuditRecord *record, uint64_t now_ns)
{
    Chorad__AuditRecord shared = CHORAD__AUDIT_RECORD__INIT;
    struct refusal_group *group;

    if (summary->n == 0)
        summary->began_ns = now_ns;
    group = find_refusal_group(summary,
                               refusal_signature(record, summary->began_ns));
    if (++group->seen != LINES_PER_GROUP + 1)
        return group->seen <= LINES_PER_GROUP;
    /* The summary has only what all of its refusals share, apart from the port. */
    shared.since = record->time;
    shared.after_revision = record->after_revision;
    shared.timeline = record->timeline;
    shared.directory = record->directory;
    shared.member = record->member;
    shared.result = record->result;
    shared.error = audit_text("refusals and failures of further clients");
    if (group != &summary->others) {
        shared.user = record->user;
        shared.address = record->address;
        shared.method = record->method;
        shared.error = record->error;
    }
    codec_pack(&group->first_omitted, &shared.base);
    return false;
}

bool summary_is_due(const struct refusal_summary *summary, uint64_t now_ns)
{
    return summary->n > 0 && now_ns >= summary->began_ns + SUMMARY_WINDOW_NS;
}

static void flush_refusal_group(struct refusal_group *group, uint64_t time_ms,
                                struct buf *out)
{
    struct arena arena = {0};
    Chorad__AuditRecord *record;

    if (group->seen <= LINES_PER_GROUP)
        return;
    record = (void *)codec_unpack(
        &chorad__audit_record__descriptor, &arena,
        bytes_of(group->first_omitted.data, group->first_omitted.len));
    record->time = time_ms;
    record->count = group->seen - LINES_PER_GROUP;
    audit_format(out, record);
    buf_append(out, "\n", 1);
    arena_close(&arena);
    buf_close(&group->first_omitted);
}

void summary_flush(struct refusal_summary *summary, uint64_t time_ms,
                   struct buf *out)
{
    for (size_t i = 0; i < summary->n; i++)
        flush_refusal_group(&summary->groups[i], time_ms, out);
    flush_refusal_group(&summary->others, time_ms, out);
    *summary = (struct refusal_summary){0};
}
