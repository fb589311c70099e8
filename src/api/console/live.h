/* Streams key changes to browsers as JSON lines. The ticker thread produces
 * the lines, and each connection's shard sends them. */
#ifndef CHORAD_CONSOLE_LIVE_H
#define CHORAD_CONSOLE_LIVE_H

struct console;
struct live;

struct live *live_open(struct console *console);
/* The pulse's thread: tells what has changed since the last time. */
void live_tick(struct live *live);
/* The pulse's thread, last: all streams end. */
void live_stop(struct live *live);
/* When the shards are closed. */
void live_close(struct live *live);

#endif
