/* Writes each CA of an application's ca.pem to a file of its own, for tools that read only the
 * first certificate of a file. The files are numbered, so that a copy over an older folder
 * replaces the file of a CA that has been removed. */
#include "internal.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"

#include <stdlib.h>
#include <string.h>

/* Takes the next certificate from the start of `rest`. Its line ends stay as they are. */
static bool take_certificate(struct bytes *rest, struct bytes *out)
{
    static const char begin[] = "-----BEGIN CERTIFICATE-----";
    static const char end[] = "-----END CERTIFICATE-----";
    const uint8_t *limit = rest->data + rest->len;
    const uint8_t *from = memmem(rest->data, rest->len, begin, strlen(begin));
    const uint8_t *to =
        from != NULL ? memmem(from, (size_t)(limit - from), end, strlen(end))
                     : NULL;

    if (to == NULL)
        return false;
    to += strlen(end);
    *out = bytes_of(from, (size_t)(to - from));
    *rest = bytes_of(to, (size_t)(limit - to));
    return true;
}

static size_t count_certificates(struct bytes bundle)
{
    struct bytes cert;
    size_t count = 0;

    while (bundle.len > 0 && take_certificate(&bundle, &cert))
        count++;
    return count;
}

/* Returns N for the name ca-N.pem, and 0 for any other. */
static size_t number_of_ca_file(const char *name)
{
    size_t digits =
        strncmp(name, "ca-", 3) == 0 ? strspn(name + 3, "0123456789") : 0;

    return digits > 0 && digits < 4 && strcmp(name + 3 + digits, ".pem") == 0
               ? strtoul(name + 3, NULL, 10)
               : 0;
}

static int remove_stale_cas(const char *dir, size_t count, struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read(&list, dir, msg);

    if (err < 0)
        return err;
    for (size_t i = 0; i < list.count && err == 0; i++) {
        char *path = mem_printf("%s/%s", dir, list.entries[i].name);

        if (number_of_ca_file(list.entries[i].name) > count)
            err = file_remove_durably(path, msg);
        free(path);
    }
    dir_list_close(&list);
    return err;
}

int certs_split_cas(const char *dir, struct bytes bundle, size_t *count,
                    struct errmsg *msg)
{
    struct bytes cert;
    int err = 0;

    *count = 0;
    while (err == 0 && bundle.len > 0 && take_certificate(&bundle, &cert)) {
        char *path = mem_printf("%s/ca-%zu.pem", dir, ++*count);
        /* The empty line takes a byte order mark, which would hide the block. */
        char *text =
            mem_printf("\n%.*s\n", (int)cert.len, (const char *)cert.data);

        err = file_write_atomic(path, text, strlen(text), 0644, msg);
        free(text);
        free(path);
    }
    return err < 0 ? err : remove_stale_cas(dir, *count, msg);
}

void certs_print_split_cas(size_t count)
{
    if (count > 1)
        (void)printf("Its ca.pem has %zu CAs, and the application must trust "
                     "all of them. Java's keytool imports only the first "
                     "certificate of a file, so import each of ca-1.pem %s "
                     "ca-%zu.pem.\n",
                     count, count == 2 ? "and" : "to", count);
}

/* Any other directory can have a user's or the operator's own file of such a name. */
int certs_announce_cas(const char *dir, struct bytes bundle, struct errmsg *msg)
{
    size_t count = count_certificates(bundle);
    int err = 0;

    if (certs_has_file(dir, "etcdctl", "env") &&
        certs_has_file(dir, "ca-1", "pem")) {
        err = certs_split_cas(dir, bundle, &count, msg);
        if (err == 0)
            certs_print_split_cas(count);
    } else if (count > 1) {
        (void)printf("%s/ca.pem has %zu CAs, and a client must trust all of "
                     "them. Java's keytool imports only the first certificate "
                     "of a file, so split the file for it.\n",
                     dir, count);
    }
    return err;
}
