/* Decides what undo does with one key. Performs no I/O. */
#include "chorad/undo.h"

static bool has_same_content(const struct undo_kv *a, const struct undo_kv *b)
{
    if (a == NULL || b == NULL)
        return a == b;
    return a->lease == b->lease && bytes_cmp(a->value, b->value) == 0;
}

enum undo_action undo_plan(const struct undo_key *key, int64_t until_revision)
{
    if (has_same_content(key->target, key->current))
        return UNDO_UNCHANGED;
    /* A missing key that still existed at the until revision was deleted later,
     * on purpose. */
    if (key->current == NULL)
        return key->until == NULL ? UNDO_RESTORE : UNDO_CHANGED_SINCE;
    if (key->current->mod_revision <= until_revision)
        return key->target != NULL ? UNDO_REVERT : UNDO_DELETE;
    return key->target == NULL && key->until == NULL ? UNDO_CREATED_SINCE
                                                     : UNDO_CHANGED_SINCE;
}

bool undo_was_deleted(const struct undo_key *key, int64_t until_revision)
{
    return key->target != NULL && key->until == NULL &&
           (key->current == NULL ||
            key->current->mod_revision > until_revision);
}

bool undo_is_consistent(const struct undo_key *key, int64_t target_revision)
{
    if (key->current == NULL || key->current->mod_revision > target_revision)
        return true;
    return has_same_content(key->target, key->current) &&
           key->target->mod_revision == key->current->mod_revision;
}
