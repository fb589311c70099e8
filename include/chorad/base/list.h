/* Implements intrusive doubly linked lists, which need no allocation and remove
 * an item without a search.
 *
 *     struct list waiting;                   list_init(&waiting);
 *     struct call { struct list link; ... }; list_add(&waiting, &call->link);
 *
 * The head is one more link of the ring, so that there are no ends to treat
 * apart. Heads don't move once they are initialised. */
#ifndef CHORAD_BASE_LIST_H
#define CHORAD_BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>

/* A head, or the link inside an item (container_of leads back to it). */
struct list {
    struct list *next;
    struct list *prev;
};

static inline void list_init(struct list *list)
{
    list->next = list;
    list->prev = list;
}

static inline bool list_is_empty(const struct list *list)
{
    return list->next == list;
}

/* In front of `at`: behind the last item where that is the head. */
static inline void list_add(struct list *at, struct list *link)
{
    link->next = at;
    link->prev = at->prev;
    at->prev->next = link;
    at->prev = link;
}

static inline void list_add_first(struct list *list, struct list *link)
{
    list_add(list->next, link);
}

/* The link is in no list then, and may be added to one again. */
static inline void list_remove(struct list *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
}

/* Both NULL for an empty list. */
static inline struct list *list_first(const struct list *list)
{
    return list->next != list ? list->next : NULL;
}

static inline struct list *list_last(const struct list *list)
{
    return list->prev != list ? list->prev : NULL;
}

/* `at` may leave the list in the loop, others may not. */
#define LIST_FOR_EACH(at, head)                                                \
    for (struct list *at = (head)->next, *at##_next = at->next; at != (head);  \
         at = at##_next, at##_next = at->next)

#endif
