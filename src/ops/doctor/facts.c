/* Builds the list of members to diagnose. */
#include "internal.h"

#include <stdio.h>
#include <stdlib.h>

struct doctor_text doctor_text_of(const char *text)
{
    struct doctor_text out = {""};

    (void)snprintf(out.text, sizeof(out.text), "%s", text != NULL ? text : "");
    for (char *c = out.text; *c != '\0'; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    return out;
}

struct doctor_member *doctor_add_member(struct doctor_cluster *cluster,
                                        uint64_t id, const char *name)
{
    struct doctor_member *member;

    if (cluster->member_count == DOCTOR_MEMBERS_MAX)
        return NULL;
    member = &cluster->members[cluster->member_count++];
    *member = (struct doctor_member){.id = id, .name = doctor_text_of(name)};
    doctor_clear_facts(member->facts);
    return member;
}

static bool has_url_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool doctor_is_local_url(const char *url)
{
    const char *host;

    if (!has_url_prefix(url, "http://") && !has_url_prefix(url, "https://"))
        return true;
    host = strchr(url, '/') + 2;
    if (has_url_prefix(host, "127."))
        return strchr(":/", host[strspn(host, "0123456789.")]) != NULL;
    return has_url_prefix(host, "localhost:") || has_url_prefix(host, "[::1]");
}

void doctor_add_exposure(struct doctor_member *member, const char *url,
                         bool peer)
{
    bool plain = has_url_prefix(url, "http://");

    if (doctor_is_local_url(url))
        return;
    if (!peer)
        member->public_url = doctor_text_of(url);
    if (plain && peer)
        member->plain_peer_url = doctor_text_of(url);
    else if (plain)
        member->plain_client_url = doctor_text_of(url);
}

void doctor_add_url(struct doctor_member *member, const char *url, bool peer)
{
    char *list = member->peer_urls.text;

    if (peer) {
        list = mem_printf("%s%s%s", list, list[0] != '\0' ? "," : "", url);
        member->peer_urls = doctor_text_of(list);
        free(list);
    } else if (member->endpoint.text[0] == '\0') {
        member->endpoint = doctor_text_of(url);
    }
    doctor_add_exposure(member, url, peer);
}

void doctor_add_urls(struct doctor_member *member, char *const *client_urls,
                     char *const *peer_urls)
{
    for (; client_urls != NULL && *client_urls != NULL; client_urls++)
        doctor_add_url(member, *client_urls, false);
    for (; peer_urls != NULL && *peer_urls != NULL; peer_urls++)
        doctor_add_url(member, *peer_urls, true);
}
