/* Reads the flags that describe a new host, and writes its host.json and
 * certificates. */
#include "cmd/cluster/host.h"

#include "chorad/base/clock.h"
#include "chorad/base/duration.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <unistd.h>

/* new_host_save adds the address, the host's name and three loopback names. */
#define ADDED_NAMES 5

const struct flag skip_backup_check_flag[] = {
    {"skip-backup-check", FLAG_ALONE(bool), NULL, NULL,
     "Keep the backup settings, but do not create or check the location."},
    FLAGS_END,
};

const struct flag new_host_flags[] = {
    {"name", FLAG_IN(new_host_options, name), "NAME", NULL,
     "Name of this member. For init, the default is the host's name. For "
     "join,\n"
     "it is the token's name, and any other is refused."},
    {"host", FLAG_IN(new_host_options, host), "HOST,...", NULL,
     "Name or address at which others reach this host, then more names for "
     "its\n"
     "certificates. The default is the address of the default route for init,\n"
     "and the address from which this host reaches the cluster for join."},
    {"port", FLAG_IN(new_host_options, port), "N", "2379",
     "Client port. The next three ports serve peers, metrics and joins."},
    {"timeout", FLAG_IN(new_host_options, timeout), "DURATION", "10m",
     "How long to wait for the cluster and the service."},
    SKIP_BACKUP_CHECK_FLAG(new_host_options, skip_backup_check),
    FLAGS_END,
};

int cluster_read_duration(const char *flag, const char *text, int64_t min_s,
                          int64_t *out_s, struct errmsg *msg)
{
    int64_t ns = 0;
    int err = duration_parse_days(text, &ns);

    *out_s = ns / (int64_t)NS_PER_S;
    if (err == 0 && *out_s >= min_s && *out_s <= MANAGED_CA_LIFETIME_S)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "invalid value \"%.40s\" for %s: expected a duration such "
                   "as " DURATION_EXAMPLES ", from %ds to ten years",
                   text, flag, (int)min_s);
}

static void add_host_name(struct new_host *new, const char *name)
{
    for (size_t i = 0; i < new->name_count; i++)
        if (strcmp(new->names[i], name) == 0)
            return;
    if (name[0] != '\0')
        (void)snprintf(new->names[new->name_count++], MANAGED_ADDRESS_SIZE,
                       "%s", name);
}

static void keep_host_name(void *arg, const char *name)
{
    struct new_host *new = arg;

    if (new->name_count < HOST_NAMES_MAX - ADDED_NAMES)
        add_host_name(new, name);
}

void new_host_keep_names(struct new_host *new, const struct site *site)
{
    struct buf cert = {0};

    if (managed_file_read(site->dir, "server.pem", &cert, NULL) == 0)
        tls_visit_hosts(bytes_of(cert.data, cert.len), keep_host_name, new);
    buf_close(&cert);
}

static int read_host_flag(struct new_host *new, const char *flag,
                          struct errmsg *msg)
{
    char *text = mem_strdup(flag);
    char *rest = text;
    int err = 0;

    for (const char *name; err == 0 && (name = strsep(&rest, ",")) != NULL;) {
        err = new->name_count == HOST_NAMES_MAX - ADDED_NAMES
                  ? err_set(msg, ERR_INVALID, "too many names")
                  : managed_check_address(name, msg);
        if (err == 0)
            add_host_name(new, name);
    }
    free(text);
    new->has_address = true;
    memcpy(new->host.address, new->names[0], MANAGED_ADDRESS_SIZE);
    return err < 0 ? err_wrap(msg, err, "--host") : 0;
}

int new_host_read(struct new_host *out, const struct new_host_options *options,
                  struct errmsg *msg)
{
    int64_t timeout_s;
    int err = cluster_read_duration("--timeout", options->timeout, 1,
                                    &timeout_s, msg);

    if (err < 0)
        return err;
    if (options->port > UINT16_MAX ||
        !managed_port_is_valid((int64_t)options->port))
        return err_set(msg, ERR_INVALID, "--port must be from 1 to %d",
                       UINT16_MAX - MANAGED_JOIN_PORT);
    *out = (struct new_host){.host.port = (int)options->port,
                             .skips_backup_check = options->skip_backup_check,
                             .deadline_ns = clock_mono_ns() +
                                            (uint64_t)timeout_s * NS_PER_S};
    return options->host != NULL ? read_host_flag(out, options->host, msg) : 0;
}

void new_host_close(struct new_host *new)
{
    env_list_close(&new->given);
    env_list_close(&new->settings);
    env_list_close(&new->variables);
    buf_close(&new->drop_in);
}

void new_host_system_name(char out[MANAGED_ADDRESS_SIZE])
{
    if (gethostname(out, MANAGED_ADDRESS_SIZE) != 0 ||
        managed_check_address(out, NULL) < 0)
        out[0] = '\0';
}

int new_host_save(struct new_host *new, const struct site *site,
                  struct errmsg *msg)
{
    char system_name[MANAGED_ADDRESS_SIZE];
    char *names[HOST_NAMES_MAX];
    int err = managed_host_write(site->dir, &new->host, msg);

    new_host_system_name(system_name);
    add_host_name(new, new->host.address);
    add_host_name(new, system_name);
    add_host_name(new, "localhost");
    add_host_name(new, "127.0.0.1");
    add_host_name(new, "::1");
    for (size_t i = 0; i < new->name_count; i++)
        names[i] = new->names[i];
    return err < 0
               ? err
               : managed_issue(site->dir, &new->host,
                               &(struct tls_list){names, new->name_count}, msg);
}
