/* Implements "chorad app list", which prints the applications as a table or as JSON. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/json_writer.h"
#include "chorad/base/quote.h"
#include "chorad/base/size.h"
#include "chorad/codec.h"
#include "cmd/space.h"

#include <string.h>
#include <sys/param.h>

struct app_list_options {
    const char *write_out;
    struct connection_options connection;
};

/* One permission of an application. */
struct listed_range {
    struct bytes key;
    struct bytes end;
    bool is_prefix;
    const char *access;
    bool has_usage;
    uint64_t used_bytes;
    bool has_limit;
    uint64_t limit_bytes;
};

struct listed_application {
    const char *name;
    struct admin_credentials credentials;
    const char *state; /* of its certificate */
    struct listed_range *ranges;
    size_t count;
};

struct listing {
    struct app_session *s;
    struct credentials_trust trust;
    struct listed_application *items;
    size_t count;
};

/* ---- reading ---- */

static const char *access_name(Authpb__Permission__Type type)
{
    if (type == AUTHPB__PERMISSION__TYPE__READWRITE)
        return "readwrite";
    return type == AUTHPB__PERMISSION__TYPE__WRITE ? "write" : "read";
}

static struct listed_range listed_range_of(const struct app_session *s,
                                           const Authpb__Permission *permission)
{
    struct listed_range range = {.key = codec_bytes(permission->key),
                                 .end = codec_bytes(permission->range_end),
                                 .is_prefix = admin_is_prefix(permission),
                                 .access = access_name(permission->permtype)};

    range.has_limit =
        range.is_prefix &&
        admin_find_space_limit(&s->roles, range.key, &range.limit_bytes);
    return range;
}

static void add_summary(struct listed_range *range,
                        const struct space_summary *summary)
{
    range->has_usage = true;
    range->used_bytes = summary->used_bytes;
    if (summary->inherits_limit) {
        range->has_limit = true;
        range->limit_bytes = summary->inherited_bytes;
    }
}

/* Leaves the usage out if no endpoint reports it. */
static int read_listed_usage(struct app_session *s, struct listed_range *ranges,
                             size_t count)
{
    struct space_query *queries =
        arena_alloc(&s->arena, (count + 1) * sizeof(*queries));
    size_t n = 0;
    int err;

    for (size_t i = 0; i < count; i++)
        if (ranges[i].is_prefix)
            queries[n++].prefix = ranges[i].key;
    err = space_ask_summaries(s->admin, queries, n, &s->msg);
    for (size_t i = 0; i < count && err == 0; i++)
        if (ranges[i].is_prefix)
            add_summary(&ranges[i], &(queries++)->summary);
    return err == ERR_UNSUPPORTED ? 0 : err;
}

/* Returns the value of the JSON field "certificate". */
static const char *certificate_state(
    const struct admin_credentials *credentials,
    const struct credentials_trust *trust)
{
    const struct certificate_record *record = &credentials->certificate;

    if (!credentials->has_certificate)
        return "none";
    if (certificate_may_be_replaced(record, credentials->revocation, trust))
        return "unknown";
    if (certificate_is_revoked(record, credentials->revocation))
        return "revoked";
    if ((int64_t)record->until_s < clock_wall_s())
        return "expired";
    if (certificate_is_untrusted(record, trust))
        return "untrusted";
    return certificate_is_due(record, clock_wall_s()) ? "due" : "valid";
}

static int fill_listing(struct listing *listing,
                        const struct app_accounts *accounts)
{
    struct app_session *s = listing->s;
    struct listed_range *ranges;
    size_t count = 0;

    for (size_t i = 0; i < accounts->count; i++)
        count += accounts->items[i].grants.count;
    ranges = arena_alloc(&s->arena, (count + 1) * sizeof(*ranges));
    listing->count = accounts->count;
    listing->items =
        arena_alloc(&s->arena, (listing->count + 1) * sizeof(*listing->items));
    count = 0;
    for (size_t i = 0; i < accounts->count; i++) {
        const struct app_account *account = &accounts->items[i];
        struct listed_application *item = &listing->items[i];

        *item = (struct listed_application){
            .name = account->user,
            .credentials = admin_find_credentials(
                &s->roles, bytes_of_string(account->user)),
            .ranges = ranges + count,
            .count = account->grants.count};
        item->state = certificate_state(&item->credentials, &listing->trust);
        for (size_t k = 0; k < item->count; k++)
            ranges[count++] = listed_range_of(s, account->grants.items[k]);
    }
    return read_listed_usage(s, ranges, count);
}

/* ---- the table ---- */

static const char *certificate_cell(struct app_session *s,
                                    const struct listed_application *item)
{
    const char *state = item->state;
    char until[UTC_TEXT_SIZE];

    if (strcmp(state, "none") == 0)
        return "not recorded";
    if (strcmp(state, "revoked") == 0)
        return state;
    if (strcmp(state, "unknown") == 0)
        return "revoked before a restore";
    if (strcmp(state, "untrusted") == 0)
        return "of another CA (renew)";
    return arena_take_string(
        &s->arena,
        mem_printf(
            "%s %.10s%s", strcmp(state, "expired") == 0 ? state : "until",
            utc_format(until, (int64_t)item->credentials.certificate.until_s),
            strcmp(state, "due") == 0 ? " (renew)" : ""));
}

static void print_range_cells(struct app_session *s,
                              const struct listed_range *range)
{
    (void)printf(
        "%7s  %7s  %-9s  %s",
        range->has_usage
            ? arena_take_string(&s->arena, size_text(range->used_bytes))
            : "-",
        range->has_limit
            ? arena_take_string(&s->arena, size_text(range->limit_bytes))
            : "-",
        range->access,
        arena_take_string(&s->arena, quote_shell_text(range->key)));
    if (range->end.len == 0)
        (void)printf(" (one key)");
    else if (!range->is_prefix && range->end.len == 1 &&
             range->end.data[0] == 0)
        (void)printf(" and all later keys");
    else if (!range->is_prefix)
        (void)printf(" to %s", arena_take_string(&s->arena,
                                                 quote_shell_text(range->end)));
    (void)putchar('\n');
}

static void print_application_table(const struct listing *listing)
{
    struct app_session *s = listing->s;
    int width = (int)strlen("NAME");

    for (size_t i = 0; i < listing->count; i++)
        width = MAX(width, (int)MIN(strlen(listing->items[i].name), 40));
    (void)printf("%-*s  %-24s  %7s  %7s  %-9s  PREFIX\n", width, "NAME",
                 "CERTIFICATE", "USED", "LIMIT", "ACCESS");
    for (size_t i = 0; i < listing->count; i++) {
        const struct listed_application *item = &listing->items[i];

        (void)printf(
            "%-*s  %-24s  ", width,
            arena_take_string(&s->arena,
                              quote_shell_text(bytes_of_string(item->name))),
            certificate_cell(s, item));
        if (item->count == 0)
            (void)printf("%7s  %7s  none\n", "-", "-");
        for (size_t k = 0; k < item->count; k++) {
            (void)printf("%*s", k > 0 ? width + 28 : 0, "");
            print_range_cells(s, &item->ranges[k]);
        }
    }
}

/* ---- JSON ---- */

static void write_listed_range(struct json_writer *w,
                               const struct listed_range *range)
{
    json_begin_object(w, NULL);
    json_write_string(w, "access", range->access);
    if (range->is_prefix) {
        json_write_key(w, "prefix", "prefix64", range->key);
    } else {
        json_write_key(w, "key", "key64", range->key);
        json_write_key(w, "range_end", "range_end64", range->end);
    }
    if (range->has_usage)
        json_write_u64(w, "used_bytes", range->used_bytes);
    if (range->has_limit)
        json_write_u64(w, "limit_bytes", range->limit_bytes);
    json_end_object(w);
}

static void write_listed_application(struct json_writer *w,
                                     const struct listed_application *item)
{
    const struct certificate_record *record = &item->credentials.certificate;
    char until[UTC_TEXT_SIZE];

    json_begin_object(w, NULL);
    json_write_string(w, "name", item->name);
    json_write_string(w, "certificate", item->state);
    if (item->credentials.has_certificate) {
        json_write_string(w, "expires",
                          utc_format(until, (int64_t)record->until_s));
        json_write_bool(w, "gateway", record->is_gateway);
    }
    json_write_u64(w, "revocation", item->credentials.revocation);
    json_begin_array(w, "permissions");
    for (size_t i = 0; i < item->count; i++)
        write_listed_range(w, &item->ranges[i]);
    json_end_array(w);
    json_end_object(w);
}

static void print_application_json(const struct listing *listing)
{
    struct buf out = {0};
    struct json_writer w = {.out = &out};

    json_begin_object(&w, NULL);
    json_write_bool(&w, "auth_enabled", listing->s->has_auth);
    json_begin_array(&w, "applications");
    for (size_t i = 0; i < listing->count; i++)
        write_listed_application(&w, &listing->items[i]);
    json_end_array(&w);
    json_end_object(&w);
    (void)printf("%.*s\n", (int)out.len, (const char *)out.data);
    buf_close(&out);
}

static void explain_unknown(const struct listing *listing)
{
    for (size_t i = 0; i < listing->count; i++)
        if (strcmp(listing->items[i].state, "unknown") == 0) {
            (void)fputs("A restore or a recovery can lose the record of a "
                        "renewal, so an application that was revoked before it "
                        "may have a certificate that works. To keep the "
                        "application out, run \"chorad app revoke\" again. Run "
                        "\"chorad app renew\" only to give it access again.\n",
                        stderr);
            return;
        }
}

static int list_applications(struct app_session *s)
{
    const struct app_list_options *options = s->options;
    struct listing listing = {.s = s};
    struct admin_names users = {0};
    struct app_accounts accounts;
    int err = admin_list_users(s->admin, &users, &s->msg);

    if (err == 0)
        err = admin_read_trust(s->admin, &listing.trust, &s->msg);
    if (err == 0)
        err = app_read_accounts(s, &users, &accounts);
    if (err == 0)
        err = fill_listing(&listing, &accounts);
    if (err < 0)
        return err_wrap(&s->msg, err, "cannot list the applications");
    if (strcmp(options->write_out, "json") == 0)
        print_application_json(&listing);
    else if (listing.count > 0)
        print_application_table(&listing);
    else
        (void)puts(
            "There are no applications. Add one with \"chorad app add\".");
    if (fflush(stdout) != 0)
        return err_set(&s->msg, ERR_IO, "cannot write to standard output");
    explain_unknown(&listing);
    if (!s->has_auth)
        (void)fputs(
            "Authentication is disabled, so every client has full access.\n",
            stderr);
    return 0;
}

static int application_list_run(const struct invocation *call)
{
    const struct app_list_options *options = call->options;

    if (strcmp(options->write_out, "table") != 0 &&
        !print_knows_report(options->write_out))
        return EXIT_BAD_USAGE;
    return app_session_run(call, &options->connection, list_applications);
}

static const struct flag app_list_flags[] = {
    REPORT_FORMAT_FLAG(app_list_options, write_out),
    OWN_MEMBER_FLAG(app_list_options, connection),
    CONNECTION_FLAGS(app_list_options, connection),
    FLAGS_END,
};

static const char app_list_help[] =
    "An application is any user that does not have the root role.";

const struct command app_list_command = {
    .name = "app list",
    .args = "",
    .brief =
        "list the applications with their prefixes, space and certificates",
    .help = app_list_help,
    .flags = app_list_flags,
    .options_size = sizeof(struct app_list_options),
    .run = application_list_run,
};
