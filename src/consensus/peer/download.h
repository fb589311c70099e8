/* Receives a snapshot: first the Raft message, then the database image, which
 * is saved to a file. Worker threads do all writing, one job at a time.
 *
 *   HEAD --message--> BODY --last byte--> SYNCING --> `done`
 *                      | the disk fails     |
 *                      `--------------------+--> `done` with an error
 *
 * The file keeps its temporary name. The node checks that it is a valid database. */
#ifndef CHORAD_PEER_DOWNLOAD_H
#define CHORAD_PEER_DOWNLOAD_H

#include "internal.h"

struct download;

struct download_events {
    /* Pauses reading while too much data waits for the disk, and resumes it. */
    void (*hold)(void *arg, bool hold);
    /* Called once, from the loop; the download is then freed. If `err` is 0, the
     * callee takes over the complete, synced file at `path`. Otherwise `why` is the
     * reason. */
    void (*done)(void *arg, int err, const char *why,
                 const struct raft_message *message, const char *path);
};

/* Starts a download. `sender` is the id that the request claims, or RAFT_NONE. */
struct download *download_start(struct peers *peers, uint64_t sender,
                                const struct download_events *events,
                                void *arg);

/* Consumes the next bytes of the request body. Returns 0, or an HTTP status with
 * *text if the snapshot is rejected. `done` is then not called. */
unsigned download_take(struct download *download, struct bytes in,
                       const char **text);
/* Marks the end of the body. Returns the same as download_take. */
unsigned download_finish(struct download *download, const char **text);

/* Aborts the download and removes its file, without calling `done`. */
void download_cancel(struct download *download);

/* Removes leftover tmp* files from `dir` at startup. */
void downloads_clean(const char *dir);

#endif
