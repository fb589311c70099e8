/* Stores and looks up the facts that come from the labels of metrics. */
#include "internal.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Finds the label that begins with `start` in `labels`, which has the form
 * a="x",b="y". Returns its value, still escaped, or an empty value if the label
 * is missing. */
static struct bytes label_value(const char *labels, const char *start)
{
    const char *value = strstr(labels, start);
    size_t len = 0;

    value = value != NULL ? value + strlen(start) : "";
    while (value[len] != '\0' && value[len] != '"')
        len += value[len] == '\\' && value[len + 1] != '\0' ? 2 : 1;
    return bytes_of(value, len);
}

static void append_detail(struct doctor_details *details, const char *prefix,
                          struct bytes name, struct bytes value)
{
    size_t used = strlen(details->text);
    size_t room = sizeof(details->text) - used;

    if ((size_t)snprintf(details->text + used, room, "\n%s%.*s=%.*s", prefix,
                         (int)name.len, (const char *)name.data, (int)value.len,
                         (const char *)value.data) >= room)
        details->text[used] = '\0';
    for (char *c = details->text + used;
         (c = strchr(c, '\\')) != NULL && c[1] != '\0'; c++)
        memmove(c, c + 1, strlen(c));
}

/* Their number is limited, so that the settings always fit. */
static void append_due_certificate(struct doctor_details *details,
                                   const char *line,
                                   const struct metric_reading *reading)
{
    size_t count = 0;
    char left[32];

    for (const char *at = details->text; (at = strstr(at, line)) != NULL; at++)
        count++;
    (void)snprintf(left, sizeof(left), "%.0f", reading->value);
    if (count < DUE_CERTIFICATES_MAX)
        append_detail(details, &line[1], bytes_of_string(left),
                      label_value(reading->labels, "user=\""));
}

size_t diagnosis_due_certificates(
    struct diagnosis *d, const struct doctor_member *member, const char *line,
    struct due_certificate out[DUE_CERTIFICATES_MAX])
{
    size_t count = 0;

    for (const char *at = member->details.text;
         count < DUE_CERTIFICATES_MAX && (at = strstr(at, line)) != NULL;
         at++) {
        char *end;
        double left_s = strtod(at + strlen(line), &end);

        if (*end == '=' && isfinite(left_s))
            out[count++] = (struct due_certificate){
                diagnosis_format(d, "%.*s", (int)strcspn(end + 1, "\n"),
                                 end + 1),
                left_s};
    }
    return count;
}

/* Ignores other series with the value 0, because the series of a former peer remain
 * with that value. */
void doctor_add_detail(void *details, const struct metric_reading *reading)
{
    const struct bytes none = bytes_of_string("");
    const char *labels = reading->labels;

    if (strcmp(reading->name, DUE_CERTIFICATE_METRIC) == 0)
        append_due_certificate(details, DUE_LINE, reading);
    if (strcmp(reading->name, UNTRUSTED_CERTIFICATE_METRIC) == 0)
        append_due_certificate(details, UNTRUSTED_LINE, reading);
    if (reading->value <= 0)
        return;
    if (strcmp(reading->name, SETTING_METRIC) == 0)
        append_detail(details, "", label_value(labels, "flag=\""),
                      label_value(labels, "value=\""));
    else if (strcmp(reading->name, PROBLEM_METRIC) == 0)
        append_detail(details, "problem-", label_value(labels, "kind=\""),
                      label_value(labels, "text=\""));
    else if (strcmp(reading->name, ID_METRIC) == 0)
        append_detail(details, "id-", label_value(labels, "server_id=\""),
                      none);
    else if (strcmp(reading->name, HOST_METRIC) == 0)
        append_detail(details, "", bytes_of_string("identity"),
                      label_value(labels, "identity=\""));
    else if (strcmp(reading->name, ACTIVE_PEER_METRIC) == 0)
        append_detail(details, "active-", label_value(labels, "Remote=\""),
                      none);
    else if (strcmp(reading->name,
                    doctor_metric_names[DOCTOR_DIALED_STREAMS]) == 0)
        append_detail(details, "dialed-", label_value(labels, "To=\""), none);
}

static char *find_detail(struct arena *arena,
                         const struct doctor_member *member, const char *name)
{
    char start[64];
    const char *value;
    char *copy;
    size_t len;

    (void)snprintf(start, sizeof(start), "\n%s=", name);
    value = strstr(member->details.text, start);
    if (value == NULL)
        return NULL;
    value += strlen(start);
    len = strcspn(value, "\n");
    copy = arena_dup(arena, value, len + 1);
    copy[len] = '\0';
    return copy;
}

static void add_listen_urls(struct arena *arena, struct doctor_member *member,
                            const char *flag, bool peer)
{
    char *rest = find_detail(arena, member, flag);

    while (rest != NULL)
        doctor_add_exposure(member, strsep(&rest, ","), peer);
}

void doctor_set_details(struct doctor_member *member, const char *text)
{
    struct arena arena = {0};
    char *c = member->details.text;

    (void)snprintf(c, sizeof(member->details.text), "%s",
                   text != NULL ? text : "");
    for (; *c != '\0'; c++)
        if (*c != '\n' && (*c < ' ' || *c > '~'))
            *c = '?';
    add_listen_urls(&arena, member, "listen-console-urls", false);
    add_listen_urls(&arena, member, "listen-client-http-urls", false);
    add_listen_urls(&arena, member, "listen-client-urls", false);
    add_listen_urls(&arena, member, "listen-peer-urls", true);
    member->advertised_peer_urls = doctor_text_of(
        find_detail(&arena, member, "initial-advertise-peer-urls"));
    arena_close(&arena);
}

/* The quota is taken from its own metric if possible, because etcd exports that
 * metric too, and because the metric shows the default quota in bytes. */
const char *diagnosis_setting(struct diagnosis *d,
                              const struct doctor_member *member,
                              const char *flag)
{
    double quota = member->facts[DOCTOR_QUOTA];

    if (strcmp(flag, "quota-backend-bytes") == 0 && !isnan(quota))
        return diagnosis_format(d, "%.0f", quota > 0 ? quota : -1);
    return find_detail(&d->arena, member, flag);
}

const char *diagnosis_problem(struct diagnosis *d,
                              const struct doctor_member *member,
                              const char *kind)
{
    return find_detail(&d->arena, member,
                       diagnosis_format(d, "problem-%s", kind));
}

bool diagnosis_setting_is(struct diagnosis *d,
                          const struct doctor_member *member, const char *flag,
                          const char *value)
{
    const char *found = diagnosis_setting(d, member, flag);

    return found != NULL && strcmp(found, value) == 0;
}

static bool has_id_detail(const struct doctor_member *member,
                          const char *prefix, uint64_t id)
{
    char line[32];

    (void)snprintf(line, sizeof(line), "\n%s%" PRIx64 "=", prefix, id);
    return strstr(member->details.text, line) != NULL;
}

bool doctor_details_are_own(const struct doctor_member *member)
{
    return has_id_detail(member, "id-", member->id);
}

uint64_t doctor_id_in_details(const char *text)
{
    const char *line = text != NULL ? strstr(text, "\nid-") : NULL;

    return line != NULL ? strtoull(line + strlen("\nid-"), NULL, 16) : 0;
}

bool doctor_is_managed(const struct doctor_cluster *cluster)
{
    bool managed = cluster->on_managed_host;
    struct arena arena = {0};

    for (size_t i = 0; i < cluster->member_count; i++) {
        const char *dir =
            find_detail(&arena, &cluster->members[i], "cluster-dir");

        managed |= dir != NULL && dir[0] != '\0';
    }
    arena_close(&arena);
    return managed;
}

bool doctor_is_connected(const struct doctor_member *from,
                         const struct doctor_member *to)
{
    return has_id_detail(from, "active-", to->id) ||
           has_id_detail(from, "dialed-", to->id);
}

/* Prefers chorad's metric of dialed streams. etcd_network_active_peers also
 * counts a peer that can dial this member but cannot be dialed by it. */
enum peer_link doctor_link(const struct doctor_member *from,
                           const struct doctor_member *to)
{
    bool is_exact = !isnan(from->facts[DOCTOR_DIALED_STREAMS]);

    if (from == to ||
        (!is_exact && strstr(from->details.text, "\nactive-") == NULL))
        return LINK_UNKNOWN;
    return has_id_detail(from, is_exact ? "dialed-" : "active-", to->id)
               ? LINK_UP
               : LINK_DOWN;
}
