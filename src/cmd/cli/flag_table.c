/* Expands the shared lists in a command's list of flags. */
#include "cmd/flags.h"

#include "chorad/base/check.h"

static const struct flag help_flag = {
    "help", FLAG_ALONE(bool), NULL, NULL, "Print this help.", .letter = 'h'};

static void add_flag_row(struct flag_table *table, struct flag row)
{
    CHECK(table->count < COMMAND_FLAGS_MAX);
    table->rows[table->count++] = row;
}

static void add_flag_rows(struct flag_table *table, const struct flag *list,
                          size_t at)
{
    for (; list != NULL && list->type != FLAG_IS_END; list++) {
        struct flag row = *list;

        row.at += at;
        if (row.type == FLAG_IS_SHARED_LIST) {
            add_flag_rows(table, row.shared_list, row.at);
        } else if (row.type == FLAG_IS_SERVER_FLAGS) {
            table->has_server_flags = true;
            table->server_flags_at = row.at;
        } else {
            add_flag_row(table, row);
        }
    }
}

void flags_expand(const struct flag *list, struct flag_table *out)
{
    *out = (struct flag_table){0};
    add_flag_rows(out, list, 0);
    add_flag_row(out, help_flag);
}

void *flags_find_shared(const struct flag *list, void *options,
                        const struct flag *shared_list)
{
    for (; list != NULL && list->type != FLAG_IS_END; list++) {
        void *field = (char *)options + list->at;

        if (list->shared_list != shared_list)
            field = flags_find_shared(list->shared_list, field, shared_list);
        if (field != NULL)
            return field;
    }
    return NULL;
}
