/* Passes a batch of requests to Raft. */
#include "internal.h"

#include "chorad/base/check.h"

/* The request keeps a reference to its entry, in case it is proposed again. */
static struct raft_entry entry_of(const struct node_request *request)
{
    return (struct raft_entry){.type = request->conf_change
                                           ? RAFT_ENTRY_CONF_CHANGE
                                           : RAFT_ENTRY_NORMAL,
                               .data = request->entry->data,
                               .len = request->entry->len,
                               .owner = shared_ref(request->entry)};
}

int engine_submit(struct engine *engine, struct node_request *const *batch,
                  size_t n)
{
    struct raft_entry entries[BATCH_MAX];
    struct raft_status status;
    int err;

    CHECK(n <= BATCH_MAX);
    for (size_t i = 0; i < n; i++)
        entries[i] = entry_of(batch[i]);
    err = raft_propose(engine->raft, entries, n);
    if (err < 0) {
        for (size_t i = 0; i < n; i++)
            raft_entry_unref(&entries[i]);
        return err;
    }
    raft_status(engine->raft, &status);
    for (size_t i = 0; i < n; i++)
        batch[i]->term = status.term;
    return 0;
}
