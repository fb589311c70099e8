/* Collects the facts of "chorad doctor" that a member serves over HTTP. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/http_get.h"

#include <math.h>
#include <stdlib.h>

#define METRICS_BYTES_MAX ((size_t)16 * 1024 * 1024)
#define SAME_EXPIRY_S 300 /* allows for the difference between two clocks */

static int get_from_member(const struct tool_connection *connection,
                           const char *endpoint, const char *path,
                           bool with_certificate,
                           struct http_get_result *result, struct errmsg *msg)
{
    const struct client_config *config = &connection->config;
    int len = (int)strlen(endpoint);
    char *url = mem_printf(
        "%.*s%s", len - (len > 0 && endpoint[len - 1] == '/'), endpoint, path);
    const struct http_get request = {
        .url = url,
        .ca_file = config->ca_file,
        .cert_file = with_certificate ? config->cert_file : NULL,
        .key_file = with_certificate ? config->key_file : NULL,
        .skip_verify = config->skip_verify,
        .timeout_ms = connection->timeout_ns / (int64_t)NS_PER_MS + 1,
        .max_bytes = METRICS_BYTES_MAX};
    int err = http_get(&request, result, msg);

    free(url);
    return err;
}

/* Takes the expiry and the lifetime from the certificate of the TLS handshake,
 * because the metrics of etcd and of older releases lack the lifetime. Does
 * nothing if the metrics show that another certificate of the chain expires
 * earlier. */
static void take_served_certificate(double *facts,
                                    const struct http_get_result *result,
                                    double now_s)
{
    double left_s = (double)result->certificate_expiry_s - now_s;

    if (facts[DOCTOR_SERVER_EXPIRY] < left_s - SAME_EXPIRY_S)
        return;
    facts[DOCTOR_SERVER_EXPIRY] = left_s;
    facts[DOCTOR_SERVER_LIFETIME] =
        (double)(result->certificate_expiry_s - result->certificate_start_s);
}

static void take_scrape(struct doctor_member *member,
                        const struct http_get_result *result, double sent_s)
{
    struct bytes page = bytes_of(result->body.data, result->body.len);
    double now_s = (double)clock_wall_ns() / NS_PER_S;

    doctor_read_metrics(member, page);
    member->version = doctor_read_release(page);
    if (result->certificate_expiry_s > 0)
        member->facts[DOCTOR_CERT_EXPIRY] =
            fmin(member->facts[DOCTOR_CERT_EXPIRY],
                 (double)result->certificate_expiry_s - now_s);
    if (result->certificate_expiry_s > 0 &&
        isnan(member->facts[DOCTOR_SERVER_LIFETIME]))
        take_served_certificate(member->facts, result, now_s);
    /* Bounds the member's clock offset. The Date header is rounded down to a
     * second, so the upper bound adds one. */
    member->has_clock = result->date_s > 0;
    member->clock_min_s = (double)result->date_s - now_s;
    member->clock_max_s = (double)result->date_s + 1 - sent_s;
}

/* A load balancer may pass the request to another member. */
static bool has_other_members_details(const struct doctor_member *member)
{
    uint64_t id = doctor_id_in_details(member->details.text);

    return id != 0 && member->id != 0 && id != member->id;
}

static int scrape_url(const struct tool_connection *connection, const char *url,
                      struct doctor_member *member, struct errmsg *msg)
{
    double sent_s = (double)clock_wall_ns() / NS_PER_S;
    struct doctor_member found = *member;
    struct http_get_result result;
    int err = get_from_member(connection, url, "/metrics", true, &result, msg);

    if (err == 0 && result.status != 200)
        err = err_set(msg, ERR_IO, "HTTP status %ld", result.status);
    if (err == 0)
        take_scrape(&found, &result, sent_s);
    if (err == 0 && has_other_members_details(&found))
        err = err_set(msg, ERR_MEMBER_NOT_FOUND,
                      "another member serves /metrics at %s; pass each "
                      "member's own URL in --endpoints",
                      url);
    if (err == 0)
        *member = found;
    buf_close(&result.body);
    return err;
}

/* Finds this member's metrics among `urls`. The URLs are in no particular
 * order, so each page is matched by its member ID. */
static bool scrape_one_of(const struct tool_connection *connection,
                          const char *urls, struct doctor_member *member)
{
    char *list = mem_strdup(urls != NULL ? urls : "");
    bool found = false;
    char *rest;

    for (const char *url = strtok_r(list, ", ", &rest); url != NULL && !found;
         url = strtok_r(NULL, ", ", &rest)) {
        struct doctor_member candidate = *member;

        found = scrape_url(connection, url, &candidate, NULL) == 0 &&
                doctor_details_are_own(&candidate);
        if (found)
            *member = candidate;
    }
    free(list);
    return found;
}

int doctor_scrape(const struct tool_connection *connection,
                  const char *metrics_urls, struct doctor_member *member)
{
    struct errmsg msg = {""};
    int err = scrape_url(connection, member->endpoint.text, member, &msg);

    if (err == 0 || scrape_one_of(connection, metrics_urls, member))
        return 0;
    if (err != ERR_MEMBER_NOT_FOUND)
        (void)err_wrap(&msg, err,
                       "cannot read /metrics (if another port serves it, pass "
                       "--metrics-urls)");
    member->error = doctor_text_of(msg.text);
    return err;
}

int doctor_get_page(const struct tool_connection *connection, const char *url,
                    const char *path, struct buf *body, struct errmsg *msg)
{
    struct http_get_result result;
    int err = get_from_member(connection, url, path, true, &result, msg);

    *body = result.body;
    if (err == 0 && result.status != 200)
        return err_set(msg, ERR_IO, "HTTP status %ld", result.status);
    return err;
}

void doctor_probe_client_auth(const struct tool_connection *connection,
                              struct doctor_member *member)
{
    struct http_get_result result;

    member->facts[DOCTOR_CLIENT_CAS] =
        get_from_member(connection, member->endpoint.text, "/version", false,
                        &result, NULL) < 0;
    buf_close(&result.body);
}
