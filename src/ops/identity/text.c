/* Writes and parses the text form of an identity, for peers and for its file. */
#include "chorad/identity.h"

#include "chorad/base/checked_text.h"
#include "chorad/base/err.h"

#include <inttypes.h>
#include <string.h>

#define FILE_VERSION 1

void identity_format(const struct identity *identity, struct buf *out)
{
    buf_printf(out,
               "origin=%" PRIx64 " history=%" PRIx64 " term=%" PRIx64
               " revision=%" PRIx64 " unapplied=%" PRIx64,
               identity->origin, identity->history, identity->history_term,
               identity->revision, identity->unapplied);
    if (identity->restored_ms != 0)
        buf_printf(out, " restored-ms=%" PRIx64, identity->restored_ms);
    if (identity->first)
        buf_printf(out, " first=1");
    if (identity->forced_history)
        buf_printf(out, " forced-history=1");
    if (identity->parent != 0)
        buf_printf(out, " parent=%" PRIx64 " parent-index=%" PRIx64,
                   identity->parent, identity->parent_index);
    if (identity->backup_url != 0)
        buf_printf(out, " backup-url=%" PRIx64 " backup-history=%" PRIx64,
                   identity->backup_url, identity->backup_history);
    if (identity->backup_encrypted)
        buf_printf(out, " backup-encrypted=1");
    if (identity->maybe_copy)
        buf_printf(out, " maybe-copy=1");
    if (identity->wal_lost)
        buf_printf(out, " lost=1");
    if (identity->wal_unchecked)
        buf_printf(out, " unchecked=1");
    if (identity->is_new)
        buf_printf(out, " new=1");
    if (identity->removed)
        buf_printf(out, " removed=1");
    for (size_t i = 0; i < identity->n; i++)
        buf_printf(out, " %" PRIx64 "=%" PRIx64, identity->entries[i].member,
                   identity->entries[i].directory);
}

void identity_format_file(const struct identity *identity, struct buf *out)
{
    struct identity stored = *identity;
    struct buf body = {0};

    stored.is_new = false;
    buf_printf(&body, "forced=%d ", identity->forced);
    if (identity->was_alone)
        buf_printf(&body, "alone=1 ");
    if (identity->saves != 0)
        buf_printf(&body, "saves=%" PRIx64 " ", identity->saves);
    if (identity->restored_sum != 0)
        buf_printf(&body, "restored-sum=%" PRIx64 " ", identity->restored_sum);
    if (identity->startup_ms != 0)
        buf_printf(&body, "startup-ms=%" PRIx64 " ", identity->startup_ms);
    if (identity->idle.index != 0)
        buf_printf(
            &body,
            "idle-ms=%" PRIx64 " idle-index=%" PRIx64 " idle-term=%" PRIx64 " ",
            identity->idle.since_ms, identity->idle.index, identity->idle.term);
    identity_format(&stored, &body);
    buf_printf(&body, " ");
    checked_text_format(FILE_VERSION, bytes_of(body.data, body.len), out);
    buf_close(&body);
}

static bool parse_hex(struct bytes text, uint64_t *out)
{
    static const char digits[] = "0123456789abcdef";

    *out = 0;
    for (size_t i = 0; i < text.len; i++) {
        const char *digit = memchr(digits, text.data[i], sizeof(digits) - 1);

        if (digit == NULL)
            return false;
        *out = *out << 4 | (uint64_t)(digit - digits);
    }
    return text.len > 0 && text.len <= 16;
}

/* Returns the bytes before the first `separator`, or all bytes if there is
 * none. Removes them and the separator from `text`. */
static struct bytes cut_field(struct bytes *text, char separator)
{
    const uint8_t *at = memchr(text->data, separator, text->len);
    size_t len = at != NULL ? (size_t)(at - text->data) : text->len;
    size_t used = at != NULL ? len + 1 : len;
    struct bytes field = bytes_of(text->data, len);

    *text = bytes_of(text->data + used, text->len - used);
    return field;
}

static bool name_is(struct bytes name, const char *text)
{
    return bytes_cmp(name, bytes_of_string(text)) == 0;
}

static int parse_entry(struct identity_entry entry, struct identity *out)
{
    if (entry.member == 0)
        return ERR_MALFORMED;
    if (out->n == IDENTITY_MEMBERS_MAX)
        return ERR_TOOBIG;
    return identity_add(out, entry) ? 0 : ERR_MALFORMED;
}

static int parse_identity_field(struct bytes field, struct identity *out)
{
    struct bytes name = cut_field(&field, '=');
    uint64_t member;
    uint64_t value;

    if (parse_hex(name, &member))
        return parse_hex(field, &value)
                   ? parse_entry((struct identity_entry){member, value}, out)
                   : ERR_MALFORMED;
    bool *flag = name_is(name, "forced")             ? &out->forced
                 : name_is(name, "alone")            ? &out->was_alone
                 : name_is(name, "first")            ? &out->first
                 : name_is(name, "forced-history")   ? &out->forced_history
                 : name_is(name, "backup-encrypted") ? &out->backup_encrypted
                 : name_is(name, "maybe-copy")       ? &out->maybe_copy
                 : name_is(name, "lost")             ? &out->wal_lost
                 : name_is(name, "unchecked")        ? &out->wal_unchecked
                 : name_is(name, "new")              ? &out->is_new
                 : name_is(name, "removed")          ? &out->removed
                                                     : NULL;
    uint64_t *target = name_is(name, "origin")           ? &out->origin
                       : name_is(name, "history")        ? &out->history
                       : name_is(name, "term")           ? &out->history_term
                       : name_is(name, "parent")         ? &out->parent
                       : name_is(name, "parent-index")   ? &out->parent_index
                       : name_is(name, "backup-url")     ? &out->backup_url
                       : name_is(name, "backup-history") ? &out->backup_history
                       : name_is(name, "revision")       ? &out->revision
                       : name_is(name, "unapplied")      ? &out->unapplied
                       : name_is(name, "restored-sum")   ? &out->restored_sum
                       : name_is(name, "restored-ms")    ? &out->restored_ms
                       : name_is(name, "startup-ms")     ? &out->startup_ms
                       : name_is(name, "idle-ms")        ? &out->idle.since_ms
                       : name_is(name, "idle-index")     ? &out->idle.index
                       : name_is(name, "idle-term")      ? &out->idle.term
                       : name_is(name, "saves")          ? &out->saves
                                                         : NULL;

    if (flag != NULL)
        *flag = name_is(field, "1");
    return target == NULL || parse_hex(field, target) ? 0 : ERR_MALFORMED;
}

int identity_parse(struct bytes text, struct identity *out)
{
    int err = text.len > IDENTITY_TEXT_MAX ? ERR_TOOBIG : 0;

    *out = (struct identity){0};
    while (err == 0 && text.len > 0)
        err = parse_identity_field(cut_field(&text, ' '), out);
    return err;
}

int identity_parse_file(struct bytes text, struct identity *out)
{
    struct bytes body;
    int err = checked_text_parse(FILE_VERSION, text, &body);

    if (err < 0)
        return err;
    return identity_parse(body, out) < 0 ? ERR_CORRUPT : 0;
}
