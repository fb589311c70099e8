/* Tracks the registered members and decides whether this member may register,
 * without I/O. */
#include "internal.h"

#include "chorad/base/mem.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* etcd accepts any positive cluster size. This limit is above any real cluster,
 * and bounds the memory that a faulty service can make this member allocate. */
#define MEMBERS_MAX 1000

int registry_read_size(struct bytes value, size_t *size, struct errmsg *msg)
{
    char text[32] = "";
    bool fits = value.len > 0 && value.len < sizeof(text);
    char *end;
    long long n;

    if (fits)
        memcpy(text, value.data, value.len);
    errno = 0;
    n = strtoll(text, &end, 10);
    /* strtoll skips leading blanks, so the first character is checked too. */
    if (!fits || end != text + value.len || errno != 0 || n <= 0 ||
        n > MEMBERS_MAX || strchr("+0123456789", text[0]) == NULL)
        return err_set(msg, ERR_INVALID, "discovery: size key is bad");
    *size = (size_t)n;
    return 0;
}

static char *trimmed(struct bytes text)
{
    static const char blanks[] = " \t\r\n\v\f";
    char *copy = mem_printf("%.*s", (int)text.len, (const char *)text.data);
    char *begin = copy + strspn(copy, blanks);
    size_t len = strlen(begin);

    while (len > 0 && strchr(blanks, begin[len - 1]) != NULL)
        len--;
    memmove(copy, begin, len);
    copy[len] = '\0';
    return copy;
}

static const struct registration *find_key(const struct registry *registry,
                                           const char *key)
{
    for (size_t i = 0; i < registry->n; i++)
        if (strcmp(registry->items[i].key, key) == 0)
            return &registry->items[i];
    return NULL;
}

static void close_registration(struct registration *item)
{
    free(item->key);
    free(item->info);
}

const char *registry_add(struct registry *registry, struct bytes key,
                         struct bytes value)
{
    struct registration item = {trimmed(key), trimmed(value)};
    const struct registration *known = find_key(registry, item.key);
    const char *why = NULL;

    if (strchr(item.info, '=') == NULL)
        why = "invalid peer info returned from discovery service";
    /* A restarted member registers again with the same value, which is
     * valid. */
    else if (known != NULL && strcmp(known->info, item.info) != 0)
        why = "found duplicate peer from discovery service";
    if (why != NULL || known != NULL || registry->n == registry->size) {
        close_registration(&item);
        return why;
    }
    registry->items = mem_realloc(registry->items,
                                  (registry->n + 1) * sizeof(*registry->items));
    registry->items[registry->n++] = item;
    return NULL;
}

void registry_close(struct registry *registry)
{
    for (size_t i = 0; i < registry->n; i++)
        close_registration(&registry->items[i]);
    free(registry->items);
    *registry = (struct registry){0};
}

static bool have_same_name(const struct registration *a,
                           const struct registration *b)
{
    size_t len = strcspn(a->info, "=");

    return len == strcspn(b->info, "=") && strncmp(a->info, b->info, len) == 0;
}

int registry_check(const struct registry *registry,
                   const struct registration *self, bool *registered,
                   struct errmsg *msg)
{
    *registered = false;
    for (size_t i = 0; i < registry->n; i++) {
        const struct registration *item = &registry->items[i];
        bool same_key = strcmp(item->key, self->key) == 0;

        /* A match in only the name or only the key, which is derived from the
         * peer URLs, is refused. --initial-cluster would merge two members of
         * one name, and a second registration under one key would overwrite the
         * first. */
        if (same_key != have_same_name(item, self))
            return err_set(msg, ERR_EXISTS,
                           "discovery: the %s of this member %s registered by "
                           "another member: %s",
                           same_key ? "peer URLs" : "name",
                           same_key ? "are" : "is", item->info);
        *registered = *registered || same_key;
    }
    if (!*registered && registry->n == registry->size)
        return err_set(msg, ERR_EXISTS, "discovery: cluster is full");
    return 0;
}

int registry_cluster(const struct registry *registry, char **cluster,
                     struct errmsg *msg)
{
    struct config_member *members;
    struct buf text = {0};
    size_t n;
    int err;

    for (size_t i = 0; i < registry->n; i++)
        buf_printf(&text, "%s%s", i == 0 ? "" : ",", registry->items[i].info);
    buf_append(&text, "", 1);
    *cluster = (char *)text.data;
    err = config_initial_parse(*cluster, &members, &n, NULL);
    if (err < 0)
        return err_set(msg, ERR_INVALID, "discovery: invalid peer URL");
    config_initial_free(members, n);
    /* config_initial_parse merges members that have the same name, so a lower
     * count reveals a duplicate. */
    if (n < registry->n)
        return err_set(msg, ERR_INVALID,
                       "discovery: several members have the same name: %s",
                       *cluster);
    return 0;
}
