/* Serves /version and /debug/vars. */
#include "internal.h"

#include "chorad/base/descriptor_shares.h"
#include "chorad/base/json_string.h"
#include "process.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>

/* Runs on the main loop, which owns the cluster version. */
static void put_version(struct route_job *job)
{
    node_put_version(job->routes->config.node, &job->reply.body);
    route_job_done(job);
}

void info_version(struct http_exchange *x)
{
    struct route_job *job = mem_zalloc(sizeof(*job));

    job->run = put_version;
    job->reply.status = 200;
    job->reply.content_type = "application/json";
    route_job_start(job, x);
}

static void put_command_line(struct buf *out)
{
    struct buf args = {0};
    const char *separator = "";

    process_read("/proc/self/cmdline", &args);
    buf_printf(out, "\"cmdline\": [");
    /* The last byte is the NUL that process_read appends. */
    for (size_t at = 0; at + 1 < args.len;) {
        const char *arg = (const char *)args.data + at;

        buf_printf(out, "%s", separator);
        json_append_string(out, bytes_of_string(arg), JSON_LOG);
        separator = ",";
        at += strlen(arg) + 1;
    }
    buf_printf(out, "],\n");
    buf_close(&args);
}

/* Writes the fields of Go's memstats that have an equivalent in C's
 * allocator. */
static void put_memory(struct buf *out)
{
    struct mallinfo2 info = mallinfo2();

    buf_printf(out,
               "\"memstats\": {\"Alloc\":%zu,\"Sys\":%zu,\"HeapAlloc\":%zu,"
               "\"HeapSys\":%zu,\"HeapIdle\":%zu,\"HeapInuse\":%zu},\n",
               info.uordblks + info.hblkhd, info.arena + info.hblkhd,
               info.uordblks + info.hblkhd, info.arena + info.hblkhd,
               info.fordblks, info.uordblks + info.hblkhd);
}

static void put_raft(struct buf *out, const struct node_status *status)
{
    buf_printf(out,
               "\"raft.status\": {\"id\":\"%" PRIx64 "\",\"term\":%" PRIu64
               ",\"commit\":%" PRIu64 ",\"lead\":\"%" PRIx64
               "\",\"raftState\":\"%s\",\"applied\":%" PRIu64 "}\n",
               status->member_id, status->raft_term, status->raft_index,
               status->leader,
               status->is_leader ? "StateLeader" : "StateFollower",
               status->applied_index);
}

/* Follows the format of Go's expvar, with those of etcd's variables that apply
 * to chorad. */
void info_vars(struct http_exchange *x)
{
    struct node_status status = node_status(surface_of(x)->routes->config.node);
    struct reply reply = {.status = 200,
                          .content_type = "application/json; charset=utf-8"};
    struct buf *out = &reply.body;

    buf_printf(out, "{\n");
    put_command_line(out);
    buf_printf(out, "\"file_descriptor_limit\": %" PRIu64 ",\n",
               descriptor_limit());
    put_memory(out);
    put_raft(out, &status);
    buf_printf(out, "}\n");
    reply_send(x, &reply);
}
