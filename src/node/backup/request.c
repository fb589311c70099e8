/* Asks the leader for its history id or for a base, and serves such requests on
 * the leader. */
#include "node/backup.h"

#include "chorad/backup.h"
#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "chorad_backup.pb-c.h"
#include "node/backup_request.h"

/* A request begins with the two fields of a NowRequest. The sender's identity
 * follows. */
#define WANTED_SIZE (2 * sizeof(uint64_t))

/* ---- the leader ---- */

static char *proto_text(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

/* Returns false if this member is not the leader, or has not chosen the first
 * history id yet. */
static bool put_leader_response(struct members *members,
                                struct uploader *uploader,
                                struct backup_mark wanted, struct buf *out)
{
    Chorad__BackupResponse response = CHORAD__BACKUP_RESPONSE__INIT;

    response.history = standing_identity(members->standing)->history;
    if (!engine_is_leader(members->engine) || response.history == 0)
        return false;
    response.time = clock_wall_ns() / NS_PER_MS;
    if (uploader != NULL) {
        struct backup_status status =
            members->backup_status(members->backup_arg);

        response.base_index = status.base_index;
        response.base_time = status.base_time;
        response.audit_age_ms = status.audit_age_ms;
        response.restorable = uploader_is_restorable(uploader);
        if (wanted.index != 0) {
            uploader_request_base(uploader, wanted.index, wanted.time_ms);
            response.state = proto_text(status.state);
            response.error = proto_text(status.error);
            response.url = proto_text(status.url);
        }
    }
    codec_pack(out, &response.base);
    return true;
}

void backup_request_serve(struct members *members, struct uploader *uploader,
                          struct peers_request *request, struct bytes body)
{
    struct buf out = {0};
    unsigned status = 200;

    if (body.len <= WANTED_SIZE ||
        !standing_is_members_identity(
            members->standing,
            bytes_of(body.data + WANTED_SIZE, body.len - WANTED_SIZE)))
        status = 403;
    else if (!put_leader_response(
                 members, uploader,
                 (struct backup_mark){.index = be_get_u64(body.data),
                                      .time_ms = be_get_u64(body.data + 8)},
                 &out))
        status = 503;
    peers_respond(request, status, "application/protobuf",
                  bytes_of(out.data, out.len));
    buf_close(&out);
}

/* ---- the member that the client called ---- */

static void end_backup_request(struct forward *forward, int err)
{
    struct node_backup_request *request = forward->arg;

    forward_free(forward);
    request->err = err;
    request->done(request);
}

static bool end_backup_request_as_leader(struct forward *forward)
{
    struct node_backup_request *request = forward->arg;

    if (!put_leader_response(
            request->members, request->uploader,
            (struct backup_mark){.index = request->index,
                                 .time_ms = request->replaced_base_ms},
            request->response))
        return false;
    end_backup_request(forward, 0);
    return true;
}

static bool on_backup_response(struct forward *forward, unsigned status,
                               struct bytes body)
{
    struct node_backup_request *request = forward->arg;

    if (status != 200 && status != 404)
        return false;
    if (status == 200)
        buf_append(request->response, body.data, body.len);
    end_backup_request(forward, status == 200 ? 0 : ERR_UNSUPPORTED);
    return true;
}

/* Writes this member's fields to the response. The leader's fields are appended
 * later: protobuf merges concatenated messages. */
void backup_request_send(struct members *members, struct uploader *uploader,
                         struct node_backup_request *request)
{
    struct forward *forward =
        forward_new(&members->remote, "POST", BACKUP_REQUEST_PATH);
    Chorad__BackupResponse own = CHORAD__BACKUP_RESPONSE__INIT;
    uint8_t wanted[WANTED_SIZE];

    own.index = engine_applied(members->engine);
    own.revision = mvcc_revision(members->domain->mvcc);
    codec_pack(request->response, &own.base);
    request->members = members;
    request->uploader = uploader;
    be_put_u64(wanted, request->index);
    be_put_u64(wanted + 8, request->replaced_base_ms);
    buf_append(&forward->body, wanted, sizeof(wanted));
    identity_format(standing_identity(members->standing), &forward->body);
    forward->response_max = MEMBER_STATUS_BYTES_MAX;
    forward->arg = request;
    forward->local = end_backup_request_as_leader;
    forward->responded = on_backup_response;
    forward->failed = end_backup_request;
    forward_start(forward);
}
