/* `member/defrag`, `member/lead`: what another member does for whoever uses this
 * one's console. Its answer is waited for on the loop, not by a thread. */
#include "internal.h"

#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A file of many gigabytes takes minutes. */
#define TIMEOUT_MS ((uint64_t)600 * 1000)
#define ERRANDS_MAX 16
#define PATH_BYTES 64

struct member_errand {
    struct node_errand node;
    struct job *job;
    struct list link; /* console->errands */
    char path[PATH_BYTES];
};

static void errand_done(struct node_errand *node)
{
    struct member_errand *errand =
        container_of(node, struct member_errand, node);
    struct job *job = errand->job;

    list_remove(&errand->link);
    job->console->n_errands--;
    job->err = node->err;
    job->msg = node->text;
    job_resume(job);
}

static void send_errand(struct job *job)
{
    struct member_errand *errand = job->state;
    struct console *console = job->console;

    if (console->n_errands >= ERRANDS_MAX) {
        job->err = ERR_TOO_MANY_REQUESTS;
        job_resume(job);
        return;
    }
    console->n_errands++;
    list_add(&console->errands, &errand->link);
    node_send_errand(console->config.node, &errand->node);
}

static uint64_t ask_id(struct job *job)
{
    struct bytes text = ask_text(job, "id", "");
    char digits[24];
    char *end;
    uint64_t id;

    (void)snprintf(digits, sizeof(digits), "%.*s", (int)text.len,
                   (const char *)text.data);
    id = strtoull(digits, &end, 10);
    if (id == 0 || *end != '\0')
        ask_refuse(job, "id", "member's id");
    return id;
}

static const char *errand_text(struct job *job, struct bytes b)
{
    char *text = arena_zalloc(&job->arena, b.len + 1);

    if (b.len > 0)
        memcpy(text, b.data, b.len);
    return text;
}

/* That member looks at the rights again, and has the last word. */
static int begin_errand(struct job *job, uint64_t to, const char *path)
{
    struct auth *auth = job->console->auth;
    struct member_errand *errand = arena_zalloc(&job->arena, sizeof(*errand));
    struct bytes token = job->caller.token;

    if (auth_enabled(auth) && auth_may_manage(auth, &job->caller.who) < 0)
        return ERR_PERMISSION_DENIED;
    errand->job = job;
    (void)snprintf(errand->path, sizeof(errand->path), "%s", path);
    errand->node.to = to;
    errand->node.path = errand->path;
    errand->node.timeout_ms = TIMEOUT_MS;
    errand->node.done = errand_done;
    if (token.len > 0) {
        errand->node.authorization = errand_text(job, token);
        errand->node.user = errand_text(job, auth_name(&job->caller.who));
    }
    job->state = errand;
    job->on_loop = send_errand;
    return 0;
}

/* Both have a second turn, with the answer. */
int member_defrag_run(struct job *job)
{
    uint64_t id = job->state == NULL ? ask_id(job) : 0;

    if (job->state != NULL || job->err < 0)
        return job->err;
    return begin_errand(job, id, "/chorad/defragment");
}

/* Only the leader gives its lead away. */
int member_lead_run(struct job *job)
{
    struct node_status status = node_status(job->console->config.node);
    uint64_t id = job->state == NULL ? ask_id(job) : 0;
    char path[PATH_BYTES];

    if (job->state != NULL || job->err < 0)
        return job->err;
    if (status.leader == 0)
        return ERR_NO_LEADER;
    (void)snprintf(path, sizeof(path), "/chorad/lead/%" PRIu64, id);
    return begin_errand(job, status.leader, path);
}

/* ---- the end -------------------------------------------------------------- */

struct recall {
    struct node_task task;
    struct console *console;
};

/* It is waited for, as jobs are: the console goes when the shards have ended, which
 * the loop may hear of first. */
static void count_recall(struct console *console, bool begins)
{
    pthread_mutex_lock(&console->lock);
    if (begins)
        console->n_jobs++;
    else
        console->n_jobs--;
    pthread_cond_broadcast(&console->changed);
    pthread_mutex_unlock(&console->lock);
}

static void recall_errands(struct node_task *task)
{
    struct recall *recall = container_of(task, struct recall, task);
    struct console *console = recall->console;

    while (!list_is_empty(&console->errands))
        node_cancel_errand(console->config.node,
                           &container_of(list_first(&console->errands),
                                         struct member_errand, link)
                                ->node);
    free(recall);
    count_recall(console, false);
}

void errands_stop(struct console *console)
{
    struct recall *recall = mem_zalloc(sizeof(*recall));

    *recall = (struct recall){.task.run = recall_errands, .console = console};
    count_recall(console, true);
    node_run(console->config.node, &recall->task);
}
