/* Streams key changes to browsers as JSON lines. The ticker thread produces
 * the lines, and each connection's shard sends them. */
#ifndef CHORAD_CONSOLE_LIVE_H
#define CHORAD_CONSOLE_LIVE_H

struct console;
struct live;

struct live *live_open(struct console *console);
/* Sends each stream the changes since the last tick. Ticker thread only. */
void live_tick(struct live *live);
/* Ends all streams. This is the ticker thread's last call. */
void live_stop(struct live *live);
/* Frees the state, after shards_close. */
void live_close(struct live *live);

#endif
