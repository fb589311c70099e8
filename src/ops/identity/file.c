/* Reads and writes a member's identity file. */
#include "chorad/identity.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

int identity_write_file(const char *dir, const struct identity *identity,
                        struct errmsg *msg)
{
    struct data_path path = data_path(dir, DATA_NAME_IDENTITY);
    struct buf text = {0};
    int err;

    identity_format_file(identity, &text);
    err = file_write_atomic(path.text, text.data, text.len, 0600, msg);
    buf_close(&text);
    return err;
}

int identity_read_file(const char *wal_dir, uint64_t member,
                       struct identity *out, struct errmsg *msg)
{
    struct data_path path = data_path(wal_dir, DATA_NAME_IDENTITY);
    struct buf text = {0};
    int err = file_read(path.text, IDENTITY_TEXT_MAX, &text, msg);

    if (err == 0)
        err = identity_parse_file(bytes_of(text.data, text.len), out);
    if (err == 0 && member != 0 && identity_directory(out, member) == 0)
        err = err_set(msg, ERR_CORRUPT, "%s belongs to another member",
                      path.text);
    else if (err == ERR_CORRUPT || err == ERR_TOOBIG)
        err = err_set(msg, ERR_CORRUPT, "%s is damaged", path.text);
    else if (err == ERR_UNSUPPORTED)
        err = err_set(msg, err,
                      "%s was written by a newer chorad: upgrade this member",
                      path.text);
    if (err < 0)
        *out = (struct identity){0};
    buf_close(&text);
    return err;
}
