/* Parses and checks the ids and versions in the head of a peer's request or
 * response. */
#include "wire.h"

#include <stdlib.h>
#include <string.h>

bool wire_parse_id(const char *text, uint64_t *id)
{
    size_t len = strlen(text);

    if (len == 0 || len > 16 || strspn(text, "0123456789abcdefABCDEF") != len)
        return false;
    *id = strtoull(text, NULL, 16);
    return true;
}

uint64_t wire_process_id(const struct http1_reader *r)
{
    uint64_t id;

    return wire_parse_id(http1_value(r, WIRE_PROCESS), &id) ? id : 0;
}

struct version {
    unsigned long major;
    unsigned long minor;
};

static bool parse_version(const char *text, struct version *v)
{
    char *end;

    /* A missing version means etcd 2.0, which did not send one. */
    if (text[0] == '\0')
        text = "2.0.0";
    if (text[0] < '0' || text[0] > '9')
        return false;
    v->major = strtoul(text, &end, 10);
    if (end[0] != '.' || end[1] < '0' || end[1] > '9')
        return false;
    v->minor = strtoul(end + 1, &end, 10);
    return end[0] == '.' || end[0] == '\0';
}

unsigned wire_minor_version(const struct http1_reader *r)
{
    struct version v;

    if (!parse_version(http1_value(r, WIRE_VERSION), &v) || v.major != 3)
        return 0;
    return (unsigned)v.minor;
}

static bool below(struct version a, struct version b)
{
    return a.major != b.major ? a.major < b.major : a.minor < b.minor;
}

int wire_check_sender(const struct wire_identity *self,
                      const struct http1_reader *r)
{
    struct version its;
    struct version its_min;
    struct version ours;
    struct version our_min;
    uint64_t cluster_id;

    /* As in etcd, each side's version must be at least the other side's
     * minimum. */
    if (!parse_version(self->version, &ours) ||
        !parse_version(self->min_version, &our_min) ||
        !parse_version(http1_value(r, WIRE_VERSION), &its) ||
        !parse_version(http1_value(r, WIRE_MIN_VERSION), &its_min) ||
        below(its, our_min) || below(ours, its_min))
        return ERR_UNSUPPORTED;
    if (!wire_parse_id(http1_value(r, WIRE_CLUSTER_ID), &cluster_id) ||
        cluster_id != self->cluster_id)
        return ERR_INVALID;
    return 0;
}
