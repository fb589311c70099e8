/* The Cluster, Maintenance and Health services of a member. */
#include "test_service_member.h"

#include "health.pb-c.h"

#include <openssl/evp.h>
#include <sys/stat.h>

static void the_status_is_told(void **state)
{
    struct member *m = *state;
    Etcdserverpb__StatusRequest req = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const Etcdserverpb__StatusResponse *got =
        ask(m, "etcdserverpb.Maintenance/Status", &req.base,
            &etcdserverpb__status_response__descriptor);

    assert_int_equal(got->leader, got->header->member_id);
    assert_int_equal(got->dbsizequota, INT64_C(2) << 30);
    assert_int_equal(got->n_errors, 0);
}

/* An alarm of another kind than those there are is listed like the others. */
static void alarms_are_shown(void **state)
{
    struct member *m = *state;
    Etcdserverpb__AlarmRequest alarm = ETCDSERVERPB__ALARM_REQUEST__INIT;
    Etcdserverpb__StatusRequest req = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const Etcdserverpb__StatusResponse *got;

    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    alarm.memberid = 5;
    alarm.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    (void)ask(m, "etcdserverpb.Maintenance/Alarm", &alarm.base,
              &etcdserverpb__alarm_response__descriptor);
    got = ask(m, "etcdserverpb.Maintenance/Status", &req.base,
              &etcdserverpb__status_response__descriptor);
    assert_int_equal(got->n_errors, 1);
    assert_string_equal(got->errors[0], "memberID:5 alarm:CORRUPT");
    alarm.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
    (void)ask(m, "etcdserverpb.Maintenance/Alarm", &alarm.base,
              &etcdserverpb__alarm_response__descriptor);
}

static void hashes_are_those_of_the_keys(void **state)
{
    struct member *m = *state;
    Etcdserverpb__HashRequest all = ETCDSERVERPB__HASH_REQUEST__INIT;
    Etcdserverpb__HashKVRequest req = ETCDSERVERPB__HASH_KVREQUEST__INIT;
    const ProtobufCMessageDescriptor *type =
        &etcdserverpb__hash_kvresponse__descriptor;
    const Etcdserverpb__HashKVResponse *before;
    const Etcdserverpb__HashKVResponse *after;

    (void)put_key(m, "h", "1", 0);
    before = ask(m, "etcdserverpb.Maintenance/HashKV", &req.base, type);
    req.revision = before->hash_revision;
    (void)put_key(m, "h", "2", 0);
    after = ask(m, "etcdserverpb.Maintenance/HashKV", &req.base, type);
    assert_int_equal(after->hash, before->hash);
    req.revision = 0;
    after = ask(m, "etcdserverpb.Maintenance/HashKV", &req.base, type);
    assert_int_not_equal(after->hash, before->hash);
    (void)ask(m, "etcdserverpb.Maintenance/Hash", &all.base,
              &etcdserverpb__hash_response__descriptor);
    req.revision = 1000000;
    refused(m, "etcdserverpb.Maintenance/HashKV", &req.base, GRPC_OUT_OF_RANGE,
            "etcdserver: mvcc: required revision is a future revision");
}

/* The pieces are a whole image, and its sum behind it. */
static void a_backup_ends_with_its_sum(void **state)
{
    struct member *m = *state;
    Etcdserverpb__SnapshotRequest req = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    const Etcdserverpb__SnapshotResponse *piece;
    uint8_t sum[EVP_MAX_MD_SIZE];
    struct buf image = {0};
    struct client_call c;
    uint64_t left = 0;

    open_stream(m, &c, "etcdserverpb.Maintenance/Snapshot", &req.base);
    for (;;) {
        piece = receive(m, &c, &etcdserverpb__snapshot_response__descriptor);
        if (piece == NULL)
            break;
        if (image.len > 0 && left > 0)
            assert_int_equal(piece->remaining_bytes + piece->blob.len, left);
        left = piece->remaining_bytes;
        buf_append(&image, piece->blob.data, piece->blob.len);
    }
    stream_status(&c, 0, "");
    end(&c);
    assert_true(image.len > 32 && (image.len - 32) % 4096 == 0);
    assert_int_equal(
        EVP_Digest(image.data, image.len - 32, sum, NULL, EVP_sha256(), NULL),
        1);
    assert_memory_equal(image.data + image.len - 32, sum, 32);
    buf_close(&image);
}

static void a_backup_may_be_given_up(void **state)
{
    struct member *m = *state;
    Etcdserverpb__SnapshotRequest req = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    struct client_call c;

    open_stream(m, &c, "etcdserverpb.Maintenance/Snapshot", &req.base);
    grpc_call_cancel(c.call, NULL);
    stream_status(&c, GRPC_CANCELLED, NULL);
    end(&c);
}

/* ---- the health service ---- */

static const Grpc__Health__V1__HealthCheckResponse *next_health(
    struct member *m, struct client_call *c)
{
    return receive(m, c, &grpc__health__v1__health_check_response__descriptor);
}

/* Those who watch hear of a defragmentation, during which the member says that it
 * doesn't serve. */
static void health_is_watched_over_a_defragmentation(void **state)
{
    struct member *m = *state;
    Grpc__Health__V1__HealthCheckRequest watch =
        GRPC__HEALTH__V1__HEALTH_CHECK_REQUEST__INIT;
    Etcdserverpb__DefragmentRequest req =
        ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    const Grpc__Health__V1__HealthCheckResponse *got;
    struct client_call c;

    open_stream(m, &c, "grpc.health.v1.Health/Watch", &watch.base);
    assert_int_equal(next_health(m, &c)->status, 1);
    (void)ask(m, "etcdserverpb.Maintenance/Defragment", &req.base,
              &etcdserverpb__defragment_response__descriptor);
    got = ask(m, "grpc.health.v1.Health/Check", &watch.base,
              &grpc__health__v1__health_check_response__descriptor);
    assert_int_equal(got->status, 1);
    services_set_serving(m->services, false);
    do
        got = next_health(m, &c);
    while (got->status != 2);
    services_set_serving(m->services, true);
    assert_int_equal(next_health(m, &c)->status, 1);
    grpc_call_cancel(c.call, NULL);
    stream_status(&c, GRPC_CANCELLED, NULL);
    end(&c);
    watch.service = (char *)(uintptr_t) "other";
    refused(m, "grpc.health.v1.Health/Check", &watch.base, GRPC_NOT_FOUND,
            "unknown service");
}

/* ---- what takes long ---- */

static struct {
    struct node_work works[2];
    unsigned n;
    uv_sem_t runs;
    uv_sem_t go;
} slow;

static void run_slow(struct node_work *work)
{
    (void)work;
    uv_sem_post(&slow.runs);
    uv_sem_wait(&slow.go);
}

static void slow_done(struct node_work *work)
{
    (void)work;
}

static void start_slow(struct loop_task *task)
{
    struct member *m = container_of(task, struct member, task);

    slow.works[slow.n] = (struct node_work){
        .run = run_slow, .done = slow_done, .queue = NODE_QUEUE_STORE};
    node_work(m->node, &slow.works[slow.n++]);
    uv_sem_post(&m->sem);
}

/* Each defragmentation makes a new file. */
static ino_t store_file(const struct member *m)
{
    char path[128];
    struct stat st;

    (void)snprintf(path, sizeof(path), "%s/member/kv/data.mdb", m->dir);
    assert_int_equal(stat(path, &st), 0);
    return st.st_ino;
}

static void defragment_within(struct member *m, int64_t ms)
{
    grpc_slice path =
        grpc_slice_from_static_string("/etcdserverpb.Maintenance/Defragment");
    struct client_call c;

    begin(&m->client, &c, "");
    grpc_call_unref(c.call);
    c.call = grpc_channel_create_call(
        m->client.channel, NULL, GRPC_PROPAGATE_DEFAULTS, c.cq, path, NULL,
        gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                     gpr_time_from_millis(ms, GPR_TIMESPAN)),
        NULL);
    unary_start(&c, "", 0, NULL, 0);
    unary_finish(&c);
    assert_int_equal(c.code, GRPC_DEADLINE_EXCEEDED);
    end(&c);
}

static void what_nobody_waits_for_is_not_begun(void **state)
{
    struct member *m = *state;
    ino_t before = store_file(m);

    assert_int_equal(uv_sem_init(&slow.runs, 0), 0);
    assert_int_equal(uv_sem_init(&slow.go, 0), 0);
    on_member_loop(m, start_slow);
    uv_sem_wait(&slow.runs);
    defragment_within(m, 200);
    /* The server's clock for it began when the call had come. */
    uv_sleep(300);
    uv_sem_post(&slow.go);
    /* Its turn is behind the defragmentation's. */
    on_member_loop(m, start_slow);
    uv_sem_wait(&slow.runs);
    uv_sem_post(&slow.go);
    assert_int_equal(store_file(m), before);
}

/* ---- the membership ---- */

static void members_come_and_go(void **state)
{
    static char url[] = "http://127.0.0.1:2";
    static char *urls[] = {url};
    struct member *m = *state;
    Etcdserverpb__MemberAddRequest add = ETCDSERVERPB__MEMBER_ADD_REQUEST__INIT;
    Etcdserverpb__MemberListRequest list =
        ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    Etcdserverpb__MemberPromoteRequest promote =
        ETCDSERVERPB__MEMBER_PROMOTE_REQUEST__INIT;
    Etcdserverpb__MemberUpdateRequest update =
        ETCDSERVERPB__MEMBER_UPDATE_REQUEST__INIT;
    Etcdserverpb__MemberRemoveRequest gone =
        ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    const Etcdserverpb__MemberAddResponse *added;
    const Etcdserverpb__MemberListResponse *listed;

    refused(m, "etcdserverpb.Cluster/MemberAdd", &add.base,
            GRPC_INVALID_ARGUMENT, err_text(ERR_BAD_URLS));
    add.peerurls = update.peerurls = urls;
    add.n_peerurls = update.n_peerurls = 1;
    add.islearner = true;
    added = ask(m, "etcdserverpb.Cluster/MemberAdd", &add.base,
                &etcdserverpb__member_add_response__descriptor);
    assert_int_equal(added->n_members, 2);
    promote.id = update.id = gone.id = added->member->id;
    refused(m, "etcdserverpb.Cluster/MemberPromote", &promote.base,
            GRPC_FAILED_PRECONDITION,
            "etcdserver: can only promote a learner member which is in sync "
            "with leader");
    url[sizeof(url) - 2] = '3';
    (void)ask(m, "etcdserverpb.Cluster/MemberUpdate", &update.base,
              &etcdserverpb__member_update_response__descriptor);
    list.linearizable = true;
    listed = ask(m, "etcdserverpb.Cluster/MemberList", &list.base,
                 &etcdserverpb__member_list_response__descriptor);
    assert_int_equal(listed->n_members, 2);
    (void)ask(m, "etcdserverpb.Cluster/MemberRemove", &gone.base,
              &etcdserverpb__member_remove_response__descriptor);
    refused(m, "etcdserverpb.Cluster/MemberRemove", &gone.base, GRPC_NOT_FOUND,
            "etcdserver: member not found");
}

static void who_is_alone_hands_over_to_nobody(void **state)
{
    struct member *m = *state;
    Etcdserverpb__MoveLeaderRequest move =
        ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    Etcdserverpb__DowngradeRequest downgrade =
        ETCDSERVERPB__DOWNGRADE_REQUEST__INIT;

    move.targetid = 1;
    refused(m, "etcdserverpb.Maintenance/MoveLeader", &move.base,
            GRPC_FAILED_PRECONDITION, "etcdserver: bad leader transferee");
    downgrade.action = 9;
    refused(m, "etcdserverpb.Maintenance/Downgrade", &downgrade.base,
            err_grpc_status(ERR_UNKNOWN_METHOD), err_text(ERR_UNKNOWN_METHOD));
    downgrade.action =
        ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE;
    downgrade.version = (char *)(uintptr_t) "x";
    refused(m, "etcdserverpb.Maintenance/Downgrade", &downgrade.base,
            err_grpc_status(ERR_DOWNGRADE_FORMAT),
            err_text(ERR_DOWNGRADE_FORMAT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_status_is_told),
        cmocka_unit_test(alarms_are_shown),
        cmocka_unit_test(hashes_are_those_of_the_keys),
        cmocka_unit_test(a_backup_ends_with_its_sum),
        cmocka_unit_test(a_backup_may_be_given_up),
        cmocka_unit_test(health_is_watched_over_a_defragmentation),
        cmocka_unit_test(what_nobody_waits_for_is_not_begun),
        cmocka_unit_test(members_come_and_go),
        cmocka_unit_test(who_is_alone_hands_over_to_nobody),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}
