/* Declares what the files of the managed module share. */
#ifndef CHORAD_MANAGED_INTERNAL_H
#define CHORAD_MANAGED_INTERNAL_H

#include "chorad/managed.h"

/* ---- token.c ---- */

bool managed_is_hex(const char *text);

/* ---- codec.c: each encoder appends one line, and a NUL that `len` does not count ---- */

void managed_host_encode(const struct managed_host *host, struct buf *out);
void managed_invitation_encode(const struct managed_invitation *invitation,
                               struct buf *out);
void managed_request_encode(const struct managed_request *request,
                            struct buf *out);
/* With `refusal`, encodes only that. */
void managed_grant_encode(const struct managed_grant *grant,
                          const char *refusal, struct buf *out);

/* ---- files.c ---- */

/* A file that has a path but no directory entry. Initialize `fd` to -1. */
struct memory_file {
    int fd;
    char path[32];
};
int memory_file_open(struct memory_file *file, struct bytes content,
                     struct errmsg *msg);
void memory_file_close(struct memory_file *file);

/* ---- invitations.c ---- */

/* Durably binds the invitation to the request's claim. ERR_PERMISSION_DENIED with a reason
 * for the joiner. */
int managed_redeem(const char *dir, const struct managed_request *request,
                   struct errmsg *msg);

/* Removes all invitations, including the used ones, which their hosts could redeem again. */
int managed_revoke_invitations(const char *dir, struct errmsg *msg);

/* ---- line.c: lines of text over TLS, on a non-blocking socket ---- */

struct line_conn {
    int fd;
    struct tls_session *session;
    uint64_t deadline_ns; /* shared by all reads and writes */
    struct buf out;       /* ciphertext to send */
    struct bytes in;      /* unread ciphertext, in `chunk` */
    uint8_t chunk[4096];
};

int line_handshake(struct line_conn *conn, struct errmsg *msg);
int line_send(struct line_conn *conn, const struct buf *line,
              struct errmsg *msg);
/* Appends at most `max` bytes, which end with a newline. */
int line_receive(struct line_conn *conn, size_t max, struct buf *line,
                 struct errmsg *msg);
void line_close(struct line_conn *conn);

#endif
