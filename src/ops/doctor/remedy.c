/* Builds the commands of remedies. A command runs on the machine that ran the doctor, and
 * reaches the members' hosts as root with ssh, as in the manual. Every text that came from
 * a member is quoted or checked. */
#include "internal.h"

#include "chorad/base/defaults.h"
#include "chorad/base/quote.h"
#include "chorad/base/url.h"

#include <ctype.h>

const char *remedy_word(struct diagnosis *d, const char *text)
{
    struct buf word = {0};
    const char *copy;

    quote_shell_word(&word, bytes_of_string(text));
    buf_append(&word, "", 1);
    copy = arena_dup(&d->arena, word.data, word.len);
    buf_close(&word);
    return copy;
}

bool remedy_is_plain(const char *text)
{
    while (isalnum((unsigned char)*text) ||
           (*text != '\0' && strchr("_./:=,+-[]", *text) != NULL))
        text++;
    return *text == '\0';
}

const char *remedy_host(struct diagnosis *d, const struct doctor_member *member)
{
    const char *urls = member->peer_urls.text;
    const char *host = NULL;
    struct url url;

    if (url_parse(&url,
                  diagnosis_format(d, "%.*s", (int)strcspn(urls, ","), urls),
                  NULL) < 0)
        return NULL;
    if (!url_is_unix(&url) && url.host[0] != '\0' && remedy_is_plain(url.host))
        host = diagnosis_format(d, "%s", url.host);
    url_close(&url);
    return host;
}

/* etcdctl refuses a flag if the matching environment variable is set too, so
 * the command passes its settings as variables, and unsets that of the timeout. */
const char *remedy_etcdctl(struct diagnosis *d, member_set set,
                           const char *script)
{
    const char *variables = d->cluster->etcdctl_variables;
    const char *endpoints = "";

    set &= set_where(d, member_votes) & set_where(d, member_responds) &
           set_where(d, member_has_leader);
    if (set == 0)
        return NULL;
    while (set != 0)
        endpoints = diagnosis_format(d, "%s,%s", endpoints,
                                     set_take(d, &set)->endpoint.text);
    return diagnosis_format(
        d, "(export ETCDCTL_ENDPOINTS=%s%s; unset ETCDCTL_COMMAND_TIMEOUT; %s)",
        remedy_word(d, endpoints + 1), variables != NULL ? variables : "",
        script);
}

static bool is_packaged(const struct diagnosis *d,
                        const struct doctor_member *member)
{
    (void)d;
    return member->facts[DOCTOR_PACKAGED] > 0;
}

/* Returns a command only for members that run as the packaged systemd service. A
 * member that does not respond is assumed to be installed like the others. */
const char *remedy_on_hosts(struct diagnosis *d, member_set set,
                            const char *script)
{
    member_set packaged = set_where(d, is_packaged);
    bool is_one = set_count(set) == 1;
    const char *hosts = "";

    if (set == 0 || packaged == 0 ||
        (set & set_where(d, member_responds) & ~packaged) != 0)
        return NULL;
    if ((d->cluster->member_count == 1 &&
         doctor_is_local_url(d->cluster->members[0].endpoint.text)) ||
        (is_one && d->cluster->members[__builtin_ctzll(set)].is_local))
        return script;
    while (set != 0) {
        const struct doctor_member *member = set_take(d, &set);
        const char *host = remedy_host(d, member);

        if (host == NULL || doctor_is_local_url(member->peer_urls.text))
            return NULL;
        hosts = diagnosis_format(d, "%s %s", hosts, host);
    }
    if (is_one)
        return diagnosis_format(d, "ssh root@%s %s", hosts + 1,
                                remedy_word(d, script));
    return diagnosis_format(
        d, "for host in%s; do ssh root@$host %s || break; done", hosts,
        remedy_word(d, script));
}

const char *remedy_add_setting(struct diagnosis *d, const char *changes,
                               const char *flag, const char *value)
{
    if (changes == NULL || value == NULL || !remedy_is_plain(value))
        return NULL;
    return diagnosis_format(d, "%s %s=%s", changes, flag, value);
}

/* Completes the remedy, and returns whether the members may restart now. */
static bool allows_restart(struct diagnosis *d, struct finding *finding,
                           member_set set)
{
    member_set voters = set_where(d, member_votes);
    member_set unsound = (voters | set) & ~set_where(d, member_is_sound);

    if (d->cluster->offline)
        return false;
    if (unsound != 0)
        finding->remedy =
            diagnosis_format(d,
                             "%s First solve the problem of %s: until then, a "
                             "restart can cost the quorum.",
                             finding->remedy, set_names(d, unsound));
    else if (set_count(voters) < 3)
        finding->remedy = diagnosis_format(
            d, "%s The cluster is unavailable during the restart.",
            finding->remedy);
    return unsound == 0;
}

struct finding remedy_restart(struct diagnosis *d, struct finding finding,
                              member_set set, const char *script)
{
    if (allows_restart(d, &finding, set) && script != NULL)
        finding.command = remedy_on_hosts(
            d, set,
            diagnosis_format(d, "%s && systemctl restart chorad", script));
    return finding;
}

/* The first echo adds a line feed, in case the file's last line has none. */
static const char *append_to_settings(struct diagnosis *d, const char *changes)
{
    char *rest = arena_strdup(&d->arena, changes + (changes[0] == ' '));
    const char *script = "";

    while (rest != NULL) {
        char *change = strsep(&rest, " ");

        for (char *c = change; *c != '=' && *c != '\0'; c++)
            *c = (char)(*c == '-' ? '_' : toupper((unsigned char)*c));
        script = diagnosis_format(d, "%s; echo ETCD_%s", script, change);
    }
    return diagnosis_format(d, "(echo%s) >> " DEFAULT_SETTINGS_FILE, script);
}

struct finding remedy_edit_settings(struct diagnosis *d, struct finding finding,
                                    member_set set, const char *changes)
{
    finding.remedy =
        remedy_in_compose(d,
                          diagnosis_format(d, "%s%s", finding.remedy,
                                           remedy_where_to_set(d, set)),
                          COMPOSE_SETTING);
    return remedy_restart(d, finding, set,
                          changes != NULL ? append_to_settings(d, changes)
                                          : NULL);
}

/* With two voters, "cluster set" needs --force, because any restart loses the quorum. */
struct finding remedy_change_settings(struct diagnosis *d,
                                      struct finding finding, member_set set,
                                      const char *changes)
{
    bool needs_force = set_count(set_where(d, member_votes)) == 2;

    if (!remedy_has_cluster_set(d, set))
        return remedy_edit_settings(d, finding, set, changes);
    if (allows_restart(d, &finding, set) && changes != NULL)
        finding.command = remedy_on_hosts(
            d, set,
            diagnosis_format(d, "chorad cluster set%s%s", changes,
                             needs_force ? " --force" : ""));
    if (finding.command == NULL)
        finding.remedy = diagnosis_format(d, "%s%s", finding.remedy,
                                          remedy_how_to_set(d, set));
    return finding;
}
