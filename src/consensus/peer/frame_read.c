/* Decodes stream frames. A frame that is complete in the input is read in
 * place, and its payloads are copied at once into one buffer for all of its
 * entries. An incomplete frame is collected in its own buffer, which then owns
 * the payloads. */
#include "frame.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/raftpb.h"
#include <stdlib.h>
#include <string.h>

/* Maximum bytes that are allocated for a frame on the basis of its declared
 * length. Beyond that, the buffer grows only as data arrives. */
#define HELD_TRUST ((size_t)256 << 10)
/* An entry array with a larger capacity is freed instead of reused. */
#define ENTRIES_KEPT ((size_t)16384)

void frame_reader_init(struct frame_reader *r, enum frame_kind kind,
                       uint64_t local, uint64_t remote)
{
    *r = (struct frame_reader){
        .kind = kind, .max = FRAME_MAX, .local = local, .remote = remote};
}

void frame_reader_close(struct frame_reader *r)
{
    shared_unref(r->held);
    free(r->entries);
    *r = (struct frame_reader){0};
}

/* ---- frame length -------------------------------------------------------- */

static int whole_at(const struct frame_reader *r, struct frame_scan *s,
                    uint64_t head, uint64_t len)
{
    /* The length is checked before any memory is allocated for it. */
    if (len > r->max)
        return ERR_TOOBIG;
    s->need = head + len;
    s->whole = true;
    return 0;
}

/* Scans the frame's header. At least s->need bytes must be available. */
static int scan_begin(const struct frame_reader *r, struct frame_scan *s,
                      const uint8_t *data)
{
    if (r->kind == FRAME_MESSAGE)
        return whole_at(r, s, 8, be_get_u64(data));
    if (s->need == 1) {
        if (data[0] == MSGAPP_ALIVE)
            return whole_at(r, s, 1, 0);
        s->need = 9;
        return data[0] > MSGAPP_MESSAGE ? ERR_CORRUPT : 0;
    }
    if (data[0] == MSGAPP_MESSAGE)
        return whole_at(r, s, 9, be_get_u64(data + 1));
    s->entries_left = be_get_u64(data + 1);
    if (s->entries_left > RAFTPB_ENTRIES_MAX)
        return ERR_TOOBIG;
    s->started = true;
    s->at = 9;
    s->need = 9 + 8;
    return 0;
}

/* Scans the available bytes for the frame's length. On success, either s->whole
 * is set or s->need exceeds `len`. */
static int scan_frame(const struct frame_reader *r, struct frame_scan *s,
                      const uint8_t *data, uint64_t len)
{
    int err = 0;

    if (s->need == 0)
        s->need = r->kind == FRAME_MESSAGE ? 8 : 1;
    while (err == 0 && !s->whole && len >= s->need) {
        if (!s->started) {
            err = scan_begin(r, s, data);
        } else if (s->entries_left == 0) {
            /* Only the commit index follows the entries, and s->need already
             * includes it. */
            s->whole = true;
        } else {
            uint64_t size = be_get_u64(data + s->at);
            if (size > r->max || s->at + size > r->max)
                return ERR_TOOBIG;
            s->at += 8 + size;
            s->entries_left--;
            s->need = s->at + 8;
        }
    }
    return err;
}

/* ---- frame content ------------------------------------------------------- */

void frame_adopt(struct raft_entry *entries, size_t count, struct shared *owner)
{
    const uint8_t *first = NULL;
    const uint8_t *last = NULL;
    size_t owned = 0;

    for (size_t i = 0; i < count; i++) {
        if (entries[i].len == 0)
            continue;
        /* Finds the range that spans all payloads, whatever their order in the
         * buffer. */
        if (first == NULL || entries[i].data < first)
            first = entries[i].data;
        if (last == NULL || entries[i].data + entries[i].len > last)
            last = entries[i].data + entries[i].len;
        owned++;
    }
    if (owned == 0)
        return;
    bool copied = owner == NULL;
    if (owner != NULL) {
        shared_ref(owner);
    } else {
        owner = shared_new((size_t)(last - first));
        memcpy(owner->data, first, (size_t)(last - first));
    }
    for (size_t i = 0; i < count; i++) {
        if (entries[i].len == 0)
            continue;
        if (copied)
            entries[i].data = owner->data + (entries[i].data - first);
        entries[i].owner = shared_ref(owner);
    }
    shared_unref(owner);
}

static int give_message(struct frame_reader *r, struct bytes in,
                        struct shared *owner, frame_cb message, void *arg)
{
    struct raft_message m;
    int err = raftpb_message_get(&m, in);

    /* A message type from a later version is skipped. The frame's length
     * locates the next frame. */
    if (err == ERR_UNSUPPORTED)
        return 0;
    if (err < 0)
        return err;
    r->message_bytes += in.len;
    if (r->kind == FRAME_MSGAPP) {
        r->term = m.term;
        r->index =
            m.entry_count > 0 ? m.entries[m.entry_count - 1].index : m.index;
    }
    /* A heartbeat without sender and recipient is a keepalive, and is not
     * delivered. */
    if (m.type != RAFT_MSG_HEARTBEAT || m.from != RAFT_NONE ||
        m.to != RAFT_NONE) {
        frame_adopt(m.entries, m.entry_count, owner);
        err = message(arg, &m);
    }
    raft_message_close(&m);
    return err;
}

static int read_entries(struct frame_reader *r, struct bytes in, size_t count,
                        const uint8_t **end)
{
    const uint8_t *at = in.data + 9;

    for (size_t i = 0; i < count; i++) {
        struct raft_entry *e = &r->entries[i];
        uint64_t size = be_get_u64(at);
        int err = raftpb_entry_get(e, bytes_of(at + 8, size), NULL);
        if (err < 0)
            return err;
        /* In this frame type, each entry must have the next index and the same
         * term. */
        if (e->index != r->index + 1 || e->term != r->term)
            return ERR_CORRUPT;
        r->index = e->index;
        r->message_bytes += size;
        at += 8 + size;
    }
    *end = at;
    return 0;
}

static int give_entries(struct frame_reader *r, struct bytes in,
                        struct shared *owner, frame_cb message, void *arg)
{
    size_t count = be_get_u64(in.data + 1);
    struct raft_message m = {.type = RAFT_MSG_APP,
                             .to = r->local,
                             .from = r->remote,
                             .term = r->term,
                             .log_term = r->term,
                             .index = r->index};
    const uint8_t *end;
    int err;

    if (count > r->entry_cap) {
        r->entry_cap = count + count / 2;
        r->entries =
            mem_realloc(r->entries, r->entry_cap * sizeof(r->entries[0]));
    }
    err = read_entries(r, in, count, &end);
    if (err < 0)
        return err;
    m.commit = be_get_u64(end);
    m.entries = r->entries;
    m.entry_count = count;
    frame_adopt(m.entries, count, owner);
    err = message(arg, &m);
    for (size_t i = 0; i < count; i++)
        raft_entry_unref(&r->entries[i]);
    if (r->entry_cap > ENTRIES_KEPT) {
        free(r->entries);
        r->entries = NULL;
        r->entry_cap = 0;
    }
    return err;
}

static int give_frame(struct frame_reader *r, struct bytes in,
                      struct shared *owner, frame_cb message, void *arg)
{
    size_t head = r->kind == FRAME_MESSAGE ? 8 : 9;

    if (r->kind == FRAME_MSGAPP && in.data[0] == MSGAPP_ALIVE)
        return 0;
    if (r->kind == FRAME_MSGAPP && in.data[0] == MSGAPP_ENTRIES)
        return give_entries(r, in, owner, message, arg);
    return give_message(r, bytes_of(in.data + head, in.len - head), owner,
                        message, arg);
}

/* ---- the stream ---------------------------------------------------------- */

static void resize_held(struct frame_reader *r, size_t cap)
{
    struct shared *bigger = shared_new(cap);

    if (r->held != NULL)
        memcpy(bigger->data, r->held->data, r->held_len);
    shared_unref(r->held);
    r->held = bigger;
}

/* Copies from `in` as many bytes as the incomplete frame needs next. Returns
 * their number. */
static size_t hold_bytes(struct frame_reader *r, struct bytes in)
{
    size_t cap = r->held != NULL ? r->held->len : 0;
    size_t n = (size_t)r->scan.need - r->held_len;

    if (n > in.len)
        n = in.len;
    if (r->held_len + n > cap) {
        size_t reported =
            r->scan.need < HELD_TRUST ? (size_t)r->scan.need : HELD_TRUST;
        cap = cap * 2 > reported ? cap * 2 : reported;
        if (r->scan.whole && cap > r->scan.need)
            cap = (size_t)r->scan.need;
        if (cap < r->held_len + n)
            cap = r->held_len + n;
        resize_held(r, cap);
    }
    CHECK(r->held != NULL);
    memcpy(r->held->data + r->held_len, in.data, n);
    r->held_len += n;
    return n;
}

static int give_held(struct frame_reader *r, frame_cb message, void *arg)
{
    struct shared *owner = r->held;
    size_t len = r->held_len;
    int err;

    /* An oversized buffer is shrunk, because the entries may keep all of it
     * alive for a long time. */
    if (owner->len - len > len / 4) {
        resize_held(r, len);
        owner = r->held;
    }
    r->held = NULL;
    r->held_len = 0;
    r->scan = (struct frame_scan){0};
    err = give_frame(r, bytes_of(owner->data, len), owner, message, arg);
    shared_unref(owner);
    return err;
}

/* Consumes one complete frame or part of one, and sets *n to the bytes used. */
static int read_step(struct frame_reader *r, struct bytes in, size_t *n,
                     frame_cb message, void *arg)
{
    int err;

    *n = 0;
    if (r->held_len == 0) {
        err = scan_frame(r, &r->scan, in.data, in.len);
        if (err < 0)
            return err;
        if (r->scan.whole && in.len >= r->scan.need) {
            *n = (size_t)r->scan.need;
            r->scan = (struct frame_scan){0};
            return give_frame(r, bytes_of(in.data, *n), NULL, message, arg);
        }
    }
    *n = hold_bytes(r, in);
    err = scan_frame(r, &r->scan, r->held->data, r->held_len);
    if (err == 0 && r->scan.whole && r->held_len >= r->scan.need)
        err = give_held(r, message, arg);
    return err;
}

int frame_read(struct frame_reader *r, struct bytes in, size_t *used,
               frame_cb message, void *arg)
{
    size_t done = 0;
    int err = 0;

    while (err == 0 && done < in.len) {
        size_t n;
        err = read_step(r, bytes_of(in.data + done, in.len - done), &n, message,
                        arg);
        done += n;
    }
    if (used != NULL)
        *used = done;
    return err;
}
