/* Asks the leader for its history id or for a base, and responds to that as the leader. */
#include "node/backup.h"

#include "chorad/base/be.h"
#include "chorad/codec.h"
#include "chorad_backup.pb-c.h"
#include "node/backup_request.h"

#define INDEX_SIZE sizeof(uint64_t)

/* ---- the leader ---- */

static char *proto_text(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

/* False: this member does not lead, or has not chosen the first history id yet. */
static bool put_leader_response(struct members *members,
                                struct uploader *uploader, uint64_t index,
                                struct buf *out)
{
    Chorad__BackupResponse response = CHORAD__BACKUP_RESPONSE__INIT;

    response.history = members->identity.history;
    if (members->engine->role != RAFT_LEADER || response.history == 0)
        return false;
    if (index != 0 && uploader != NULL) {
        struct backup_status status;

        uploader_request_base(uploader, index);
        status = members->backup_status(members->backup_arg);
        response.state = proto_text(status.state);
        response.error = proto_text(status.error);
        response.url = proto_text(status.url);
        response.base_index = status.base_index;
        response.audit_age_ms = status.audit_age_ms;
    }
    codec_pack(out, &response.base);
    return true;
}

/* The sender has checked its client's permission, so it must be a member: as for a
 * repair, it has to know this member's directory id. */
static bool is_sent_by_member(const struct members *members, struct bytes body)
{
    uint64_t self = members->domain->member_id;
    uint64_t directory = identity_directory(&members->identity, self);
    struct identity sender;

    return body.len > INDEX_SIZE && directory != 0 &&
           identity_parse(
               bytes_of(body.data + INDEX_SIZE, body.len - INDEX_SIZE),
               &sender) == 0 &&
           identity_directory(&sender, self) == directory;
}

void backup_request_serve(struct members *members, struct uploader *uploader,
                          struct peers_request *request, struct bytes body)
{
    struct buf out = {0};
    unsigned status = 200;

    if (!is_sent_by_member(members, body))
        status = 403;
    else if (!put_leader_response(members, uploader, be_get_u64(body.data),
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

    if (!put_leader_response(request->members, request->uploader,
                             request->index, request->response))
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

/* Protobuf merges concatenated messages, so the leader's fields follow this member's. */
void backup_request_send(struct members *members, struct uploader *uploader,
                         struct node_backup_request *request)
{
    struct forward *forward =
        forward_new(&members->remote, "POST", BACKUP_REQUEST_PATH);
    Chorad__BackupResponse own = CHORAD__BACKUP_RESPONSE__INIT;
    uint8_t index[INDEX_SIZE];

    own.index = members->engine->applied;
    own.revision = mvcc_revision(members->domain->mvcc);
    codec_pack(request->response, &own.base);
    request->members = members;
    request->uploader = uploader;
    be_put_u64(index, request->index);
    buf_append(&forward->body, index, sizeof(index));
    identity_format(&members->identity, &forward->body);
    forward->response_max = MEMBER_STATUS_BYTES_MAX;
    forward->arg = request;
    forward->local = end_backup_request_as_leader;
    forward->responded = on_backup_response;
    forward->failed = end_backup_request;
    forward_start(forward);
}
