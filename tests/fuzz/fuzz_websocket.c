/* A client of WebSocket, in pieces, with an echo behind. The connection below is
 * a stand-in without a socket or a loop, so that an input takes microseconds,
 * and minutes pass in no time. The input is a list of steps, whose first byte
 * says what they are:
 *
 *   0 .. 127    so many bytes as they are
 *   128 .. 239  a frame: the next byte is its first, the rest of this one its
 *               length; it is masked with zeros
 *   240 .. 247  the server has some turns
 *   248 .. 251  some time passes
 *   252 .. 255  the client stops or begins to read, the handler pauses,
 *               resumes, or closes
 *
 * What comes back has to be frames, too. */
#include "net/websocket/internal.h"

#include "chorad/base/check.h"
#include "chorad/base/err.h"
#include "chorad/base/units.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MESSAGE_MAX 300
#define QUEUE_MAX 1000
#define PATIENCE_MS 60000
/* So little that a client which doesn't read is soon felt. */
#define ROOM_MAX 700

struct shard {
    uint64_t now_ns;
    struct shard_timer *timer; /* the one that is set, or NULL */
    uint64_t timer_ns;
};

struct connection {
    struct shard shard;
    size_t unsent;
    bool wants_output;
    bool blocked;
    bool paused;
    bool finishing;
    bool aborted;
};

static struct {
    struct connection connection;
    struct websocket *ws; /* until its end has been told */
    bool paused;
    bool reads;
    struct buf pending; /* what the client has sent and nobody has read */
    /* What the server sends, as the client sees it. */
    uint64_t payload_left;
    bool has_closed;
    uint8_t head[4];
    size_t head_n;
    size_t head_len;
} fuzz;

/* ---- what comes back ------------------------------------------------- */

/* No frame is longer than a message, masked, or behind a close. */
static void check_head(void)
{
    unsigned opcode = fuzz.head[0] & 0x0f;

    CHECK((fuzz.head[0] & 0xf0) == 0x80);
    CHECK(opcode == 1 || opcode == 2 || (opcode >= 8 && opcode <= 10));
    fuzz.has_closed = opcode == 8;
    fuzz.payload_left = fuzz.head[1];
    if (fuzz.head_len == 4)
        fuzz.payload_left = (uint64_t)fuzz.head[2] << 8 | fuzz.head[3];
    CHECK(fuzz.payload_left <= (opcode < 8 ? MESSAGE_MAX : 125));
    fuzz.head_n = 0;
}

static void check_answer(const uint8_t *data, size_t len)
{
    while (len > 0) {
        size_t n = len < fuzz.payload_left ? len : (size_t)fuzz.payload_left;

        fuzz.payload_left -= n;
        data += n;
        len -= n;
        if (len == 0)
            return;
        CHECK(!fuzz.has_closed);
        fuzz.head[fuzz.head_n++] = *data++;
        len--;
        if (fuzz.head_n == 2) {
            CHECK(fuzz.head[1] <= 126);
            fuzz.head_len = fuzz.head[1] == 126 ? 4 : 2;
        }
        if (fuzz.head_n >= 2 && fuzz.head_n == fuzz.head_len)
            check_head();
    }
}

/* ---- the connection: what chorad/connection.h says of these ----------- */

struct shard *connection_shard(const struct connection *connection)
{
    CHECK(connection == &fuzz.connection);
    return &fuzz.connection.shard;
}

struct budget_account *connection_account(const struct connection *connection)
{
    static struct budget budget;
    static struct budget_account *account;

    (void)connection;
    if (account == NULL) {
        budget_init(&budget, BUDGET_DEFAULT_MAX, 1);
        account = budget_account_new(&budget.parts[0]);
    }
    return account;
}

uint64_t shard_now_ns(const struct shard *shard)
{
    return shard->now_ns;
}

void shard_timer_init(struct shard_timer *timer,
                      void (*run)(struct shard_timer *timer))
{
    timer->run = run;
}

void shard_timer_set(struct shard *shard, struct shard_timer *timer,
                     uint64_t at_ns)
{
    shard->timer = timer;
    shard->timer_ns = at_ns;
}

void shard_timer_clear(struct shard *shard, struct shard_timer *timer)
{
    CHECK(shard->timer == NULL || shard->timer == timer);
    shard->timer = NULL;
}

void connection_want_output(struct connection *connection)
{
    connection->wants_output = true;
}

size_t connection_room(const struct connection *connection)
{
    return connection->unsent < ROOM_MAX ? ROOM_MAX - connection->unsent : 0;
}

bool connection_is_sent(const struct connection *connection)
{
    return connection->unsent == 0;
}

void connection_put(struct connection *connection, const void *data, size_t len)
{
    check_answer(data, len);
    connection->unsent += len;
}

void connection_pause(struct connection *connection)
{
    connection->paused = true;
}

void connection_resume(struct connection *connection)
{
    connection->paused = false;
}

void connection_finish(struct connection *connection)
{
    connection->finishing = true;
    connection_want_output(connection);
}

void connection_abort(struct connection *connection)
{
    connection->aborted = true;
}

/* ---- the server ------------------------------------------------------ */

static void on_open(struct websocket *ws)
{
    CHECK(fuzz.ws == NULL);
    fuzz.ws = ws;
}

static void on_message(struct websocket *ws, enum websocket_kind kind,
                       struct bytes message)
{
    CHECK(ws == fuzz.ws && !fuzz.paused && message.len <= MESSAGE_MAX);
    CHECK(websocket_send(ws, kind, message) == 0);
    fuzz.paused = websocket_is_full(ws);
    if (fuzz.paused)
        websocket_pause(ws);
}

static void on_drained(struct websocket *ws)
{
    CHECK(ws == fuzz.ws && !websocket_is_full(ws));
    fuzz.paused = false;
    websocket_resume(ws);
}

static void on_closed(struct websocket *ws, unsigned code)
{
    CHECK(ws == fuzz.ws && code >= 1000 && code < 5000);
    fuzz.ws = NULL;
}

static const struct websocket_handler echo = {on_open, on_message, on_drained,
                                              on_closed};
static const struct websocket_config config = {&echo, MESSAGE_MAX, QUEUE_MAX,
                                               PATIENCE_MS};

/* Nothing is called any more once the connection is aborted. */
static void read_pending(struct connection *c, void *state)
{
    if (c->aborted || c->finishing || c->paused || fuzz.pending.len == 0)
        return;
    websocket_protocol.input(state, fuzz.pending.data, fuzz.pending.len);
    fuzz.pending.len = 0;
}

static void write_output(struct connection *c, void *state)
{
    bool more = false;

    if (c->aborted || c->blocked || !c->wants_output)
        return;
    c->wants_output = false;
    if (!c->finishing)
        more = websocket_protocol.output(state);
    if (fuzz.reads)
        c->unsent = 0;
    c->blocked = c->unsent > 0;
    if (!c->blocked && c->finishing)
        c->aborted = true;
    else if (more)
        c->wants_output = true;
}

static void run_turns(void *state, unsigned n)
{
    struct connection *c = &fuzz.connection;

    while (n-- > 0) {
        read_pending(c, state);
        write_output(c, state);
    }
}

static void pass_time(unsigned quarters)
{
    struct connection *c = &fuzz.connection;
    struct shard *shard = &c->shard;
    struct shard_timer *timer = shard->timer;

    shard->now_ns += quarters * PATIENCE_MS / 4 * NS_PER_MS;
    if (c->aborted || timer == NULL || shard->timer_ns > shard->now_ns)
        return;
    shard->timer = NULL;
    timer->run(timer);
}

/* ---- the client ------------------------------------------------------ */

static void step_aside(uint8_t what)
{
    struct connection *c = &fuzz.connection;

    if (what == 252) {
        fuzz.reads = !fuzz.reads;
        if (fuzz.reads && c->blocked) {
            c->unsent = 0;
            c->blocked = false;
            c->wants_output = true;
        }
    }
    if (fuzz.ws == NULL || c->aborted)
        return;
    if (what == 253) {
        websocket_pause(fuzz.ws);
        fuzz.paused = true;
    } else if (what == 254 && !websocket_is_full(fuzz.ws)) {
        fuzz.paused = false;
        websocket_resume(fuzz.ws);
    } else if (what == 255) {
        fuzz.paused = false;
        websocket_close(fuzz.ws, WEBSOCKET_NORMAL, "over");
    }
}

/* The number of bytes used. */
static size_t take_bytes(const uint8_t *data, size_t size)
{
    uint8_t head[6] = {0};
    size_t at = data[0] < 128 ? 1 : 2;
    size_t len = data[0] & 127;

    if (at > size)
        return size;
    if (len > size - at)
        len = size - at;
    if (at == 2) {
        head[0] = data[1];
        head[1] = (uint8_t)(0x80 | len);
        buf_append(&fuzz.pending, head, sizeof(head));
    }
    buf_append(&fuzz.pending, data + at, len);
    return at + len;
}

static size_t take_step(void *state, const uint8_t *data, size_t size)
{
    if (data[0] < 240)
        return take_bytes(data, size);
    if (data[0] < 248)
        run_turns(state, 1 + (data[0] & 3U));
    else if (data[0] < 252)
        pass_time(1 + (data[0] & 3U));
    else
        step_aside(data[0]);
    return 1;
}

/* As websocket_accept leaves it. */
static void *open_websocket(void)
{
    struct websocket *ws = mem_zalloc(sizeof(*ws));

    ws->config = &config;
    fuzz.connection = (struct connection){.shard.now_ns = NS_PER_S};
    fuzz.pending.len = 0;
    fuzz.reads = true;
    fuzz.paused = false;
    fuzz.has_closed = false;
    fuzz.payload_left = 0;
    fuzz.head_n = 0;
    return websocket_protocol.open(&fuzz.connection, ws);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    void *state = open_websocket();

    while (size > 0 && !fuzz.connection.aborted) {
        size_t used = take_step(state, data, size);

        data += used;
        size -= used;
    }
    run_turns(state, 4);
    websocket_protocol.closed(state);
    CHECK(fuzz.ws == NULL && fuzz.connection.shard.timer == NULL);
    return 0;
}
