/* The transport's interface, of chorad/peer.h, on a network of our own.
 * Messages travel as the bytes that chorad sends. */
#include "net.h"
#include "checks/promises.h"
#include "checks/rules.h"
#include "chorad/base/check.h"
#include "chorad/identity.h"
#include "chorad/peer.h"
#include "chorad/raftpb.h"
#include "disk.h"
#include "faults/clone.h"
#include "faults/nemesis.h"
#include "faults/refound.h"
#include "member.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PEERS_MAX 16

struct known {
    uint64_t id;
    unsigned slot; /* of its registered peer URL; SIM_SLOTS if it is `remote` */
    unsigned advertised_slot; /* if it is `remote` */
    uint64_t active_since;
    uint64_t last_active;
    uint64_t dialed_since;
    const struct life *dialed; /* the process at its URL since then, or NULL */
    bool remote;               /* only from what it sent */
    struct peers *stream; /* the process whose stream this member sends on */
};

struct peers {
    struct peers_config config;
    struct life *life;
    struct known known[PEERS_MAX];
    size_t known_count;
    char identity[IDENTITY_TEXT_MAX];
    bool closed;
    bool suspended;
    bool was_dialed;
    bool notified_removed;
    struct peers_request *calls; /* all that it has made */
    bool fetches; /* for peer_fetch, which blocks the main thread */
};

struct net_faults net_faults;

static bool cuts[SIM_SLOTS][SIM_SLOTS];
static bool refusals[SIM_SLOTS][SIM_SLOTS];
static uint64_t last_arrival[SIM_SLOTS][SIM_SLOTS];
static struct peers *up[SIM_SLOTS];

/* ---- links -------------------------------------------------------------- */

void net_cut(unsigned from, unsigned to, bool cut)
{
    cuts[from][to] = cut;
}

void net_heal(void)
{
    memset(cuts, 0, sizeof(cuts));
    memset(refusals, 0, sizeof(refusals));
}

void net_refuse(unsigned from, unsigned to)
{
    refusals[from][to] = true;
}

bool net_is_disturbed(unsigned slot)
{
    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (cuts[slot][i] || cuts[i][slot] || refusals[slot][i] ||
            refusals[i][slot])
            return true;
    return false;
}

void net_life_ended(const struct life *life)
{
    if (up[life->slot] != NULL && up[life->slot]->life == life)
        up[life->slot] = NULL;
}

static struct peers *peers_at(unsigned slot)
{
    return slot < SIM_SLOTS && up[slot] != NULL && !up[slot]->closed ? up[slot]
                                                                     : NULL;
}

/* Of a member and its clone, prefers the one that was reached at the registered URL. */
static struct peers *find_peers(uint64_t id)
{
    struct peers *found = NULL;

    for (unsigned i = 0; i < SIM_SLOTS; i++)
        if (peers_at(i) != NULL && up[i]->config.member_id == id &&
            (found == NULL || up[i]->was_dialed))
            found = up[i];
    return found;
}

struct life *net_life(uint64_t member_id)
{
    struct peers *peers = find_peers(member_id);

    return peers != NULL ? peers->life : NULL;
}

static struct known *find_known(struct peers *peers, uint64_t id)
{
    for (size_t i = 0; i < peers->known_count; i++)
        if (peers->known[i].id == id)
            return &peers->known[i];
    return NULL;
}

/* Returns the process at the URL that `peers` has for this member, whatever its id. */
static struct peers *find_at_url_of(struct peers *peers, uint64_t id)
{
    const struct known *known = find_known(peers, id);

    return known != NULL ? peers_at(known->slot) : NULL;
}

static bool is_open(const struct peers *peers)
{
    return peers != NULL && peers_at(peers->life->slot) == peers;
}

/* Returns the process that gets the messages for a member: the one that has dialed the
 * stream, or else the one at the member's URL, as with the pipeline. */
static struct peers *find_recipient(struct peers *peers, uint64_t id)
{
    const struct known *known = find_known(peers, id);
    struct peers *at_url;

    if (known == NULL)
        return NULL;
    if (is_open(known->stream) && !known->stream->suspended)
        return known->stream;
    at_url = peers_at(known->remote ? known->advertised_slot : known->slot);
    return at_url != NULL && at_url->config.member_id == id ? at_url : NULL;
}

/* Where connections are refused both ways nothing gets through either. */
static bool is_apart(unsigned from, unsigned to)
{
    return cuts[from][to] || (refusals[from][to] && refusals[to][from]);
}

static bool listens(const struct life *life)
{
    return life->up || life->repairing;
}

static bool reachable(const struct peers *from, const struct peers *to)
{
    return to != NULL && listens(to->life) &&
           !is_apart(from->life->slot, to->life->slot);
}

static uint64_t delay_of(const struct peers *from, const struct peers *to)
{
    uint64_t delay =
        sim_between(net_faults.delay_ns / 2 + 1, net_faults.delay_ns * 2 + 1);
    uint64_t *last = &last_arrival[from->life->slot][to->life->slot];

    if (sim_chance(2))
        delay *= 20;
    if (net_faults.reorder)
        return delay;
    if (sim.now_ns + delay < *last)
        delay = *last - sim.now_ns;
    *last = sim.now_ns + delay;
    return delay;
}

/* Who sends is known to the transport from then on, member or not. */
static void learn(struct peers *peers, uint64_t id)
{
    if (find_known(peers, id) != NULL)
        return;
    CHECK(peers->known_count < PEERS_MAX);
    peers->known[peers->known_count++] =
        (struct known){.id = id,
                       .slot = SIM_SLOTS,
                       .advertised_slot = SIM_SLOTS,
                       .remote = true};
}

/* A sender that is not a known member is reached at the URL that it advertises. */
static void note_remote_sender(struct peers *peers, const struct peers *from)
{
    struct known *known = find_known(peers, from->config.member_id);

    if (known != NULL && known->remote)
        known->advertised_slot = from->life->slot;
}

/* ---- messages ----------------------------------------------------------- */

struct arriving;

struct parcel {
    struct peers *from;
    struct peers *to;
    unsigned from_slot;
    struct shared *bytes;
    char *image; /* of a snapshot, which lies there */
    struct arriving *arriving;
};

static struct peers_request *snapshot_request(struct peers *to,
                                              struct arriving *arriving);

/* All members keep to the rules. */
static void must_be_taken(const struct raft_message *m, const char *why)
{
    if (why != NULL && !rules_have_ended() &&
        !(sim.life->up && promises_were_forgotten(sim.life)))
        sim_fail("a %s was refused: %s", raft_message_type_name(m->type), why);
}

void peers_note_refusal(struct peers *peers, const struct raft_message *m,
                        const char *why, const char *detail)
{
    (void)peers;
    (void)detail;
    must_be_taken(m, why);
}

static int unpack(struct raft_message *m, const struct parcel *parcel)
{
    int err = raftpb_message_get(
        m, bytes_of(parcel->bytes->data, parcel->bytes->len));

    for (size_t i = 0; err == 0 && i < m->entry_count; i++)
        if (m->entries[i].len > 0)
            m->entries[i].owner = shared_ref(parcel->bytes);
    return err;
}

/* The real transport presents an identity once per stream, and this one with each message.
 * Parsing it every time would take a twentieth of a run. */
SIM_WRAP(int, identity_parse, struct bytes text, struct identity *out)
{
    static struct {
        struct buf text;
        struct identity identity;
    } parsed[2 * SIM_SLOTS];
    static size_t count;
    const size_t size = sizeof(parsed) / sizeof(parsed[0]);
    int err;

    for (size_t i = 0; i < count && i < size; i++)
        if (bytes_cmp(text,
                      bytes_of(parsed[i].text.data, parsed[i].text.len)) == 0) {
            *out = parsed[i].identity;
            return 0;
        }
    err = __real_identity_parse(text, out);
    if (err < 0)
        return err;
    parsed[count % size].text.len = 0;
    buf_append(&parsed[count % size].text, text.data, text.len);
    parsed[count++ % size].identity = *out;
    return 0;
}

/* Recording the identity writes a file, which may fail and stop the member. */
static bool admits(struct peers *to, const struct peers *from)
{
    return to->config.cluster_id == from->config.cluster_id &&
           to->config.admit(to->config.arg, from->config.member_id,
                            from->identity) == PEERS_ACCEPT &&
           listens(to->life);
}

/* A member that is being repaired accepts every process. */
static enum peers_verdict judge(struct peers *to, const struct peers *from,
                                bool at_url)
{
    if (to->config.judge_process == NULL || from->config.process_id == 0)
        return PEERS_ACCEPT;
    return to->config.judge_process(to->config.arg, from->config.member_id,
                                    from->config.process_id, at_url);
}

static void deliver_image(struct parcel *parcel, const struct raft_message *m)
{
    struct peers *to = parcel->to;
    const char *why = to->config.snapshot_announced(to->config.arg, m);

    nemesis_moment(to->life);
    /* An image for a repair may outlast the repair. */
    if (why != NULL && m->term == 0)
        return;
    must_be_taken(m, why);
    to->config.snapshot_received(to->config.arg,
                                 snapshot_request(to, parcel->arriving), m,
                                 parcel->image);
}

static void deliver(void *arg)
{
    struct parcel *parcel = arg;
    struct peers *to = parcel->to;
    struct raft_message m;

    if (listens(to->life) && !to->closed &&
        !is_apart(parcel->from_slot, to->life->slot) &&
        admits(to, parcel->from) &&
        judge(to, parcel->from, false) == PEERS_ACCEPT) {
        CHECK(unpack(&m, parcel) == 0);
        rules_arrived(to->life, &m);
        clone_check_message(parcel->from_slot, to->life, &m);
        refound_check_message(parcel->from_slot, to->life->slot);
        learn(to, m.from);
        note_remote_sender(to, parcel->from);
        sim_note((uint64_t)m.type << 32 ^ m.from ^ m.index ^ m.term << 8);
        if (parcel->image != NULL) {
            deliver_image(parcel, &m);
        } else {
            must_be_taken(&m, to->config.received(to->config.arg, &m));
            to->config.received_all(to->config.arg);
        }
        raft_message_close(&m);
    }
    shared_unref(parcel->bytes);
    free(parcel->image);
    free(parcel);
}

static struct shared *pack(const struct raft_message *m)
{
    struct shared *bytes = shared_new(raftpb_message_size(m));

    (void)raftpb_message_put(bytes->data, m);
    return bytes;
}

static void post(struct peers *from, struct peers *to, struct shared *bytes)
{
    struct parcel *parcel = mem_zalloc(sizeof(*parcel));

    parcel->to = to;
    parcel->from = from;
    parcel->from_slot = from->life->slot;
    parcel->bytes = shared_ref(bytes);
    sim_at(delay_of(from, to), to->life, deliver, parcel);
}

struct report {
    struct peers *peers;
    uint64_t id;
    bool verified; /* of a removal */
};

static struct report *new_report(struct peers *peers, uint64_t id)
{
    struct report *report = mem_alloc(sizeof(*report));

    *report = (struct report){peers, id};
    return report;
}

static void tell_unreachable(void *arg)
{
    struct report *report = arg;
    struct peers *peers = report->peers;

    if (!peers->closed)
        peers->config.unreachable(peers->config.arg, report->id);
    free(report);
}

static void tell_removed(void *arg)
{
    struct report *report = arg;
    struct peers *peers = report->peers;

    if (!peers->closed && peers->config.accepts_refusal != NULL &&
        !peers->config.accepts_refusal(peers->config.arg, report->id)) {
        peers->notified_removed = false;
    } else if (!peers->closed) {
        peers->config.removed(peers->config.arg);
        peers->life->told_removed = peers->life->up;
        if (report->verified && peers->config.removal_verified != NULL)
            peers->config.removal_verified(peers->config.arg);
    }
    free(report);
}

struct look {
    struct peers *peers;
    unsigned slot;
    uint64_t id;
};

/* As src/consensus/peer/exit_probe.c does: silence and an open port say nothing. */
static void look_at_port(void *arg)
{
    struct look *look = arg;
    struct peers *peers = look->peers;
    unsigned self = peers->life->slot;
    const struct peers *to = find_peers(look->id);
    const struct known *known = find_known(peers, look->id);
    bool silent = cuts[self][look->slot] || cuts[look->slot][self];
    bool open = to != NULL && to->life->up && !refusals[self][look->slot];

    if (!peers->closed && known != NULL && !known->remote && !silent && !open) {
        rules_left(peers->life);
        peers->config.died(peers->config.arg, look->id);
    }
    free(look);
}

static void notice_reset(unsigned slot, unsigned other, uint64_t other_id)
{
    struct look *look;

    if (up[slot] == NULL || other_id == 0)
        return;
    look = mem_alloc(sizeof(*look));
    *look = (struct look){up[slot], other, other_id};
    sim_at(sim_between(SIM_MS / 10, (sim_chance(100) ? 100 : 3) * SIM_MS),
           up[slot]->life, look_at_port, look);
}

void net_reset(unsigned slot, uint64_t id, unsigned other, uint64_t other_id)
{
    notice_reset(slot, other, other_id);
    notice_reset(other, slot, id);
}

struct dial {
    struct peers *from;
    struct peers *to;
};

/* A removed member learns of it when it dials a peer of its own history. */
static void on_dialed(void *arg)
{
    struct dial dial = *(struct dial *)arg;
    const struct peers_config *config = &dial.to->config;
    struct report *report;

    free(arg);
    if (!listens(dial.to->life) || dial.to->closed ||
        !admits(dial.to, dial.from) ||
        !config->is_removed(config->arg, dial.from->config.member_id) ||
        dial.from->notified_removed)
        return;
    dial.from->notified_removed = true;
    report = new_report(dial.from, config->member_id);
    report->verified = config->is_related != NULL &&
                       config->is_related(config->arg, dial.from->identity);
    sim_at(delay_of(dial.to, dial.from), dial.from->life, tell_removed, report);
}

static void dial_if_removed(struct peers *from, struct peers *to)
{
    struct dial *dial;

    if (from->notified_removed || !reachable(from, to) ||
        !reachable(to, from) ||
        !to->config.is_removed(to->config.arg, from->config.member_id))
        return;
    dial = mem_alloc(sizeof(*dial));
    *dial = (struct dial){from, to};
    sim_at(delay_of(from, to), to->life, on_dialed, dial);
}

/* ---- streams ------------------------------------------------------------ */

struct stream_request {
    struct peers *from;
    struct peers *to;
    enum peers_verdict verdict;
};

static void on_stream_response(void *arg)
{
    struct stream_request r = *(struct stream_request *)arg;
    const struct peers_config *config = &r.from->config;

    free(arg);
    if (!listens(r.from->life) || r.from->closed || r.from->suspended ||
        !is_open(r.to))
        return;
    if (r.verdict == PEERS_COPY)
        config->judged_copy(config->arg, r.to->config.member_id);
    else if (admits(r.from, r.to))
        (void)judge(r.from, r.to, true);
}

static void on_stream_request(void *arg)
{
    struct stream_request r = *(struct stream_request *)arg;
    struct known *known;

    free(arg);
    if (!r.to->life->up || r.to->closed || !is_open(r.from) ||
        !admits(r.to, r.from))
        return;
    known = find_known(r.to, r.from->config.member_id);
    if (known == NULL || known->remote)
        return;
    r.verdict = judge(r.to, r.from, false);
    if (r.verdict == PEERS_RETRY)
        return;
    if (r.verdict == PEERS_ACCEPT) {
        known->stream = r.from;
        r.to->was_dialed = true;
        r.to->config.dialed(r.to->config.arg);
    }
    arg = memcpy(mem_alloc(sizeof(r)), &r, sizeof(r));
    sim_at(delay_of(r.to, r.from), r.from->life, on_stream_response, arg);
}

/* Dials the stream on which `from` receives from a member, unless it is open. */
static void dial_stream(struct peers *from, uint64_t id)
{
    struct peers *to = find_at_url_of(from, id);
    const struct known *known;
    struct stream_request *r;

    if (from->suspended || from->closed || !reachable(from, to) ||
        !reachable(to, from) || to->config.member_id != id)
        return;
    known = find_known(to, from->config.member_id);
    if (known == NULL || known->remote || known->stream == from)
        return;
    r = mem_alloc(sizeof(*r));
    *r = (struct stream_request){.from = from, .to = to};
    sim_at(delay_of(from, to), to->life, on_stream_request, r);
}

void peers_keep_process(struct peers *peers, uint64_t id, uint64_t process_id)
{
    struct known *known = find_known(peers, id);

    if (known != NULL && known->stream != NULL &&
        known->stream->config.process_id != process_id)
        known->stream = NULL;
}

void peers_suspend(struct peers *peers, bool suspended)
{
    peers->suspended = suspended;
}

int peers_compare_urls(struct peers *peers, const char *a, const char *b,
                       bool *same)
{
    (void)peers;
    *same = strcmp(a, b) == 0;
    return 0;
}

/* ---- sending ------------------------------------------------------------ */

static void send_one(struct peers *peers, const struct raft_message *m)
{
    struct peers *to = find_recipient(peers, m->to);

    rules_sent(peers->life, m);
    if (find_known(peers, m->to) == NULL)
        return;
    if (!reachable(peers, to)) {
        if (sim_chance(100))
            sim_at(SIM_MS, peers->life, tell_unreachable,
                   new_report(peers, m->to));
        return;
    }
    if (sim_chance(net_faults.lose))
        return;
    struct shared *bytes = pack(m);
    post(peers, to, bytes);
    /* A proposal that came twice would be two. */
    if (m->type != RAFT_MSG_PROP && sim_chance(net_faults.duplicate))
        post(peers, to, bytes);
    shared_unref(bytes);
}

void peers_send(struct peers *peers, struct raft_message *messages,
                size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!peers->closed)
            send_one(peers, &messages[i]);
        raft_message_close(&messages[i]);
    }
}

/* ---- snapshots ---------------------------------------------------------- */

struct sending {
    struct peers *from;
    struct raft_message message;
    int fd;
    const atomic_bool *complete;
    struct buf image;
};

/* An image on its way. The receiver may crash at any time: the sender notices
 * that its connection is gone. */
struct arriving {
    struct peers *to;
    struct peers *from;
    struct life *from_life;
    struct shared *bytes;
    struct buf image;
    uint64_t index;
    uint64_t to_id;
    bool told;
};

#define SNAPSHOT_TIMEOUT_NS (5 * SIM_S)

static void tell_sent(struct arriving *a, bool ok)
{
    if (a->told)
        return;
    a->told = true;
    if (!a->from->closed)
        a->from->config.snapshot_sent(a->from->config.arg, a->to_id, ok);
}

static void tell_arrived(void *arg)
{
    tell_sent(arg, true);
}

static void tell_failed(void *arg)
{
    tell_sent(arg, false);
}

static int save_image(const char *path, const struct buf *image)
{
    int fd = open(path, O_CREAT | O_TRUNC | O_WRONLY, 0600);
    size_t done = 0;
    bool ok = fd >= 0;

    while (ok && done < image->len) {
        ssize_t n = write(fd, image->data + done, image->len - done);
        ok = n > 0;
        done += ok ? (size_t)n : 0;
    }
    ok = ok && fsync(fd) == 0;
    if (fd >= 0)
        (void)close(fd);
    return ok ? 0 : -1;
}

/* A thread of the receiver. */
static void *receive_image(void *arg)
{
    struct arriving *a = arg;
    struct peers *to = a->to;
    struct parcel *parcel = mem_zalloc(sizeof(*parcel));
    bool ok;

    parcel->to = to;
    parcel->from = a->from;
    parcel->from_slot = a->from_life->slot;
    parcel->bytes = a->bytes;
    parcel->arriving = a;
    parcel->image = mem_printf("%s/tmp%" PRIx64 "-%" PRIx64,
                               to->config.snap_dir, a->index, sim.now_ns);
    ok = save_image(parcel->image, &a->image) == 0;
    if (ok)
        sim_at(SIM_US, to->life, deliver, parcel);
    else
        sim_at(SIM_MS, a->from_life, tell_failed, a);
    buf_close(&a->image);
    return NULL;
}

static void image_arrives(void *arg)
{
    struct arriving *a = arg;

    if (listens(a->to->life) && !a->to->closed)
        task_start(a->to->life, receive_image, a);
}

static void hand_over(struct sending *s, bool ok)
{
    struct peers *to = find_at_url_of(s->from, s->message.to);
    struct arriving *a = mem_zalloc(sizeof(*a));

    a->to = to;
    a->to_id = s->message.to;
    a->from = s->from;
    a->from_life = s->from->life;
    if (!ok || !reachable(s->from, to) ||
        to->config.member_id != s->message.to || sim_chance(net_faults.lose)) {
        sim_at(SIM_MS, a->from_life, tell_failed, a);
        buf_close(&s->image);
        return;
    }
    a->index = s->message.snapshot->index;
    a->bytes = pack(&s->message);
    a->image = s->image;
    sim_at(delay_of(s->from, to) + 5 * SIM_MS, to->life, image_arrives, a);
    sim_at(SNAPSHOT_TIMEOUT_NS, a->from_life, tell_failed, a);
}

static void read_image(void *arg)
{
    struct sending *s = arg;
    ssize_t n;

    do
        n = read(s->fd, buf_reserve(&s->image, 65536), 65536);
    while (n > 0 && (s->image.len += (size_t)n, true));
    if (n < 0) {
        sim_at(SIM_MS, s->from->life, read_image, s);
        return;
    }
    (void)close(s->fd);
    hand_over(s, s->complete == NULL || atomic_load(s->complete));
    raft_message_close(&s->message);
    free(s);
}

void peers_send_snapshot(struct peers *peers, struct raft_message *message,
                         int fd, const atomic_bool *complete)
{
    struct sending *s = mem_zalloc(sizeof(*s));

    s->from = peers;
    s->message = *message;
    s->fd = fd;
    s->complete = complete;
    *message = (struct raft_message){0};
    sim_at(SIM_US, peers->life, read_image, s);
}

/* ---- members ------------------------------------------------------------ */

static void look(void *arg);

void peers_set_identity(struct peers *peers, const char *identity)
{
    (void)snprintf(peers->identity, sizeof(peers->identity), "%s", identity);
}

/* Every simulated message carries the identity. */
void peers_probe_now(struct peers *peers)
{
    (void)peers;
}

struct peers *peers_open(const struct peers_config *config)
{
    struct peers *peers = mem_zalloc(sizeof(*peers));

    peers->config = *config;
    peers->life = sim.life;
    up[peers->life->slot] = peers;
    sim_at(10 * SIM_MS, peers->life, look, peers);
    return peers;
}

struct closing {
    struct peers *peers;
    void (*closed)(void *arg);
    void *arg;
};

static void end_calls(struct peers *peers);

static void tell_closed(void *arg)
{
    struct closing *closing = arg;

    end_calls(closing->peers);
    closing->closed(closing->arg);
    free(closing);
}

void peers_close(struct peers *peers, void (*closed)(void *arg), void *arg)
{
    struct closing *closing = mem_alloc(sizeof(*closing));

    *closing = (struct closing){peers, closed, arg};
    peers->closed = true;
    sim_at(SIM_MS, peers->life, tell_closed, closing);
}

void peers_add_connection(struct peers *peers, int fd)
{
    (void)peers;
    (void)fd;
}

void peers_add_secure_connection(struct peers *peers, int fd)
{
    peers_add_connection(peers, fd);
}

void peers_add(struct peers *peers, uint64_t id, const char *const *urls)
{
    learn(peers, id);
    find_known(peers, id)->slot = member_slot_at(urls[0]);
    find_known(peers, id)->remote = false;
}

void peers_remove(struct peers *peers, uint64_t id)
{
    struct known *known = find_known(peers, id);

    if (known != NULL)
        *known = peers->known[--peers->known_count];
}

static void probe_url(struct peers *peers, struct known *known)
{
    const struct peers *to = find_at_url_of(peers, known->id);
    bool works = !known->remote && !peers->suspended && reachable(peers, to) &&
                 reachable(to, peers) && to->config.member_id == known->id &&
                 !to->life->repairing;
    const struct life *dialed = works ? to->life : NULL;

    if (dialed != known->dialed)
        known->dialed_since = works ? sim.now_ns : 0;
    known->dialed = dialed;
}

/* Probing. */
static void look(void *arg)
{
    struct peers *peers = arg;

    for (size_t i = 0; i < peers->known_count; i++) {
        struct known *known = &peers->known[i];
        struct peers *to = find_recipient(peers, known->id);

        if (!peers->suspended)
            dial_if_removed(peers, peers_at(known->slot));
        dial_stream(peers, known->id);
        probe_url(peers, known);
        if (known->remote || !reachable(peers, to) || !reachable(to, peers) ||
            to->life->repairing)
            known->active_since = 0;
        else if (known->active_since == 0)
            known->active_since = sim.now_ns;
        if (known->active_since != 0)
            known->last_active = sim.now_ns;
    }
    if (!peers->closed)
        sim_at(50 * SIM_MS, peers->life, look, peers);
}

/* All simulated members run this version. It is unknown while one is unreachable. */
unsigned peers_minor_version(const struct peers *peers, uint64_t id)
{
    return peers_active_since(peers, id) != 0 ? 7 : 0;
}

uint64_t peers_active_since(const struct peers *peers, uint64_t id)
{
    const struct known *known =
        find_known((struct peers *)(uintptr_t)peers, id);

    return known != NULL ? known->active_since : 0;
}

bool peers_runs_chorad(const struct peers *peers, uint64_t id)
{
    return find_known((struct peers *)(uintptr_t)peers, id) != NULL;
}

bool peers_reads_hashed_logins(const struct peers *peers, uint64_t id)
{
    return peers_runs_chorad(peers, id);
}

bool peers_runs_etcd(const struct peers *peers, uint64_t id)
{
    (void)peers;
    (void)id;
    return false;
}

uint64_t peers_dialed_since(const struct peers *peers, uint64_t id)
{
    const struct known *known =
        find_known((struct peers *)(uintptr_t)peers, id);

    return known != NULL ? known->dialed_since : 0;
}

bool peers_has_dialed(const struct peers *peers, uint64_t id)
{
    const struct known *known =
        find_known((struct peers *)(uintptr_t)peers, id);

    return known != NULL && known->active_since != 0 &&
           is_open(known->stream) && !known->stream->suspended;
}

uint64_t peers_inactive_since(const struct peers *peers, uint64_t id)
{
    const struct known *known =
        find_known((struct peers *)(uintptr_t)peers, id);

    return known != NULL && known->active_since == 0 ? known->last_active : 0;
}

/* ---- requests ----------------------------------------------------------- */

struct peers_request {
    struct arriving *arriving; /* of a snapshot; the rest is for others */
    struct peers *from;
    struct peers *to;
    struct peers_call *call; /* NULL: nobody waits any more */
    struct life *asker;
    char method[16];
    char path[128];
    struct buf body;
    unsigned status;
    struct buf answer;
    int err;
    struct peers_request *next_call;
};

static struct peers_request *snapshot_request(struct peers *to,
                                              struct arriving *arriving)
{
    struct peers_request *request = mem_zalloc(sizeof(*request));

    request->to = to;
    request->arriving = arriving;
    return request;
}

static void answer_snapshot(struct peers_request *request, unsigned status)
{
    struct arriving *a = request->arriving;

    sim_at(SIM_MS, a->from_life, status == 204 ? tell_arrived : tell_failed, a);
    free(request);
}

static void finish_call(struct peers_request *r, int err)
{
    struct peers_call *call = r->call;

    if (call == NULL)
        return;
    r->call = NULL;
    call->inner = NULL;
    call->done(call, err, r->status, bytes_of(r->answer.data, r->answer.len));
}

static void end_calls(struct peers *peers)
{
    while (peers->calls != NULL) {
        struct peers_request *r = peers->calls;

        peers->calls = r->next_call;
        finish_call(r, ERR_STOPPED);
    }
}

static void at_caller(struct peers_request *r, uint64_t delay_ns,
                      void (*run)(void *arg))
{
    (r->from->fetches ? sim_schedule : sim_at)(delay_ns, r->asker, run, r);
}

static void call_ends(void *arg)
{
    struct peers_request *r = arg;

    finish_call(r, r->err);
}

static void call_times_out(void *arg)
{
    struct peers_request *r = arg;

    finish_call(r, ERR_DEADLINE);
}

static void call_arrives(void *arg)
{
    struct peers_request *r = arg;
    struct peers_query query = {.method = r->method,
                                .path = r->path,
                                .authorization = "",
                                .cluster_id = "",
                                .body = bytes_of(r->body.data, r->body.len)};
    const struct peers_route *found = NULL;

    if (!r->to->life->up || r->to->closed)
        return;
    for (const struct peers_route *route = r->to->config.routes;
         route->path != NULL; route++) {
        size_t len = strlen(route->path);
        bool prefix = route->path[len - 1] == '/';
        if (prefix ? strncmp(r->path, route->path, len) == 0
                   : strcmp(r->path, route->path) == 0)
            found = found == NULL || strlen(found->path) < len ? route : found;
    }
    CHECK(found != NULL);
    found->handle(r->to->config.arg, r, &query);
}

void peers_respond(struct peers_request *request, unsigned status,
                   const char *content_type, struct bytes body)
{
    (void)content_type;
    if (request->arriving != NULL) {
        answer_snapshot(request, status);
        return;
    }
    if (is_apart(request->to->life->slot, request->asker->slot))
        return;
    request->status = status;
    if (body.len > 0)
        buf_append(&request->answer, body.data, body.len);
    at_caller(request, delay_of(request->to, request->from), call_ends);
}

/* Requests are never freed: an answer may be under way. */
void peers_call(struct peers *peers, struct peers_call *call)
{
    struct peers_request *r = mem_zalloc(sizeof(*r));
    const struct known *known = find_known(peers, call->to);
    bool has_url = call->to == 0 || (known != NULL && !known->remote);
    unsigned slot = call->to == 0 ? member_slot_at(call->url)
                    : has_url     ? known->slot
                                  : SIM_SLOTS;
    struct peers *to = peers_at(slot);
    /* Across a partition, not even a refusal arrives. */
    bool is_cut = slot < SIM_SLOTS && peers->life->slot < SIM_SLOTS &&
                  cuts[peers->life->slot][slot];

    r->from = peers;
    r->to = to;
    r->call = call;
    r->asker = peers->life;
    r->next_call = peers->calls;
    peers->calls = r;
    call->inner = r;
    strncpy(r->method, call->method, sizeof(r->method) - 1);
    strncpy(r->path, call->path, sizeof(r->path) - 1);
    if (call->body.len > 0)
        buf_append(&r->body, call->body.data, call->body.len);
    if (!is_cut && (to == NULL || !to->life->up)) {
        r->err = has_url ? ERR_IO : ERR_NOTFOUND;
        at_caller(r, SIM_MS, call_ends);
        return;
    }
    at_caller(r, call->timeout_ms * SIM_MS, call_times_out);
    if (reachable(peers, to) && !sim_chance(net_faults.lose))
        sim_at(delay_of(peers, to), to->life, call_arrives, r);
}

static void on_fetched(struct peers_call *call, int err, unsigned status,
                       struct bytes body)
{
    struct peer_fetch *fetch = call->arg;

    fetch->status = err == 0 ? status : 0;
    if (body.len > 0)
        buf_append(&fetch->body, body.data, body.len);
}

/* The transport is never freed, because a response may be under way. */
int net_fetch(struct peer_fetch *fetch)
{
    struct peers *peers = mem_zalloc(sizeof(*peers));
    const struct peers *to = peers_at(member_slot_at(fetch->url));
    struct peers_call call = {.url = fetch->url,
                              .method = "GET",
                              .path = fetch->path,
                              .body = fetch->request,
                              .timeout_ms = fetch->timeout_ms,
                              .done = on_fetched,
                              .arg = fetch};

    peers->life = sim.life;
    peers->fetches = true;
    fetch->cluster_id = to != NULL ? to->config.cluster_id : 0;
    peers_call(peers, &call);
    while (call.inner != NULL)
        task_sleep(SIM_MS);
    return fetch->status != 0 ? 0 : ERR_IO;
}

void peers_call_cancel(struct peers *peers, struct peers_call *call)
{
    (void)peers;
    if (call->inner != NULL)
        finish_call(call->inner, ERR_CANCELED);
}
