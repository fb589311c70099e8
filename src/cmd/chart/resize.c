/* Implements "chorad cluster resize", which makes the members numbered 0 to N-1 voters
 * and removes those with higher numbers. A member's number is part of its peer URL.
 * Members at other URLs are never changed.
 *
 * Each attempt reads the membership with a linearizable request and makes at most one
 * change, so an interrupted run can be repeated. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/base/url_compare.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define NUMBERS_MAX 16
/* How long to wait for a rejoin to add the member that it has removed. */
#define REJOIN_GAP_NS (10 * NS_PER_S)
#define NUMBER_MARK "{}"

struct resize_options {
    bool remove_only;
    bool best_effort;
    struct retry_options retry;
};

struct resize {
    size_t size;
    bool remove_only;
    char *urls[NUMBERS_MAX];
    /* When each number last had a member in the list; 0: never. */
    uint64_t listed_ns[NUMBERS_MAX];
    bool has_read_members;

    /* The current attempt's membership; NULL for a number without a member. */
    const Etcdserverpb__MemberListResponse *list;
    const Etcdserverpb__Member *numbered[NUMBERS_MAX];
};

/* Returns the member's number, or NUMBERS_MAX if none of its URLs is a numbered
 * one. */
static size_t number_of_member(const struct resize *r,
                               const Etcdserverpb__Member *member)
{
    for (size_t n = 0; n < NUMBERS_MAX; n++)
        for (size_t i = 0; i < member->n_peerurls; i++)
            if (url_same(member->peerurls[i], r->urls[n]))
                return n;
    return NUMBERS_MAX;
}

static int read_numbered_members(struct retry *retry, struct resize *r)
{
    bool matches = false;
    int err = admin_members(retry->admin, &r->list, &retry->msg);

    if (err < 0)
        return err;
    r->has_read_members = true;
    retry->keeps_endpoint = true;
    memset(r->numbered, 0, sizeof(r->numbered));
    for (size_t i = 0; i < r->list->n_members; i++) {
        size_t n = number_of_member(r, r->list->members[i]);

        if (n < NUMBERS_MAX)
            r->numbered[n] = r->list->members[i];
        matches |= n < NUMBERS_MAX;
    }
    return matches ? 0
                   : err_set(&retry->msg, ERR_CANCELED,
                             "no member has a peer URL such as %s; use the "
                             "URLs that \"etcdctl member list\" shows",
                             r->urls[0]);
}

/* Puts the result of a change into retry->msg. A success returns ERR_AGAIN, so
 * that the next attempt reads the membership again. */
static int report_change(struct retry *retry, int err, const char *change,
                         const char *done, const char *url)
{
    return err < 0 ? err_wrap(&retry->msg, err, "cannot %s %s yet", change, url)
                   : err_set(&retry->msg, ERR_AGAIN, "%s %s", done, url);
}

static int make_voter(struct retry *retry, struct resize *r, size_t n)
{
    int err;

    if (r->numbered[n] != NULL) {
        err = admin_promote(retry->admin, r->numbered[n]->id, &retry->msg);
        return report_change(retry, err, "promote", "promoted", r->urls[n]);
    }
    /* A member that was listed earlier in this run is not added again. It may
     * be rejoining, or another run may have removed it to shrink the
     * cluster. */
    if (r->listed_ns[n] != 0 &&
        clock_mono_ns() - r->listed_ns[n] < REJOIN_GAP_NS)
        return err_set(&retry->msg, ERR_AGAIN, "waiting for %s to rejoin",
                       r->urls[n]);
    if (r->listed_ns[n] != 0)
        return err_set(&retry->msg, ERR_CANCELED,
                       "%s was removed during this run; if the size is still "
                       "right, run the command again",
                       r->urls[n]);
    err = admin_add_learner(retry->admin, r->urls[n], &retry->msg);
    return report_change(retry, err, "add the learner", "added the learner",
                         r->urls[n]);
}

/* Removes one of the members numbered r->size or higher. */
static int remove_surplus(struct retry *retry, const struct resize *r)
{
    struct admin_removal removal = {.list = r->list,
                                    .leaving = r->numbered + r->size,
                                    .leaving_count = NUMBERS_MAX - r->size,
                                    .probe_timeout_ns =
                                        retry->connection.timeout_ns};
    int err = admin_remove(retry->admin, &removal, &retry->msg);
    const char *url =
        removal.target != NULL ? removal.target->peerurls[0] : "a member";

    if (err == 0 && removal.target != NULL && r->list->header != NULL &&
        r->list->header->member_id == removal.target->id)
        retry->keeps_endpoint = false;
    if (removal.moved_leadership)
        (void)fprintf(stderr, "moved the leadership from %s\n", url);
    return report_change(retry, err, "remove", "removed", url);
}

static int attempt_resize(struct retry *retry, void *arg)
{
    struct resize *r = arg;
    int err = read_numbered_members(retry, r);

    if (err < 0)
        return err;
    for (size_t n = 0; n < NUMBERS_MAX; n++)
        if (r->numbered[n] != NULL)
            r->listed_ns[n] = clock_mono_ns();
    /* Removals come first, because a surplus learner counts towards
     * --max-learners, which is 1 by default. */
    for (size_t n = r->size; n < NUMBERS_MAX; n++)
        if (r->numbered[n] != NULL)
            return remove_surplus(retry, r);
    /* Learners are promoted before members are added, for the same reason. */
    for (size_t n = 0; n < r->size && !r->remove_only; n++)
        if (r->numbered[n] != NULL && r->numbered[n]->islearner)
            return make_voter(retry, r, n);
    for (size_t n = 0; n < r->size && !r->remove_only; n++)
        if (r->numbered[n] == NULL)
            return make_voter(retry, r, n);
    (void)printf("the cluster has %zu member(s)\n", r->list->n_members);
    return 0;
}

/* Implements --best-effort when the membership cannot be read. It still fails
 * if a surplus member is running, because success would let Helm stop a pod
 * that may count for the quorum. */
static int tolerate_unread_members(struct retry *retry, const struct resize *r,
                                   const char *endpoints)
{
    const char *running = find_running_member(r->urls + r->size,
                                              NUMBERS_MAX - r->size, endpoints);

    if (running != NULL)
        return err_wrap(&retry->msg, ERR_BUSY,
                        "%s is running, and cannot be removed. Shrink the "
                        "cluster first, while it has a quorum (in Helm, "
                        "upgrade with replicas=%zu)",
                        running, r->size);
    (void)fprintf(stderr,
                  "Warning: the membership is unchanged, and its size and "
                  "quorum are unknown: %s\n",
                  retry->msg.text);
    return 0;
}

static int resize_run(const struct invocation *call)
{
    const struct resize_options *options = call->options;
    const struct connection_options *connection = &options->retry.connection;
    const char *pattern = call->args[call->n_args - 1];
    const char *mark = strstr(pattern, NUMBER_MARK);
    struct resize r = {.remove_only = options->remove_only};
    struct retry retry = {0};
    uint64_t size;
    int err;

    if (call->n_args != 2 || !flags_parse_number(call->args[0], &size) ||
        size == 0 || size > NUMBERS_MAX || mark == NULL)
        return tool_misuse("expected a size from 1 to 16, and a peer URL with "
                           "{} in place of the member's number");
    r.size = (size_t)size;
    for (size_t n = 0; n < NUMBERS_MAX; n++)
        r.urls[n] = mem_printf("%.*s%zu%s", (int)(mark - pattern), pattern, n,
                               mark + strlen(NUMBER_MARK));
    err = retry_run(&retry, &options->retry, attempt_resize, &r);
    if (err < 0 && err != ERR_INVALID && options->best_effort &&
        !r.has_read_members)
        err = tolerate_unread_members(&retry, &r,
                                      connection->member_access.endpoint != NULL
                                          ? connection->member_access.endpoint
                                          : tool_target(connection).text);
    for (size_t n = 0; n < NUMBERS_MAX; n++)
        free(r.urls[n]);
    if (err == ERR_INVALID)
        return tool_misuse(retry.msg.text);
    return err < 0 ? tool_fail(&retry.msg) : EXIT_OK;
}

static const struct flag chart_resize_flags[] = {
    {"remove-only", FLAG_IN(resize_options, remove_only), NULL, NULL,
     "Remove the surplus members, but add and promote none."},
    {"best-effort", FLAG_IN(resize_options, best_effort), NULL, NULL,
     "Warn and exit with status 0 if the membership cannot be read, unless a\n"
     "surplus member is running."},
    RETRY_FLAGS(resize_options, retry),
    FLAGS_END,
};

static const char chart_resize_help[] =
    "The URL has {} in place of a member's number: http://store-{}:2380.\n"
    "Members 0 to size - 1 become voters, one at a time, and must be started\n"
    "with \"chorad cluster start\". Higher numbers are removed, if the other\n"
    "voters have a quorum. If the command is interrupted, run it again.";

const struct command chart_resize_command = {
    .name = "cluster resize",
    .args = "<size> <peer URL>",
    .min_args = 1,
    .max_args = INT_MAX,
    .brief =
        "add or remove numbered members, such as the pods of the Helm chart",
    .help = chart_resize_help,
    .flags = chart_resize_flags,
    .options_size = sizeof(struct resize_options),
    .run = resize_run,
};
