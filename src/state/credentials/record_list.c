/* Reads, writes and compares lists of the roles that are records. */
#include "chorad/credentials.h"

#include "chorad/base/quote.h"
#include "chorad/base/trim.h"

#include <stdlib.h>
#include <string.h>

void record_list_add(void *list, struct bytes role)
{
    if (!quote_is_printable(role))
        return;
    buf_append(list, role.data, role.len);
    buf_append(list, "\n", 1);
}

bool record_list_next(struct bytes *list, struct bytes *role)
{
    while (list->len > 0) {
        const uint8_t *end = memchr(list->data, '\n', list->len);
        size_t len = end != NULL ? (size_t)(end - list->data) + 1 : list->len;

        *role = trim_text(bytes_of(list->data, len));
        *list = bytes_of(list->data + len, list->len - len);
        if (role->len > 0 && quote_is_printable(*role))
            return true;
    }
    return false;
}

uint64_t record_list_find_revocation(struct bytes list, struct bytes user)
{
    struct revocation revocation;
    struct bytes role;
    uint64_t number = 0;

    while (record_list_next(&list, &role))
        if (revocation_parse_role(role, &revocation) &&
            bytes_cmp(revocation.user, user) == 0 && revocation.number > number)
            number = revocation.number;
    return number;
}

/* ---- comparisons: one sort groups the roles of both lists by their subject ---- */

enum listed_kind { LISTED_OTHER, LISTED_REVOCATION, LISTED_CERTIFICATE };

struct listed_role {
    struct bytes role;
    struct bytes subject; /* a record's user, or else the role */
    uint64_t number;
    uint64_t from_s;
    enum listed_kind kind;
    bool is_gateway;
    bool is_present; /* it is from the second list */
};

struct listed_roles {
    struct listed_role *items;
    size_t n;
    size_t cap;
    bool parses_records; /* otherwise all are LISTED_OTHER */
};

static void parse_listed_record(struct listed_role *item)
{
    struct certificate_record record;
    struct revocation revocation;

    if (certificate_parse_role(item->role, &record)) {
        item->kind = LISTED_CERTIFICATE;
        item->subject = record.user;
        item->number = record.number;
        item->from_s = record.from_s;
        item->is_gateway = record.is_gateway;
    } else if (revocation_parse_role(item->role, &revocation)) {
        item->kind = LISTED_REVOCATION;
        item->subject = revocation.user;
        item->number = revocation.number;
    }
}

static void add_listed_roles(struct listed_roles *all, struct bytes list,
                             bool is_present)
{
    struct bytes role;

    while (record_list_next(&list, &role)) {
        struct listed_role item = {role, role, .is_present = is_present};

        if (all->parses_records)
            parse_listed_record(&item);
        all->items = mem_grow(all->items, &all->cap, all->n + 1, sizeof(item));
        all->items[all->n++] = item;
    }
}

static int compare_subjects(const struct listed_role *a,
                            const struct listed_role *b)
{
    return a->kind != b->kind ? (int)a->kind - (int)b->kind
                              : bytes_cmp(a->subject, b->subject);
}

/* Both roles must be from the same list. */
static int compare_positions(const void *left, const void *right)
{
    const struct listed_role *a = left;
    const struct listed_role *b = right;

    return (a->role.data > b->role.data) - (a->role.data < b->role.data);
}

/* A subject's latest record comes first, and the present one wins a tie. Unlike with
 * certificate_is_newer, a renewal with a shorter lifetime is also later. */
static int compare_listed_roles(const void *left, const void *right)
{
    const struct listed_role *a = left;
    const struct listed_role *b = right;
    int order = compare_subjects(a, b);

    if (order != 0)
        return order;
    if (a->number != b->number)
        return a->number > b->number ? -1 : 1;
    if (a->from_s != b->from_s)
        return a->from_s > b->from_s ? -1 : 1;
    if (a->is_present != b->is_present)
        return a->is_present ? -1 : 1;
    return compare_positions(a, b);
}

/* `stored` is the number of the subject's latest present record, or 0.
 *
 * A gateway client that was renewed after a revocation also got a new password, which the
 * cluster lacks. Without the record, the next renewal replaces the password again. */
static bool is_missing_role(const struct listed_role *latest, uint64_t stored)
{
    if (latest->kind == LISTED_REVOCATION)
        return latest->number > stored;
    return !latest->is_present &&
           (!latest->is_gateway || latest->number == stored);
}

static void compare_record_lists(struct bytes known, struct bytes present,
                                 bool parses_records, struct buf *out)
{
    struct listed_roles all = {.parses_records = parses_records};
    size_t missing = 0;

    add_listed_roles(&all, known, false);
    if (all.n == 0)
        return;
    add_listed_roles(&all, present, true);
    qsort(all.items, all.n, sizeof(*all.items), compare_listed_roles);
    for (size_t i = 0; i < all.n;) {
        const struct listed_role latest = all.items[i];
        uint64_t stored = 0;

        for (; i < all.n && compare_subjects(&latest, &all.items[i]) == 0; i++)
            if (all.items[i].is_present && all.items[i].number > stored)
                stored = all.items[i].number;
        if (is_missing_role(&latest, stored))
            all.items[missing++] = latest;
    }
    qsort(all.items, missing, sizeof(*all.items), compare_positions);
    for (size_t i = 0; i < missing; i++)
        record_list_add(out, all.items[i].role);
    free(all.items);
}

void record_list_find_missing(struct bytes known, struct bytes present,
                              struct buf *missing)
{
    compare_record_lists(known, present, true, missing);
}

void record_list_subtract(struct bytes list, struct bytes removed,
                          struct buf *out)
{
    compare_record_lists(list, removed, false, out);
}
