/* Implements "chorad cluster check-upgrade", which Argo CD runs before it changes the Helm
 * chart's StatefulSet. Under Helm, the chart reads the pods' state itself.
 *
 * With parallel pod management, Kubernetes replaces pods from the highest number down. It
 * waits for each replaced pod, but ignores the lower ones. So an upgrade is safe unless it
 * stops a ready member above one that is not ready. The check needs no credentials,
 * because Argo CD runs it before the release's Secrets exist. */
#include "cmd/chart.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/url.h"
#include "chorad/managed.h"

#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PODS_MAX 7
#define READYZ_TIMEOUT_MS 5000
#define READYZ_PAUSE_S 2

struct check_upgrade_options {
    const char *timeout;
};

struct pod_probe {
    pthread_t thread;
    struct url url;
    bool responds;
    bool ready;
    struct errmsg failure; /* set if `responds` is false */
};

struct upgrade {
    size_t old_size; /* 0: the first installation */
    size_t size;
    bool restarts;
    struct pod_probe pods[PODS_MAX];
};

static bool passes_probe(struct pod_probe *pod, const char *path)
{
    static const char passed[] = "HTTP/1.1 200";
    char *request = mem_printf(
        "GET %s HTTP/1.1\r\nHost: chorad\r\nConnection: close\r\n\r\n", path);
    struct pollfd conn = {.events = POLLIN};
    char status[sizeof(passed)] = "";

    (void)err_set(&pod->failure, 0, "%s does not pass", path);
    if (managed_dial(pod->url.host, pod->url.port, &conn.fd, &pod->failure) ==
        0) {
        if (send(conn.fd, request, strlen(request), MSG_NOSIGNAL) > 0 &&
            poll(&conn, 1, READYZ_TIMEOUT_MS) > 0)
            (void)recv(conn.fd, status, strlen(passed), 0);
        (void)close(conn.fd);
    }
    free(request);
    return strcmp(status, passed) == 0;
}

/* Only /livez shows that the member itself responds: without a quorum /readyz can time out,
 * and a proxy can accept the connection and report an error. */
static void *probe_pod(void *arg)
{
    struct pod_probe *pod = arg;

    pod->responds = passes_probe(pod, "/livez");
    pod->ready = pod->responds && passes_probe(pod, "/readyz");
    return NULL;
}

/* The probes run concurrently, because the lookup of a missing pod's name can take many
 * seconds. */
static int check_pods(struct upgrade *u, struct errmsg *msg)
{
    struct pod_probe *pods = u->pods;
    bool responds = false;
    size_t end = 0; /* one more than the highest ready pod's number */
    size_t down = 0;

    for (size_t n = 0; n < u->old_size; n++)
        CHECK(pthread_create(&pods[n].thread, NULL, probe_pod, &pods[n]) == 0);
    for (size_t n = 0; n < u->old_size; n++) {
        CHECK(pthread_join(pods[n].thread, NULL) == 0);
        responds |= pods[n].responds;
        end = pods[n].ready ? n + 1 : end;
    }
    while (down < end && pods[down].ready)
        down++;
    if (!responds)
        return err_set(
            msg, ERR_BUSY,
            "cannot check the upgrade, because no pod responds (%s: %s). "
            "Let this Job reach DNS and the metrics port. If all pods "
            "are down, sync once with upgradeCheck=false",
            pods[0].url.host, pods[0].failure.text);
    if (down < end && down < u->size)
        return err_set(
            msg, ERR_BUSY,
            "%s is not ready, and the upgrade would also stop %s. Repair "
            "that member first. If it needs this upgrade, set the "
            "StatefulSet's updateStrategy to OnDelete first; see "
            "\"Upgrade\" in docs/kubernetes.md",
            pods[down].url.host, pods[end - 1].url.host);
    (void)puts(end > 0 ? "no pod that stays is down below a ready one"
                       : "no pod reports that it is ready, so the upgrade is "
                         "not held back");
    return 0;
}

static int await_safe_upgrade(struct upgrade *u, uint64_t deadline_ns,
                              struct errmsg *msg)
{
    bool shrinks = u->size < u->old_size;
    int err;

    if (u->old_size == 0 || (!u->restarts && !shrinks)) {
        (void)puts(u->old_size == 0
                       ? "not checked: the release is not installed yet"
                       : "not checked: the pod template has the recorded hash, "
                         "and the size does not fall");
        return 0;
    }
    /* Kubernetes stops the surplus pods, and one more if the pod template has
     * changed, before any member is removed from the cluster. */
    if (shrinks && u->size - u->restarts <= u->old_size / 2)
        return err_set(
            msg, ERR_BUSY,
            "the upgrade would leave %zu of %zu members running, which is no "
            "quorum. Shrink only from 7 to 5 or from 5 to 3, and change "
            "nothing "
            "else in that step; see docs/reference/chart.md",
            u->size - u->restarts, u->old_size);
    for (bool first = true;
         (err = check_pods(u, msg)) < 0 && clock_mono_ns() < deadline_ns;
         first = false) {
        if (first)
            (void)fprintf(stderr, "Waiting: %s\n", msg->text);
        (void)sleep(READYZ_PAUSE_S);
    }
    return err;
}

static int cluster_check_upgrade_run(const struct invocation *call)
{
    const struct check_upgrade_options *options = call->options;
    char *const *args = call->args;
    const char *mark = call->n_args == 5 ? strstr(args[1], "{}") : NULL;
    struct upgrade u = {0};
    struct errmsg msg = {""};
    int64_t timeout_ns;
    uint64_t size;
    int err;

    /* Counts the installed members. If the ConfigMap does not exist yet,
     * Kubernetes passes "$(MEMBERS)" unexpanded, which counts as none. */
    for (size_t i = 0; mark != NULL && args[4][i] != '\0'; i++)
        u.old_size += args[4][i] == '=';
    if (mark == NULL || !flags_parse_number(args[0], &size) || size == 0 ||
        size > PODS_MAX || u.old_size > PODS_MAX)
        return tool_misuse(
            "expected a size from 1 to 7, a metrics URL with {} "
            "in place of the member's number, two hashes, and up to 7 "
            "installed members as NAME=URL,...");
    u.size = size;
    u.restarts = strcmp(args[2], args[3]) != 0;
    err = flags_read_duration("--timeout", options->timeout, 1, &timeout_ns,
                              &msg);
    for (size_t n = 0; n < PODS_MAX && err == 0; n++) {
        char *url = mem_printf("%.*s%zu%s", (int)(mark - args[1]), args[1], n,
                               mark + 2);

        err = url_parse(&u.pods[n].url, url, &msg);
        free(url);
    }
    if (err == 0)
        err = await_safe_upgrade(&u, clock_mono_ns() + (uint64_t)timeout_ns,
                                 &msg);
    for (size_t n = 0; n < PODS_MAX; n++)
        url_close(&u.pods[n].url);
    if (err < 0)
        return err == ERR_BUSY ? tool_fail(&msg) : tool_misuse(msg.text);
    return EXIT_OK;
}

static const struct flag chart_check_upgrade_flags[] = {
    RESULT_TIMEOUT_FLAG(check_upgrade_options, timeout),
    FLAGS_END,
};

static const char chart_check_upgrade_help[] =
    "The metrics URL has {} for a member's number: http://store-{}:2381.\n"
    "Different hashes of the pod template mean that all members restart.\n"
    "The members are the installed ones, as NAME=URL,... It fails if a shrink\n"
    "would lose the quorum, or if after --timeout no pod responds or one\n"
    "below a ready one is not ready.";

const struct command chart_check_upgrade_command = {
    .name = "cluster check-upgrade",
    .args = "<size> <URL> <old hash> <new hash> <members>",
    .min_args = 1,
    .max_args = INT_MAX,
    .brief = "wait until an upgrade of the Helm chart stops no second member",
    .help = chart_check_upgrade_help,
    .flags = chart_check_upgrade_flags,
    .options_size = sizeof(struct check_upgrade_options),
    .run = cluster_check_upgrade_run,
};
