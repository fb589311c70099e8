/* Implements `member/defrag` and `member/lead`, which send an admin request to
 * a member. The main loop awaits the response, so no console thread blocks. */
#include "internal.h"

#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Defragmenting a database of many gigabytes takes minutes. */
#define TIMEOUT_MS ((uint64_t)600 * 1000)
#define ADMIN_REQUESTS_MAX 16
#define PATH_BYTES 64

struct member_admin_request {
    struct node_admin_request node;
    struct job *job;
    struct list link; /* in console->admin_requests */
    char path[PATH_BYTES];
};

static void admin_request_done(struct node_admin_request *node)
{
    struct member_admin_request *admin =
        container_of(node, struct member_admin_request, node);
    struct job *job = admin->job;

    list_remove(&admin->link);
    job->console->n_admin_requests--;
    job->err = node->err;
    job->msg = node->text;
    job_resume(job);
}

static void send_admin_request(struct job *job)
{
    struct member_admin_request *admin = job->state;
    struct console *console = job->console;

    if (console->n_admin_requests >= ADMIN_REQUESTS_MAX) {
        job->err = ERR_TOO_MANY_REQUESTS;
        job_resume(job);
        return;
    }
    console->n_admin_requests++;
    list_add(&console->admin_requests, &admin->link);
    node_send_admin_request(console->config.node, &admin->node);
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
        ask_refuse(job, "id", "a decimal member ID");
    return id;
}

static const char *admin_request_text(struct job *job, struct bytes b)
{
    char *text = arena_zalloc(&job->arena, b.len + 1);

    if (b.len > 0)
        memcpy(text, b.data, b.len);
    return text;
}

/* The target member checks the permission again, and its decision is final. */
static int begin_admin_request(struct job *job, uint64_t to, const char *path)
{
    struct auth *auth = job->console->auth;
    struct member_admin_request *admin =
        arena_zalloc(&job->arena, sizeof(*admin));
    struct bytes token = job->caller.token;

    if (auth_enabled(auth) && auth_may_manage(auth, &job->caller.who) < 0)
        return ERR_PERMISSION_DENIED;
    admin->job = job;
    (void)snprintf(admin->path, sizeof(admin->path), "%s", path);
    admin->node.to = to;
    admin->node.path = admin->path;
    admin->node.timeout_ms = TIMEOUT_MS;
    admin->node.done = admin_request_done;
    if (token.len > 0) {
        admin->node.authorization = admin_request_text(job, token);
        admin->node.user = admin_request_text(job, auth_name(&job->caller.who));
    }
    job->state = admin;
    job->on_loop = send_admin_request;
    return 0;
}

/* member_defrag_run and member_lead_run are called a second time when the admin
 * request has completed or failed. */
int member_defrag_run(struct job *job)
{
    uint64_t id = job->state == NULL ? ask_id(job) : 0;

    if (job->state != NULL || job->err < 0)
        return job->err;
    return begin_admin_request(job, id, "/chorad/defragment");
}

/* The request goes to the leader, because only the leader can transfer
 * leadership. */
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
    return begin_admin_request(job, status.leader, path);
}

/* ---- shutdown ---- */

struct recall {
    struct loop_task task;
    struct console *console;
};

/* Counts the cancellation task as a job, so that jobs_stop waits for it.
 * Otherwise the main loop could see the shards exit, and free the console,
 * before it runs the task. */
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

static void recall_admin_requests(struct loop_task *task)
{
    struct recall *recall = container_of(task, struct recall, task);
    struct console *console = recall->console;

    while (!list_is_empty(&console->admin_requests))
        node_cancel_admin_request(
            console->config.node,
            &container_of(list_first(&console->admin_requests),
                          struct member_admin_request, link)
                 ->node);
    free(recall);
    count_recall(console, false);
}

void admin_requests_stop(struct console *console)
{
    struct recall *recall = mem_zalloc(sizeof(*recall));

    *recall =
        (struct recall){.task.run = recall_admin_requests, .console = console};
    count_recall(console, true);
    node_run(console->config.node, &recall->task);
}
