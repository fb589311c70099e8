/* Implements intrusive doubly linked lists, which need no allocation and remove
 * an item without a search.
 *
 *     struct list waiting;                   list_init(&waiting);
 *     struct call { struct list link; ... }; list_add(&waiting, &call->link);
 *
 * A list is a ring that includes its head, so the ends are not special cases.
 * An initialised head must not move in memory. */
#ifndef CHORAD_BASE_LIST_H
#define CHORAD_BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>

/* A list head, or the link embedded in an item (see container_of). */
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

/* Inserts `link` before `at`. If `at` is the head, this appends to the list. */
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

/* Removes the link from its list. It may then be added to a list again. */
static inline void list_remove(struct list *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
}

/* Like list_remove, for an item that is not always in a list. Call list_init on
 * its link first; list_is_empty(link) is then true while it is in no list, and
 * list_detach does nothing. */
static inline void list_detach(struct list *link)
{
    list_remove(link);
    list_init(link);
}

/* list_first and list_last return NULL for an empty list. */
static inline struct list *list_first(const struct list *list)
{
    return list->next != list ? list->next : NULL;
}

static inline struct list *list_last(const struct list *list)
{
    return list->prev != list ? list->prev : NULL;
}

/* The loop body may remove `at` from the list, but no other item. */
#define LIST_FOR_EACH(at, head)                                                \
    for (struct list *at = (head)->next, *at##_next = at->next; at != (head);  \
         at = at##_next, at##_next = at->next)

#endif
