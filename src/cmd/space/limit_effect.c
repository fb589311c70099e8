/* Describes the effect of "chorad space limit", and the other limits that the operator may have
 * meant to replace. Pure. */
#include "internal.h"

#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/codec.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static void append_size(struct buf *out, uint64_t bytes)
{
    char *text = size_text(bytes);

    buf_printf(out, "%s", text);
    free(text);
}

static void describe_new_limit(struct buf *out,
                               const struct limit_change *change)
{
    buf_printf(out, "The limit of %s%s is ",
               change->target.is_each_folder ? "each folder under " : "",
               change->shown);
    append_size(out, change->limit_bytes);
    buf_printf(out, " (%" PRIu64 " bytes).", change->limit_bytes);
}

static void describe_removal(struct buf *out, const struct limit_change *change,
                             bool had_limit)
{
    bool is_each = change->target.is_each_folder;

    if (had_limit)
        buf_printf(out, "The limit of %s%s is removed.",
                   is_each ? "each folder under " : "", change->shown);
    else
        buf_printf(out, "The prefix %s has no limit %s.", change->shown,
                   is_each ? "for each folder" : "of its own");
}

static void describe_used_bytes(struct buf *out,
                                const struct limit_change *change,
                                const Chorad__UsageResponse *usage)
{
    uint64_t bytes = usage->smaller->live_bytes + usage->smaller->history_bytes;

    buf_printf(out, " It uses ");
    append_size(out, bytes);
    buf_printf(out, "%s.",
               bytes >= change->limit_bytes
                   ? ", so puts there are refused until it uses less"
                   : "");
}

static void describe_full_folders(struct buf *out,
                                  const struct limit_change *change,
                                  const Chorad__FolderLimit *limit)
{
    if (limit->full_folders == 0)
        return;
    buf_printf(out,
               "\n%" PRIu64
               " %s at least 90%% of the new limit already, and may refuse "
               "puts. For the names, run: chorad space %s",
               limit->full_folders,
               limit->full_folders == 1 ? "folder uses" : "folders use",
               change->shown);
}

static void describe_shared_limit(struct buf *out,
                                  const struct limit_change *change,
                                  const Chorad__SpaceLimit *limit)
{
    buf_printf(out, "\nAll folders together keep their limit of ");
    append_size(out, limit->limit_bytes);
    buf_printf(out, ". To remove it, run: chorad space limit %s none",
               change->shown);
}

/* The folder limit's prefix begins that of the change. */
static void describe_kept_folder_limit(struct buf *out,
                                       const struct limit_change *change,
                                       const Chorad__FolderLimit *limit)
{
    const struct bytes prefix = change->target.prefix;
    size_t rest = prefix.len - limit->prefix.len;
    const uint8_t *slash = memchr(prefix.data + limit->prefix.len, '/', rest);
    bool is_replaced =
        !change->target.is_each_folder && slash == prefix.data + prefix.len - 1;

    if (!change->removes &&
        (is_replaced || limit->limit_bytes >= change->limit_bytes))
        return;
    buf_printf(out, "\nEach folder under ");
    quote_shell_word(out, codec_bytes(limit->prefix));
    buf_printf(out, " keeps its limit of ");
    append_size(out, limit->limit_bytes);
    buf_printf(out, ".");
    if (rest == 0)
        buf_printf(out, " To change that limit, add --each.");
    else if (!change->removes && slash == NULL)
        buf_printf(
            out,
            " The new limit is shared by all keys that begin with %s. To give "
            "one folder a limit of its own, add its final slash.",
            change->shown);
}

/* Names a limit that differs from the change's prefix only by the last slash, or that is lower
 * and covers the prefix. Either is in force although the operator may not expect it. */
static void describe_kept_limit(struct buf *out,
                                const struct limit_change *change,
                                const Chorad__SpaceLimit *limit)
{
    const struct bytes prefix = change->target.prefix;
    const struct bytes other = codec_bytes(limit->prefix);
    const struct bytes longer = other.len > prefix.len ? other : prefix;
    bool is_twin =
        (other.len == prefix.len + 1 || prefix.len == other.len + 1) &&
        longer.data[longer.len - 1] == '/';
    bool is_lower =
        other.len < prefix.len &&
        (change->removes || limit->limit_bytes < change->limit_bytes);

    if (limit->inherited || !(is_twin || is_lower) ||
        !(bytes_has_prefix(other, prefix) || bytes_has_prefix(prefix, other)))
        return;
    buf_printf(out, "\nThe prefix ");
    quote_shell_word(out, other);
    buf_printf(out, " keeps its limit of ");
    append_size(out, limit->limit_bytes);
    buf_printf(out, ". To remove it, run: chorad space limit ");
    quote_shell_word(out, other);
    buf_printf(out, " none");
}

static void describe_limits_around(struct buf *out,
                                   const struct limit_change *change,
                                   const Chorad__UsageResponse *usage)
{
    const struct admin_limited target = change->target;

    for (size_t i = 0; i < usage->n_folder_limits; i++) {
        const Chorad__FolderLimit *limit = usage->folder_limits[i];
        struct bytes prefix = codec_bytes(limit->prefix);

        if (target.is_each_folder && bytes_cmp(target.prefix, prefix) == 0)
            describe_full_folders(out, change, limit);
        else if (bytes_has_prefix(target.prefix, prefix))
            describe_kept_folder_limit(out, change, limit);
    }
    for (size_t i = 0; i < usage->n_limits && target.is_each_folder; i++)
        if (!usage->limits[i]->inherited &&
            bytes_cmp(codec_bytes(usage->limits[i]->prefix), target.prefix) ==
                0)
            describe_shared_limit(out, change, usage->limits[i]);
    for (size_t i = 0; i < usage->n_limits; i++)
        describe_kept_limit(out, change, usage->limits[i]);
}

void space_describe_change(struct buf *out, const struct limit_change *change,
                           bool had_limit, const Chorad__UsageResponse *usage)
{
    if (change->removes)
        describe_removal(out, change, had_limit);
    else
        describe_new_limit(out, change);
    if (usage != NULL && !change->removes && !change->target.is_each_folder)
        describe_used_bytes(out, change, usage);
    if (usage != NULL)
        describe_limits_around(out, change, usage);
    buf_printf(out, "\n");
}
