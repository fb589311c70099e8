/* Encodes and merges lists of simple tokens, and the frames that hold them in a file. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"
#include "chorad/token_lists.h"
#include "simple_tokens.h"

#define LIST_VERSION 1
#define VARINT_MAX_BYTES ((size_t)10)
/* Ends a save even if tokens change faster than they are listed. */
#define SAVE_LISTS_MAX 4096

enum {
    LIST_AT_MORE = 1,
    LIST_AT_REVISION = 2,
    LIST_AT_TABLE = 10,
    LIST_AT_CHANGE = 18,
    LIST_AT_TOKENS = 26,
};
enum { FRAME_AT_LENGTH = 4, FRAME_AT_TIME = 8, FRAME_AT_LIST = 16 };

void auth_accept_copies(struct auth *auth)
{
    if (!atomic_load(&auth->tokens->simple->accepts_copies))
        atomic_store(&auth->tokens->simple->accepts_copies, true);
}

uint64_t auth_token_table(const struct auth *auth)
{
    return auth->tokens->simple->id;
}

/* ---- writing a list ---- */

struct list_writer {
    struct buf *out;
    uint64_t now_ns;
};

static void put_listed_token(void *arg, const struct token_record *record)
{
    const struct list_writer *writer = arg;
    struct buf *out = writer->out;
    uint8_t *at;

    if (record->expiry_ns <= writer->now_ns)
        return;
    buf_append(out, record->digest.bytes, sizeof(record->digest));
    at = buf_reserve(out, 2 * VARINT_MAX_BYTES);
    at = pb_put_varint(at, (record->expiry_ns - writer->now_ns) / NS_PER_MS);
    at = pb_put_varint(at, record->user.len);
    out->len = (size_t)(at - out->data);
    buf_append(out, record->user.data, record->user.len);
}

struct auth_list_head auth_list_tokens(struct auth *auth,
                                       struct auth_cursor cursor,
                                       uint64_t mono_ns, struct buf *out)
{
    struct auth_list_head head = {.next = cursor};
    size_t start = out->len;
    uint8_t *at;

    buf_reserve(out, LIST_AT_TOKENS);
    out->len += LIST_AT_TOKENS;
    /* The lock keeps the revision from changing while the tokens are read. */
    auth_lock_read(auth);
    head.revision = auth_revision(auth);
    head.has_more =
        simple_tokens_list(auth->tokens->simple, &head.next, put_listed_token,
                           &(struct list_writer){out, mono_ns});
    auth_unlock(auth);
    at = out->data + start;
    at[0] = LIST_VERSION;
    at[LIST_AT_MORE] = head.has_more;
    be_put_u64(at + LIST_AT_REVISION, head.revision);
    be_put_u64(at + LIST_AT_TABLE, head.next.table);
    be_put_u64(at + LIST_AT_CHANGE, head.next.change);
    return head;
}

/* ---- merging a list ---- */

static int read_list_head(struct bytes list, struct auth_list_head *head)
{
    if (list.len < LIST_AT_TOKENS || list.len > AUTH_LIST_BYTES ||
        list.data[0] != LIST_VERSION)
        return ERR_MALFORMED;
    *head = (struct auth_list_head){
        .revision = be_get_u64(list.data + LIST_AT_REVISION),
        .next = {be_get_u64(list.data + LIST_AT_TABLE),
                 be_get_u64(list.data + LIST_AT_CHANGE)},
        .has_more = list.data[LIST_AT_MORE] != 0};
    return 0;
}

static int read_listed_token(struct pb_reader *r, struct token_record *record,
                             uint64_t *remaining_ms)
{
    uint64_t len;

    if ((size_t)(r->end - r->at) < sizeof(record->digest))
        return ERR_MALFORMED;
    memcpy(record->digest.bytes, r->at, sizeof(record->digest));
    r->at += sizeof(record->digest);
    if (pb_varint(r, remaining_ms) < 0 || pb_varint(r, &len) < 0 ||
        len > (size_t)(r->end - r->at))
        return ERR_MALFORMED;
    record->user = bytes_of(r->at, len);
    r->at += len;
    return 0;
}

/* The list, whose head is valid, was made no earlier than `age_ns` before
 * `mono_ns`. */
static int merge_list(struct auth *auth, struct bytes list, uint64_t mono_ns,
                      uint64_t age_ns)
{
    struct simple_tokens *tokens = auth->tokens->simple;
    struct pb_reader r = {list.data + LIST_AT_TOKENS, list.data + list.len};
    enum token_source source =
        be_get_u64(list.data + LIST_AT_REVISION) == auth_revision(auth)
            ? TOKEN_COPY
            : TOKEN_RENEWAL;

    while (r.at < r.end) {
        struct token_record record;
        const struct user *user;
        uint64_t remaining_ms;
        uint64_t remaining_ns;

        if (read_listed_token(&r, &record, &remaining_ms) < 0)
            return ERR_MALFORMED;
        user = named_find(&auth->users, record.user);
        /* The list's author may have a longer TTL. */
        remaining_ns = remaining_ms < tokens->ttl_ns / NS_PER_MS
                           ? remaining_ms * NS_PER_MS
                           : tokens->ttl_ns;
        if (user == NULL || user->no_password || remaining_ns <= age_ns)
            continue;
        record.expiry_ns = mono_ns + remaining_ns - age_ns;
        simple_tokens_put(tokens, &record, source);
    }
    return 0;
}

int auth_merge_tokens(struct auth *auth, struct bytes list, uint64_t asked_ns,
                      struct auth_list_head *head)
{
    int err = read_list_head(list, head);

    return err < 0 ? err : merge_list(auth, list, asked_ns, 0);
}

/* ---- the file ---- */

static uint32_t token_frame_crc(const uint8_t *frame, size_t list_len)
{
    return crc32c(0, frame + FRAME_AT_LENGTH,
                  FRAME_AT_LIST - FRAME_AT_LENGTH + list_len);
}

void auth_save_tokens(struct auth *auth, struct auth_cursor *cursor,
                      struct auth_time now, struct buf *out)
{
    struct auth_list_head head = {.has_more = true};

    for (size_t i = 0; i < SAVE_LISTS_MAX && head.has_more; i++) {
        size_t start = out->len;
        uint8_t *frame;
        size_t len;

        buf_reserve(out, FRAME_AT_LIST);
        out->len += FRAME_AT_LIST;
        head = auth_list_tokens(auth, *cursor, now.mono_ns, out);
        *cursor = head.next;
        frame = out->data + start;
        len = out->len - start - FRAME_AT_LIST;
        le_put_u32(frame + FRAME_AT_LENGTH, (uint32_t)len);
        be_put_u64(frame + FRAME_AT_TIME, now.wall_ns);
        le_put_u32(frame, token_frame_crc(frame, len));
        if (len == LIST_AT_TOKENS)
            out->len = start;
    }
}

struct bytes auth_restore_tokens(struct auth *auth, struct bytes file,
                                 struct auth_time now)
{
    while (file.len >= FRAME_AT_LIST) {
        struct bytes list = {file.data + FRAME_AT_LIST,
                             le_get_u32(file.data + FRAME_AT_LENGTH)};
        uint64_t saved_ns = be_get_u64(file.data + FRAME_AT_TIME);
        uint64_t age_ns = now.wall_ns > saved_ns ? now.wall_ns - saved_ns : 0;
        struct auth_list_head head;

        if (list.len > file.len - FRAME_AT_LIST ||
            le_get_u32(file.data) != token_frame_crc(file.data, list.len) ||
            read_list_head(list, &head) < 0)
            break;
        if (head.revision > auth_revision(auth))
            return file;
        /* If the clock has been set back, the frame may be of any age. */
        if (saved_ns <= now.wall_ns + AUTH_CLOCK_SKEW_NS &&
            merge_list(auth, list, now.mono_ns, age_ns) < 0)
            break;
        file =
            bytes_of(list.data + list.len, file.len - FRAME_AT_LIST - list.len);
    }
    return bytes_of(NULL, 0);
}
