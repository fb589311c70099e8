/* The Lease service of a member. */
#include "test_service_member.h"

static const Etcdserverpb__LeaseTimeToLiveResponse *look(struct member *m,
                                                         int64_t id)
{
    Etcdserverpb__LeaseTimeToLiveRequest req =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;

    req.id = id;
    req.keys = true;
    return ask(m, "etcdserverpb.Lease/LeaseTimeToLive", &req.base,
               &etcdserverpb__lease_time_to_live_response__descriptor);
}

static void keys_go_with_their_lease(void **state)
{
    struct member *m = *state;
    int64_t id = grant_lease(m, 100);
    const Etcdserverpb__LeaseTimeToLiveResponse *got;

    (void)put_key(m, "k", "v", id);
    got = look(m, id);
    assert_int_equal(got->grantedttl, 100);
    assert_in_range(got->ttl, 90, 100);
    assert_int_equal(got->n_keys, 1);
    assert_bin(got->keys[0], "k");
    revoke_lease(m, id);
    assert_int_equal(get_range(m, "k", "")->count, 0);
    assert_int_equal(look(m, id)->ttl, -1);
}

static void all_leases_are_listed(void **state)
{
    struct member *m = *state;
    Etcdserverpb__LeaseLeasesRequest req =
        ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    int64_t id = grant_lease(m, 100);
    const Etcdserverpb__LeaseLeasesResponse *got =
        ask(m, "etcdserverpb.Lease/LeaseLeases", &req.base,
            &etcdserverpb__lease_leases_response__descriptor);

    assert_int_equal(got->n_leases, 1);
    assert_int_equal(got->leases[0]->id, id);
    revoke_lease(m, id);
}

static void an_id_is_taken_once(void **state)
{
    struct member *m = *state;
    Etcdserverpb__LeaseGrantRequest req =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;

    req.id = 17;
    req.ttl = 100;
    (void)ask(m, "etcdserverpb.Lease/LeaseGrant", &req.base,
              &etcdserverpb__lease_grant_response__descriptor);
    refused(m, "etcdserverpb.Lease/LeaseGrant", &req.base,
            GRPC_FAILED_PRECONDITION, "etcdserver: lease already exists");
    revoke_lease(m, 17);
}

/* Answers come in the order of the renewals, that of no lease among them; what
 * was sent before the client closes its half is answered before the end. */
static void renewals_are_answered_in_order(void **state)
{
    struct member *m = *state;
    Etcdserverpb__LeaseKeepAliveRequest req =
        ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    int64_t ids[] = {grant_lease(m, 100), 99, grant_lease(m, 200)};
    struct client_call c;

    begin(&m->client, &c, "etcdserverpb.Lease/LeaseKeepAlive");
    stream_start(&c);
    for (int i = 0; i < 300; i++) {
        req.id = ids[i % 3];
        send_message(&c, &req.base);
    }
    stream_half_close(&c);
    for (int i = 0; i < 300; i++) {
        const Etcdserverpb__LeaseKeepAliveResponse *got = receive(
            m, &c, &etcdserverpb__lease_keep_alive_response__descriptor);

        assert_int_equal(got->id, ids[i % 3]);
        assert_int_equal(got->ttl, i % 3 == 1 ? 0 : 100 * (i % 3 / 2 + 1));
    }
    assert_false(stream_receive(&c));
    stream_status(&c, 0, "");
    end(&c);
}

static void a_renewal_that_is_none_ends_the_stream(void **state)
{
    struct member *m = *state;
    struct client_call c;

    begin(&m->client, &c, "etcdserverpb.Lease/LeaseKeepAlive");
    stream_start(&c);
    stream_send(&c, "\x0a\xff", 2);
    stream_status(&c, GRPC_INTERNAL,
                  "grpc: failed to unmarshal the received message: proto: "
                  "cannot parse invalid wire-format data");
    end(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_go_with_their_lease),
        cmocka_unit_test(all_leases_are_listed),
        cmocka_unit_test(an_id_is_taken_once),
        cmocka_unit_test(renewals_are_answered_in_order),
        cmocka_unit_test(a_renewal_that_is_none_ends_the_stream),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}
