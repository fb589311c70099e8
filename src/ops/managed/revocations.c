/* Reads and writes a host's copy of the cluster's revocations. */
#include "chorad/managed.h"

#include "chorad/base/file.h"
#include "chorad/base/quote.h"
#include "chorad/base/trim.h"

#include <stdlib.h>
#include <string.h>

#define REVOCATIONS_FILE "revocations"
#define REVOCATIONS_BYTES_MAX ((size_t)64 << 20)

void managed_add_revocation(void *text, struct bytes role)
{
    if (!quote_is_printable(role))
        return;
    buf_append(text, role.data, role.len);
    buf_append(text, "\n", 1);
}

int managed_read_revocations(const char *dir, struct buf *text,
                             struct errmsg *msg)
{
    char *path = mem_printf("%s/" REVOCATIONS_FILE, dir);
    int err = file_read(path, REVOCATIONS_BYTES_MAX, text, msg);

    free(path);
    return err == ERR_NOTFOUND ? 0 : err;
}

int managed_write_revocations(const char *dir, struct bytes text,
                              struct errmsg *msg)
{
    char *path = mem_printf("%s/" REVOCATIONS_FILE, dir);
    int err = file_write_atomic(path, text.data, text.len, 0600, msg);

    free(path);
    return err;
}

bool managed_next_revocation(struct bytes *text, struct revocation *out)
{
    while (text->len > 0) {
        const uint8_t *end = memchr(text->data, '\n', text->len);
        size_t len = end != NULL ? (size_t)(end - text->data) + 1 : text->len;
        struct bytes line = trim_text(bytes_of(text->data, len));

        *text = bytes_of(text->data + len, text->len - len);
        if (quote_is_printable(line) && revocation_parse_role(line, out))
            return true;
    }
    return false;
}
