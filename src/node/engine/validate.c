/* Validates messages from other members, so that an invalid one cannot crash
 * this member. The transport checks the encoding, raft_refusal checks Raft's
 * assumptions, and this file checks the payloads: a committed entry that cannot
 * be decoded would stop every member, and again at each restart. */
#include "internal.h"

#include "chorad/base/log.h"

/* An added member needs an id. An update or a removal may have id 0, because
 * clients can send that. It fails when it is applied, and Raft ignores it. */
static bool is_id_fine(const struct raft_conf_single *change)
{
    bool adds = change->type == RAFT_CONF_ADD_NODE ||
                change->type == RAFT_CONF_ADD_LEARNER;

    if (change->node_id == RAFT_NONE)
        return !adds;
    return change->node_id < RAFT_APPLY_THREAD;
}

static const char *wrong_conf_change(const struct raft_entry *entry)
{
    struct raft_conf_change cc;

    /* Raft also has ConfChangeV2 entries, but etcd's server never creates
     * them. */
    if (entry->type != RAFT_ENTRY_CONF_CHANGE ||
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len) < 0)
        return "no-configuration-change";
    return is_id_fine(&cc.changes[0]) ? NULL : "no-configuration-change";
}

static const char *refuse_request_entry(struct engine *engine,
                                        const struct raft_entry *entry)
{
    int err = request_check_entry(entry, &engine->scratch);

    arena_reset(&engine->scratch);
    switch (err) {
    case 0:
        return NULL;
    case ERR_NOT_CAPABLE:
        return "newer-cluster";
    case ERR_NAME_TOO_LONG:
        return "name-too-long";
    default:
        return "no-request";
    }
}

/* Checks the entries of a proposal or an append. An append's entries are
 * already in the leader's log, so this member falls behind if it refuses one,
 * but it keeps running. */
static const char *refuse_entries(struct engine *engine,
                                  const struct raft_message *message)
{
    const char *why = NULL;

    if (message->type != RAFT_MSG_PROP && message->type != RAFT_MSG_APP)
        return NULL;
    for (size_t i = 0; i < message->entry_count && why == NULL; i++) {
        const struct raft_entry *entry = &message->entries[i];

        why = entry->type == RAFT_ENTRY_NORMAL
                  ? refuse_request_entry(engine, entry)
                  : wrong_conf_change(entry);
    }
    return why;
}

const char *engine_refusal(struct engine *engine,
                           const struct raft_message *message)
{
    const char *why;

    if (engine_ends(engine) || engine->raft == NULL)
        return NULL;
    why = raft_refusal(engine->raft, message);
    return why != NULL ? why : refuse_entries(engine, message);
}

const char *engine_receive(struct engine *engine,
                           const struct raft_message *message)
{
    const char *why;
    int err;

    /* Ignore a removed member. It may not know of its removal, or may be
     * transferring its leadership. */
    if (engine_ends(engine) || engine->raft == NULL ||
        engine->hooks->is_removed(engine->arg, message->from))
        return NULL;
    /* A snapshot cannot replace the state while an entry is half applied. To
     * Raft, the dropped snapshot is a lost message, and the leader sends
     * another. */
    if (message->type == RAFT_MSG_SNAP && engine->applying)
        return NULL;
    why = engine_refusal(engine, message);
    if (why != NULL)
        return why;
    engine_read_report(engine, message);
    engine_expect_leader(engine, message);
    if (message->type == RAFT_MSG_APP && message->entry_count > 0)
        availability_note_entries(&engine->availability);
    /* Defer a proposal instead of dropping it. Its sender would not be
     * notified, and would wait for the full request timeout. */
    err = engine_must_defer(engine, message) ? ERR_AGAIN
                                             : raft_step(engine->raft, message);
    if (err == ERR_AGAIN && message->type == RAFT_MSG_PROP)
        engine_defer(engine, message);
    else if (err < 0)
        log_debug("dropped a Raft message",
                  LOG_STR("type", raft_message_type_name(message->type)),
                  LOG_HEX("from", message->from),
                  LOG_STR("error", err_text(err)));
    return NULL;
}
