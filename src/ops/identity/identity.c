/* Maintains and compares tables of directory ids. */
#include "chorad/identity.h"

static size_t entry_index(const struct identity *identity, uint64_t member)
{
    size_t i = 0;

    while (i < identity->n && identity->entries[i].member != member)
        i++;
    return i;
}

uint64_t identity_directory(const struct identity *identity, uint64_t member)
{
    size_t i = entry_index(identity, member);

    return i < identity->n ? identity->entries[i].directory : 0;
}

bool identity_add(struct identity *identity, struct identity_entry entry)
{
    size_t i = entry_index(identity, entry.member);

    if (i == IDENTITY_MEMBERS_MAX)
        return false;
    if (i == identity->n)
        identity->n++;
    else if (identity->entries[i].directory != 0 || entry.directory == 0)
        return false;
    identity->entries[i] = entry;
    return true;
}

void identity_remove(struct identity *identity, uint64_t member)
{
    size_t i = entry_index(identity, member);

    if (i < identity->n)
        identity->entries[i] = identity->entries[--identity->n];
}

uint64_t identity_awaited(const struct identity *identity)
{
    for (size_t i = 0; i < identity->n; i++)
        if (identity->entries[i].directory == 0)
            return identity->entries[i].member;
    return 0;
}

void identity_stop_waiting(struct identity *identity)
{
    uint64_t member;

    while ((member = identity_awaited(identity)) != 0)
        identity_remove(identity, member);
}

static bool known_and_different(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && a != b;
}

bool identity_differs_for(const struct identity *a, const struct identity *b,
                          uint64_t member)
{
    return known_and_different(identity_directory(a, member),
                               identity_directory(b, member));
}

/* A member that joins a restored cluster learns its origin before it receives any key. */
static bool predates_restore(const struct identity *old,
                             const struct identity *restored)
{
    return restored->restored_ms != 0 && old->origin == 0 && old->revision > 1;
}

enum identity_verdict identity_compare(const struct identity *own,
                                       const struct identity *peer,
                                       uint64_t *member)
{
    for (size_t i = 0; i < own->n; i++) {
        *member = own->entries[i].member;
        if (identity_differs_for(own, peer, *member))
            return IDENTITY_OTHER_DIRECTORY;
    }
    *member = 0;
    return known_and_different(own->origin, peer->origin) ||
                   predates_restore(own, peer) || predates_restore(peer, own)
               ? IDENTITY_OTHER_ORIGIN
               : IDENTITY_SAME;
}

bool identity_is_related(const struct identity *a, const struct identity *b)
{
    uint64_t member;

    if (identity_compare(a, b, &member) != IDENTITY_SAME)
        return false;
    if (a->history != 0 && a->history == b->history)
        return true;
    for (size_t i = 0; i < a->n; i++)
        if (a->entries[i].directory != 0 &&
            identity_directory(b, a->entries[i].member) != 0)
            return true;
    return false;
}

bool identity_proves_removal(const struct identity *own,
                             const struct identity *peer)
{
    return identity_is_related(own, peer) &&
           (!own->forced_history || own->history == peer->history);
}

bool identity_adopt_history(struct identity *own, const struct identity *peer)
{
    bool takes_origin = own->origin == 0 && peer->origin != 0;
    bool takes_id =
        peer->history != 0 &&
        (own->history == 0 || peer->history_term > own->history_term);
    /* An older release drops `first` and `forced_history` when it rewrites its
     * identity, so they are also taken from a peer with the same history id. */
    bool takes_cause = own->history == peer->history &&
                       ((peer->first && !own->first) ||
                        (peer->forced_history && !own->forced_history));
    bool takes_parent =
        peer->parent != 0 &&
        (takes_id || (own->parent == 0 && own->history == peer->history));

    if (takes_id || takes_cause) {
        own->first = peer->first;
        own->forced_history = peer->forced_history;
    }
    if (takes_origin) {
        own->origin = peer->origin;
        own->restored_ms = peer->restored_ms;
    }
    if (takes_parent) {
        own->parent = peer->parent;
        own->parent_index = peer->parent_index;
    }
    if (takes_id) {
        own->history = peer->history;
        own->history_term = peer->history_term;
        /* A history id shows that the cluster has been founded, so this member
         * stops waiting for the other founders. */
        identity_stop_waiting(own);
    }
    return takes_origin || takes_id || takes_cause || takes_parent;
}
