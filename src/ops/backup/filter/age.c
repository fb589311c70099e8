/* Encrypts and decrypts byte streams by passing them through the age program. */
#include "chorad/filter.h"

#include "chorad/base/check.h"
#include "process.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define AGE_BUFFER_BYTES ((size_t)128 << 10)
#define KEYS_MAX 32

static char age_program[] = "age";

static int start_age(struct filter_process *process, char *argv[],
                     struct errmsg *msg)
{
    int err = filter_process_start(process, argv, msg);

    if (err == ERR_NOTFOUND)
        return err_set(
            msg, ERR_INVALID,
            "encrypted backups need the program age, which is not in PATH: "
            "install it (Debian package age)");
    return err;
}

/* Appends one option per recipient to `argv`, in memory that the caller frees. */
static int add_recipients(char **argv, const char *list, struct errmsg *msg)
{
    size_t n = 0;

    /* Refuse a private key here, because age would quote it in its error
     * message. */
    if (strcasestr(list, "AGE-SECRET-KEY-") != NULL ||
        strstr(list, "PRIVATE KEY") != NULL)
        return err_set(
            msg, ERR_INVALID,
            "the age recipient is a private key: use the public key, which "
            "`age-keygen -y FILE` prints");
    for (list += strspn(list, ", \t\r\n"); *list != '\0';
         list += strspn(list, ", \t\r\n")) {
        size_t len = strcspn(list, ",\r\n");

        while (isspace((unsigned char)list[len - 1]) && len > 1)
            len--;
        if (n == KEYS_MAX)
            return err_set(msg, ERR_INVALID,
                           "there are more than %d age recipients", KEYS_MAX);
        argv[n++] = mem_printf("--recipient=%.*s", (int)len, list);
        list += len;
    }
    return n > 0 ? 0
                 : err_set(msg, ERR_INVALID,
                           "the list of age recipients is empty");
}

struct encryptor {
    struct byte_sink base;
    struct byte_sink *next;
    struct filter_process age;
    struct buf output;
};

static int encrypt_step(struct encryptor *sink, struct bytes *input,
                        struct errmsg *msg)
{
    int err;

    sink->output.len = 0;
    err = filter_process_exchange(&sink->age, input, &sink->output, msg);
    return err < 0 ? err
                   : byte_sink_write(sink->next, sink->output.data,
                                     sink->output.len, msg);
}

static int drain_encryptor(struct encryptor *sink, struct errmsg *msg)
{
    struct bytes none = {0};
    int err = 0;

    filter_process_end_input(&sink->age);
    while (err == 0 && filter_process_is_active(&sink->age))
        err = encrypt_step(sink, &none, msg);
    return err < 0 ? err : filter_process_wait(&sink->age, ERR_IO, msg);
}

static int encryptor_write(struct byte_sink *base, struct bytes data,
                           struct errmsg *msg)
{
    struct encryptor *sink = (struct encryptor *)base;
    int err = 0;

    while (err == 0 && data.len > 0)
        err = encrypt_step(sink, &data, msg);
    if (err < 0 || sink->age.fds[STDIN_FILENO] >= 0)
        return err;
    err = drain_encryptor(sink, msg);
    return err < 0
               ? err
               : err_set(msg, ERR_IO, "age exited before the end of its input");
}

static int encryptor_finish(struct byte_sink *base, struct errmsg *msg)
{
    struct encryptor *sink = (struct encryptor *)base;
    int err = drain_encryptor(sink, msg);

    return err < 0 ? err : byte_sink_finish(sink->next, msg);
}

static void encryptor_close(struct byte_sink *base)
{
    struct encryptor *sink = (struct encryptor *)base;

    filter_process_close(&sink->age);
    byte_sink_close(sink->next);
    buf_close(&sink->output);
    free(sink);
}

int filter_encrypt(struct byte_sink **sink, const char *recipients,
                   struct errmsg *msg)
{
    struct encryptor *filter = mem_zalloc(sizeof(*filter));
    char *argv[KEYS_MAX + 2] = {age_program};
    int err = add_recipients(argv + 1, recipients, msg);

    filter->base =
        (struct byte_sink){encryptor_write, encryptor_finish, encryptor_close};
    filter->age = (struct filter_process){.fds = {-1, -1, -1}};
    if (err == 0)
        err = start_age(&filter->age, argv, msg);
    for (size_t i = 1; argv[i] != NULL; i++)
        free(argv[i]);
    if (err < 0) {
        encryptor_close(&filter->base);
        return err;
    }
    (void)buf_reserve(&filter->output, AGE_BUFFER_BYTES);
    filter->next = *sink;
    *sink = &filter->base;
    return 0;
}

int filter_check_recipients(const char *recipients, struct errmsg *msg)
{
    struct buf output = {0};
    struct byte_sink *sink = byte_sink_to_buf(&output);
    int err = filter_encrypt(&sink, recipients, msg);

    if (err == 0)
        err = byte_sink_finish(sink, msg);
    byte_sink_close(sink);
    buf_close(&output);
    return err < 0 ? ERR_INVALID : 0;
}

struct decryptor {
    struct byte_source base;
    struct byte_source *next;
    struct filter_process age;
    struct bytes input; /* the unsent part of `buffer` */
    uint8_t buffer[AGE_BUFFER_BYTES];
};

static int refill_decryptor(struct decryptor *source, struct errmsg *msg)
{
    int err;

    if (source->input.len > 0 || source->age.fds[STDIN_FILENO] < 0)
        return 0;
    source->input.data = source->buffer;
    err = byte_source_read(source->next, source->buffer, sizeof(source->buffer),
                           &source->input.len, msg);
    if (err == 0 && source->input.len == 0)
        filter_process_end_input(&source->age);
    return err;
}

static int decryptor_read(struct byte_source *base, void *data, size_t cap,
                          size_t *len, struct errmsg *msg)
{
    struct decryptor *source = (struct decryptor *)base;
    struct buf output = {data, 0, cap};
    int err = 0;

    while (err == 0 && output.len == 0) {
        if (!filter_process_is_active(&source->age))
            return filter_process_wait(&source->age, ERR_CORRUPT, msg);
        err = refill_decryptor(source, msg);
        if (err == 0)
            err = filter_process_exchange(&source->age, &source->input, &output,
                                          msg);
    }
    *len = output.len;
    return err;
}

static void decryptor_close(struct byte_source *base)
{
    struct decryptor *source = (struct decryptor *)base;

    filter_process_close(&source->age);
    byte_source_close(source->next);
    free(source);
}

int filter_decrypt(struct byte_source **source,
                   const char *const *identity_files, struct errmsg *msg)
{
    static char decrypt[] = "--decrypt";
    char *argv[KEYS_MAX + 3] = {age_program, decrypt};
    struct decryptor *filter;
    size_t n = 0;
    int err;

    /* Check the identity files first. Otherwise a missing file would be
     * reported as a damaged object. */
    for (; identity_files[n] != NULL; n++)
        if (access(identity_files[n], R_OK) != 0)
            return err_set(msg, ERR_INVALID,
                           "cannot read the age identity file %s: %s",
                           identity_files[n], strerror(errno));
    CHECK(n <= KEYS_MAX);
    filter = mem_zalloc(sizeof(*filter));
    filter->base = (struct byte_source){decryptor_read, decryptor_close};
    for (size_t i = 0; i < n; i++)
        argv[2 + i] = mem_printf("--identity=%s", identity_files[i]);
    err = start_age(&filter->age, argv, msg);
    for (size_t i = 0; i < n; i++)
        free(argv[2 + i]);
    if (err < 0) {
        decryptor_close(&filter->base);
        return err;
    }
    filter->next = *source;
    *source = &filter->base;
    return 0;
}
