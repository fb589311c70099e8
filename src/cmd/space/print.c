/* Formats the output of "chorad space". Pure. */
#include "internal.h"

#include "chorad/base/json_writer.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/codec.h"

#include <inttypes.h>
#include <stdlib.h>

static struct mvcc_usage usage_of_message(const Chorad__Usage *usage)
{
    return (struct mvcc_usage){usage->keys, usage->live_bytes,
                               usage->history_bytes};
}

/* ---- the table ---- */

/* Names come last, so that a long or wide one shifts no column. */
#define COLUMN_WIDTH 9

static void put_size_column(struct buf *out, uint64_t bytes)
{
    char *text = size_text(bytes);

    buf_printf(out, "%*s ", COLUMN_WIDTH, text);
    free(text);
}

static void put_usage_columns(struct buf *out, uint64_t total_bytes,
                              struct mvcc_usage usage)
{
    put_size_column(out, total_bytes);
    put_size_column(out, usage.live_bytes);
    put_size_column(out, usage.history_bytes);
    buf_printf(out, "%*" PRIu64 "  ", COLUMN_WIDTH, usage.keys);
}

/* Begins a row, and adds it to the sum. */
static void put_usage_row(struct buf *out, const Chorad__Usage *message,
                          struct mvcc_usage *sum)
{
    struct mvcc_usage usage = usage_of_message(message);

    put_usage_columns(out, mvcc_usage_bytes(usage), usage);
    mvcc_usage_add(sum, usage);
}

static void put_folder_table(struct buf *out, struct bytes prefix,
                             const Chorad__UsageResponse *usage)
{
    struct mvcc_usage sum = {0};

    buf_printf(out, "    TOTAL      LIVE   HISTORY      KEYS  PREFIX\n");
    for (size_t i = 0; i < usage->n_rows; i++) {
        put_usage_row(out, usage->rows[i]->usage, &sum);
        quote_shell_word(out, codec_bytes(usage->rows[i]->prefix));
        buf_printf(out, "\n");
    }
    if (usage->smaller_rows > 0) {
        put_usage_row(out, usage->smaller, &sum);
        buf_printf(out, "(%" PRIu64 " smaller)\n", usage->smaller_rows);
    }
    if (prefix.len > 0) {
        put_usage_row(out, usage->outside, &sum);
        buf_printf(out, "(other prefixes)\n");
    }
    put_size_column(out, usage->overhead_bytes);
    buf_printf(out, "%*s(overhead)\n", 3 * (COLUMN_WIDTH + 1) + 1, "");
    put_usage_columns(out, usage->db_size, sum);
    buf_printf(out, "(database)\n");
}

static void put_quota_summary(struct buf *out,
                              const Chorad__UsageResponse *usage)
{
    char *quota = size_text(usage->quota_bytes);
    char *in_use = size_text(usage->db_size_in_use);

    if (usage->quota_bytes > 0)
        buf_printf(out, "\nThe database takes %.0f%% of its quota of %s.",
                   100 * (double)usage->db_size / (double)usage->quota_bytes,
                   quota);
    else
        buf_printf(out, "\nThe database has no quota.");
    buf_printf(out, " A defragmentation would leave %s.\n", in_use);
    free(quota);
    free(in_use);
}

/* A limit of 0 is always full. */
static double used_share(const Chorad__SpaceLimit *limit)
{
    return limit->limit_bytes > 0
               ? (double)limit->used_bytes / (double)limit->limit_bytes
               : 1;
}

static int compare_fullest_first(const void *a, const void *b)
{
    const Chorad__SpaceLimit *x = *(const Chorad__SpaceLimit *const *)a;
    const Chorad__SpaceLimit *y = *(const Chorad__SpaceLimit *const *)b;
    int order =
        (used_share(x) < used_share(y)) - (used_share(x) > used_share(y));

    return order != 0
               ? order
               : bytes_cmp(codec_bytes(x->prefix), codec_bytes(y->prefix));
}

static void put_limit_table(struct buf *out, Chorad__UsageResponse *usage,
                            size_t limits_max)
{
    qsort((void *)usage->limits, usage->n_limits, sizeof(void *),
          compare_fullest_first);
    buf_printf(out, "\n    LIMIT      USED     SHARE  PREFIX\n");
    for (size_t i = 0; i < usage->n_limits && i < limits_max; i++) {
        const Chorad__SpaceLimit *limit = usage->limits[i];

        put_size_column(out, limit->limit_bytes);
        put_size_column(out, limit->used_bytes);
        buf_printf(out, "%*.0f%%  ", COLUMN_WIDTH - 1, 100 * used_share(limit));
        quote_shell_word(out, codec_bytes(limit->prefix));
        buf_printf(out, "\n");
    }
    if (usage->n_limits > limits_max)
        buf_printf(out, "%*s(%zu less full)\n", 3 * (COLUMN_WIDTH + 1) + 1, "",
                   usage->n_limits - limits_max);
}

void space_print_table(struct buf *out, struct bytes prefix,
                       Chorad__UsageResponse *usage, size_t limits_max)
{
    put_folder_table(out, prefix, usage);
    put_quota_summary(out, usage);
    if (usage->n_limits > 0)
        put_limit_table(out, usage, limits_max);
}

/* ---- JSON ---- */

/* Writes the usage, and ends the object. */
static void end_usage_object(struct json_writer *w, const Chorad__Usage *usage)
{
    json_write_u64(w, "keys", usage->keys);
    json_write_u64(w, "live_bytes", usage->live_bytes);
    json_write_u64(w, "history_bytes", usage->history_bytes);
    json_end_object(w);
}

static void write_limit_list(struct json_writer *w,
                             const Chorad__UsageResponse *usage)
{
    json_begin_array(w, "limits");
    for (size_t i = 0; i < usage->n_limits; i++) {
        const Chorad__SpaceLimit *limit = usage->limits[i];

        json_begin_object(w, NULL);
        json_write_key(w, "prefix", "prefix64", codec_bytes(limit->prefix));
        json_write_u64(w, "limit_bytes", limit->limit_bytes);
        json_write_u64(w, "used_bytes", limit->used_bytes);
        json_end_object(w);
    }
    json_end_array(w);
}

void space_print_json(struct buf *out, struct bytes prefix,
                      const Chorad__UsageResponse *usage)
{
    struct json_writer w = {.out = out};

    json_begin_object(&w, NULL);
    json_write_key(&w, "prefix", "prefix64", prefix);
    json_begin_array(&w, "rows");
    for (size_t i = 0; i < usage->n_rows; i++) {
        json_begin_object(&w, NULL);
        json_write_key(&w, "prefix", "prefix64",
                       codec_bytes(usage->rows[i]->prefix));
        end_usage_object(&w, usage->rows[i]->usage);
    }
    json_end_array(&w);
    json_begin_object(&w, "smaller");
    json_write_u64(&w, "rows", usage->smaller_rows);
    end_usage_object(&w, usage->smaller);
    json_begin_object(&w, "outside");
    end_usage_object(&w, usage->outside);
    json_write_u64(&w, "overhead_bytes", usage->overhead_bytes);
    json_write_u64(&w, "db_size", usage->db_size);
    json_write_u64(&w, "db_size_in_use", usage->db_size_in_use);
    json_write_u64(&w, "quota_bytes", usage->quota_bytes);
    write_limit_list(&w, usage);
    json_end_object(&w);
    buf_printf(out, "\n");
}
