/* Exports the keys under a prefix at one revision as JSON lines. The last
 * line holds the key count, so that a truncated file is detected. */
#include "internal.h"

/* The chunk size for one time slice. The last line of a chunk may exceed it. */
#define PIECE_BYTES ((size_t)256 * 1024)

struct transfer {
    struct span span;
    struct buf begin; /* storage for span.begin after the first chunk */
    int64_t keys;
    uint64_t auth_rev;
};

/* Writes the key, its value and the fields of json_out_version as one JSON
 * line. */
static int write_exported_key(void *arg, const struct mvcc_kv *kv)
{
    struct job *job = arg;
    struct transfer *transfer = job->state;
    struct json_object *row;
    struct mvcc_fields fields;
    int err = mvcc_decode(kv->record, &fields);

    if (err < 0)
        return err;
    row = json_object_new_object();
    json_out_bytes(row, "k", "k64", kv->key);
    json_out_bytes(row, "v", "v64", fields.value);
    json_out_version(row, kv);
    json_out_json(&job->text, row);
    json_object_put(row);
    buf_append(&job->text, "\n", 1);
    transfer->keys++;
    job->in_pieces = job->text.len >= PIECE_BYTES || job_is_due(job);
    if (!job->in_pieces)
        return 0;
    transfer->begin.len = 0;
    buf_append(&transfer->begin, kv->key.data, kv->key.len);
    buf_append(&transfer->begin, "", 1);
    return MVCC_ENOUGH;
}

static int begin_transfer(struct job *job)
{
    struct transfer *transfer = arena_zalloc(&job->arena, sizeof(*transfer));

    job->rev = ask_rev(job, "rev");
    transfer->span = span_of_prefix(&job->arena, ask_bytes(job, "prefix"));
    transfer->auth_rev = job->caller.who.rev;
    job->state = transfer;
    return job->err;
}

int transfer_run(struct job *job)
{
    int err = job->state == NULL ? begin_transfer(job) : 0;
    struct transfer *transfer = job->state;

    job->text.len = 0;
    /* Fail if permissions have changed. Otherwise keys could be missing from a
     * file that looks complete. */
    if (err == 0 && transfer->auth_rev != job->caller.who.rev)
        err = ERR_AUTH_OLD_REVISION;
    if (err == 0)
        err = view_range(job, transfer->span, MVCC_RECORDS, write_exported_key,
                         job);
    if (err < 0)
        return err;
    if (job->in_pieces) {
        transfer->span.begin =
            bytes_of(transfer->begin.data, transfer->begin.len);
        return 0;
    }
    json_out_int(job->response, "keys", transfer->keys);
    json_out_int(job->response, "rev", job->rev);
    json_out_json(&job->text, job->response);
    buf_append(&job->text, "\n", 1);
    return 0;
}

void transfer_end(struct job *job)
{
    struct transfer *transfer = job->state;

    buf_close(&transfer->begin);
}

void transfer_reply(struct job *job)
{
    /* A filename in Content-Disposition overrides the name that the web page
     * has chosen, so the request can set "unnamed" to omit the filename. */
    const struct http_field fields[] = {
        {"content-type", "application/x-ndjson"},
        {"content-disposition", ask_bool(job, "unnamed")
                                    ? "attachment"
                                    : "attachment; filename=\"keys.ndjson\""},
        {"cache-control", "no-store"},
    };

    if (!job->begun)
        http_begin(job->x, &(struct http_response){
                               .status = 200, .fields = fields, .fields_n = 3});
    http_send(job->x, bytes_of(job->text.data, job->text.len));
    if (!job->in_pieces)
        http_end(job->x);
}
