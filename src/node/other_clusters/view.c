/* Writes and parses a member's description. Its numbers are stored as signed 64-bit values. */
#include "compare.h"

#include "chorad/cluster.h"
#include "chorad/json.h"

#include <inttypes.h>
#include <stdlib.h>

char *member_view_format(const struct member_view *view,
                         const char *const *peer_urls)
{
    const struct cluster_member self = {.peer_urls =
                                            (char **)(uintptr_t)peer_urls};
    char *member = cluster_member_json(&self);
    struct buf text = {0};

    buf_printf(&text, "{\"identity\":\"");
    identity_format(&view->identity, &text);
    buf_printf(
        &text,
        "\",\"memberID\":%" PRId64 ",\"clusterID\":%" PRId64
        ",\"pendingID\":%" PRId64 ",\"term\":%" PRId64 ",\"idleMs\":%" PRId64
        ",\"hasLeader\":%d,\"hasEmptyLog\":%d,\"followsRestores\":%d"
        ",\"listsRecipient\":%d,\"isOpening\":%d,%s",
        (int64_t)view->member_id, (int64_t)view->cluster_id,
        (int64_t)view->pending_id, (int64_t)view->term, (int64_t)view->idle_ms,
        view->has_leader, view->has_empty_log, view->follows_restores,
        view->lists_recipient, view->is_opening, member + 1);
    buf_append(&text, "", 1);
    free(member);
    return (char *)text.data;
}

int member_view_parse(struct bytes text, struct member_view *view)
{
    struct json_object *object = json_read(text, json_type_object);
    struct json_object *identity =
        json_member(object, "identity", json_type_string);
    int err = ERR_INVALID;

    *view = (struct member_view){
        .member_id = (uint64_t)json_int64(object, "memberID"),
        .cluster_id = (uint64_t)json_int64(object, "clusterID"),
        .pending_id = (uint64_t)json_int64(object, "pendingID"),
        .term = (uint64_t)json_int64(object, "term"),
        .idle_ms = (uint64_t)json_int64(object, "idleMs"),
        .has_leader = json_int64(object, "hasLeader") != 0,
        .has_empty_log = json_int64(object, "hasEmptyLog") != 0,
        .follows_restores = json_int64(object, "followsRestores") != 0,
        .is_opening = json_int64(object, "isOpening") != 0,
        .lists_recipient = json_int64(object, "listsRecipient") != 0,
    };
    if (identity != NULL &&
        identity_parse(bytes_of_string(json_object_get_string(identity)),
                       &view->identity) == 0)
        err = 0;
    json_object_put(object);
    return err;
}
