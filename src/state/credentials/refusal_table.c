/* Counts recent refusals by reason, user and address. */
#include "chorad/refusals.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* After a reason's rows comes one more, which counts the refusals that have found none. */
#define OVERFLOW_ROW REFUSAL_ROWS_MAX

struct refusal_text {
    uint8_t len;
    uint8_t data[REFUSAL_TEXT_MAX];
};

struct refusal_row {
    struct refusal_text user;
    struct refusal_text address;
    uint64_t count;
    uint64_t last_s;
};

static struct refusal_text refusal_text_of(struct bytes bytes)
{
    struct refusal_text text = {.len =
                                    (uint8_t)MIN(bytes.len, REFUSAL_TEXT_MAX)};

    if (text.len > 0)
        memcpy(text.data, bytes.data, text.len);
    return text;
}

static bool is_recent_row(const struct refusal_row *row, uint64_t now_s)
{
    return row->count > 0 && now_s < row->last_s + REFUSAL_RECENT_S;
}

static struct refusal_row *choose_refusal_row(struct refusal_row *rows,
                                              const struct refusal_row *wanted,
                                              uint64_t now_s)
{
    struct refusal_row *unused = NULL;
    struct refusal_row *others = NULL; /* the user's row without an address */
    size_t addresses = 0;

    for (struct refusal_row *row = rows; row < rows + REFUSAL_ROWS_MAX; row++) {
        if (!is_recent_row(row, now_s)) {
            unused = unused != NULL ? unused : row;
        } else if (memcmp(&row->user, &wanted->user, sizeof(row->user)) == 0) {
            if (memcmp(&row->address, &wanted->address, sizeof(row->address)) ==
                0)
                return row;
            if (row->address.len == 0)
                others = row;
            else
                addresses++;
        }
    }
    if (unused != NULL && addresses < REFUSAL_ADDRESSES_MAX) {
        *unused = *wanted;
        return unused;
    }
    if (others != NULL)
        return others;
    if (unused == NULL || wanted->user.len == 0)
        return &rows[OVERFLOW_ROW];
    *unused = (struct refusal_row){.user = wanted->user};
    return unused;
}

void refusal_table_add(struct refusal_table *table,
                       struct client_refusal refusal, uint64_t now_s)
{
    const struct refusal_row wanted = {.user = refusal_text_of(refusal.user),
                                       .address =
                                           refusal_text_of(refusal.address)};
    struct refusal_row **rows = &table->rows[refusal.reason];
    struct refusal_row *row;

    if (*rows == NULL)
        *rows = mem_zalloc((OVERFLOW_ROW + 1) * sizeof(**rows));
    row = choose_refusal_row(*rows, &wanted, now_s);
    row->count = is_recent_row(row, now_s) ? row->count + 1 : 1;
    row->last_s = now_s;
}

void refusal_table_visit(const struct refusal_table *table, uint64_t now_s,
                         refusal_cb visit, void *arg)
{
    for (enum refusal_reason reason = 0; reason < REFUSAL_REASONS; reason++) {
        const struct refusal_row *rows = table->rows[reason];

        for (size_t i = 0; rows != NULL && i <= OVERFLOW_ROW; i++) {
            const struct refusal_row *row = &rows[i];

            if (is_recent_row(row, now_s))
                visit(arg,
                      (struct client_refusal){
                          reason, bytes_of(row->user.data, row->user.len),
                          bytes_of(row->address.data, row->address.len)},
                      row->count, now_s - row->last_s);
        }
    }
}

void refusal_table_close(struct refusal_table *table)
{
    for (size_t i = 0; i < REFUSAL_REASONS; i++)
        free(table->rows[i]);
    *table = (struct refusal_table){0};
}
