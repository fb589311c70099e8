/* Sends log lines to systemd-journald with etcd's fields, in the journal's native
 * protocol (https://systemd.io/JOURNAL_NATIVE_PROTOCOL/).
 *
 * libsystemd's sd_journal_sendv is not used: it blocks while journald's queue is full,
 * and it reports success if there is no journal. */
#include "log_journal.h"

#include "chorad/base/be.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define JOURNAL_SOCKET "/run/systemd/journal/socket"
/* Bounds one entry, and those that journald has not read. net.core.wmem_max caps it. */
#define SEND_BUFFER_BYTES (1 << 20)

/* The numbers of syslog(3), whose header defines names that clash with the levels. */
static const char *const journal_priorities[] = {
    [LOG_DEBUG] = "7", [LOG_INFO] = "6",  [LOG_WARN] = "4",
    [LOG_ERROR] = "3", [LOG_PANIC] = "2", [LOG_FATAL] = "2",
};

int log_journal_open(void)
{
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    int size = SEND_BUFFER_BYTES;

    if (fd < 0)
        return err_errno(NULL, errno, "socket");
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof(size));
    return fd;
}

/* With an explicit length, a newline in the value cannot start another field. */
static void put_journal_field(struct buf *entry, const char *name,
                              const char *value, size_t len)
{
    uint8_t size[sizeof(uint64_t)];

    le_put_u64(size, len);
    buf_printf(entry, "%s\n", name);
    buf_append(entry, size, sizeof(size));
    buf_append(entry, value, len);
    buf_append(entry, "\n", 1);
}

int log_journal_send(int fd, const struct log_line *line,
                     const struct log_text *text)
{
    /* The socket is not connected, so it also reaches a journald that starts later. */
    static const struct sockaddr_un address = {AF_UNIX, JOURNAL_SOCKET};
    struct buf entry = {0};
    int code = 0;

    put_journal_field(&entry, "PRIORITY", journal_priorities[line->level], 1);
    put_journal_field(&entry, "PACKAGE", line->caller,
                      strcspn(line->caller, "/"));
    put_journal_field(&entry, "SYSLOG_IDENTIFIER",
                      program_invocation_short_name,
                      strlen(program_invocation_short_name));
    put_journal_field(&entry, "MESSAGE", text->data, text->len - 1);
    if (sendto(fd, entry.data, entry.len, MSG_NOSIGNAL,
               (const struct sockaddr *)&address, sizeof(address)) < 0)
        code = errno;
    buf_close(&entry);
    return code;
}
