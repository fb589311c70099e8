/* Tests a member's notes on refused clients and on deleted roles. */
#include "test_auth.h"

#include "chorad/auth_notes.h"
#include "chorad/credentials.h"
#include "chorad/space.h"

#include <time.h>

static void print_refusal(void *out, struct client_refusal refusal,
                          uint64_t count, uint64_t age_s)
{
    buf_printf(out, "%d %.*s@%.*s %d %d;", (int)refusal.reason,
               (int)refusal.user.len, (const char *)refusal.user.data,
               (int)refusal.address.len, (const char *)refusal.address.data,
               (int)count, (int)age_s);
}

/* The result lasts until the next call. */
static const char *keep_text(struct buf *out)
{
    static char kept[8192];

    buf_append(out, "", 1);
    (void)snprintf(kept, sizeof(kept), "%s", (char *)out->data);
    buf_close(out);
    return kept;
}

static const char *refusals_at(struct auth_fixture *f, uint64_t now_s)
{
    struct buf out = {0};

    auth_visit_refusals(f->auth, now_s, print_refusal, &out);
    return keep_text(&out);
}

static void refuse(struct auth_fixture *f, enum refusal_reason reason,
                   const char *user, const char *address, uint64_t now_s)
{
    auth_note_refusal(
        f->auth, (struct client_refusal){reason, text(user), text(address)},
        now_s);
}

static void a_refusal_is_forgotten_after_the_last_attempt(void **state)
{
    struct auth_fixture *f = *state;

    refuse(f, REFUSAL_REVOKED, "shop", "a", 10);
    refuse(f, REFUSAL_REVOKED, "shop", "a", 200);
    assert_string_equal(refusals_at(f, 499), "0 shop@a 2 299;");
    assert_string_equal(refusals_at(f, 500), "");
    refuse(f, REFUSAL_REVOKED, "shop", "a", 500);
    assert_string_equal(refusals_at(f, 500), "0 shop@a 1 0;");
}

static void a_claimed_name_is_kept_only_if_it_is_known(void **state)
{
    struct auth_fixture *f = *state;

    assert_int_equal(add_user(f, "u"), 0);
    assert_int_equal(auth_role_add(f->auth, text("revoked-client:gone:5")), 0);
    assert_int_equal(
        auth_role_add(f->auth, text("client-cert:old:0:1:2:gateway")), 0);
    refuse(f, REFUSAL_UNTRUSTED, "run this", "a", 0);
    refuse(f, REFUSAL_WRONG_PASSWORD, "u", "a", 0);
    refuse(f, REFUSAL_LOGIN_NO_USER, "u:secret", "a", 0);
    refuse(f, REFUSAL_LOGIN_NO_USER, "old:0", "a", 0);
    refuse(f, REFUSAL_LOGIN_NO_USER, "gone", "a", 0);
    refuse(f, REFUSAL_LOGIN_NO_USER, "old", "a", 0);
    assert_string_equal(
        refusals_at(f, 0),
        "6 @a 1 0;7 u@a 1 0;8 @a 2 0;8 gone@a 1 0;8 old@a 1 0;");
}

static void a_flood_displaces_nothing(void **state)
{
    struct auth_fixture *f = *state;
    char name[16];

    assert_int_equal(add_user(f, "u"), 0);
    refuse(f, REFUSAL_UNTRUSTED, "u", "a", 0);
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        refuse(f, REFUSAL_UNTRUSTED, name, name, 1);
    }
    assert_string_equal(refusals_at(f, 1), "6 u@a 1 1;6 @0 1 0;6 @1 1 0;"
                                           "6 @2 1 0;6 @3 1 0;6 @ 996 0;");
    for (int i = 0; i < REFUSAL_ROWS_MAX + 3; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        refuse(f, REFUSAL_EXPIRED, name, "a", 1);
    }
    assert_non_null(strstr(refusals_at(f, 1), "2 63@a 1 0;2 @ 3 0;6 u@a"));
}

static void a_shared_user_keeps_its_count(void **state)
{
    struct auth_fixture *f = *state;

    for (char address[] = "a"; address[0] < 'a' + 12; address[0]++)
        refuse(f, REFUSAL_REVOKED, "u", address, 0);
    assert_string_equal(refusals_at(f, 0), "0 u@a 1 0;0 u@b 1 0;0 u@c 1 0;"
                                           "0 u@d 1 0;0 u@ 8 0;");
}

static const char *deleted_roles(struct auth_fixture *f)
{
    struct buf out = {0};

    auth_list_deleted_roles(f->auth, &out);
    return keep_text(&out);
}

static void a_deleted_role_is_listed_until_it_is_replaced(void **state)
{
    static const struct {
        const char *deleted, *other, *replacement;
    } cases[] = {
        {"revoked-client:a:7", "revoked-client:a:6", "revoked-client:a:8"},
        {"revoked-client:b:7", "revoked-client:b:7:9", "revoked-client:b:7"},
        {AUTH_REVOKED_PEER_PREFIX "m", "revoked-peer:m2", "revoked-peer:m"},
        {SPACE_LIMIT_ROLE_PREFIX "/a/=5", "space-limit:/a/=5:each",
         "space-limit:/a/=1"},
        {"space-limit:/b/=5:each", "space-limit:/b/=1=5:each",
         "space-limit:/b/=9:each"}};
    struct auth_fixture *f = *state;

    auth_note_deleted_role(f->auth, text("ordinary"));
    auth_note_deleted_role(f->auth, text("space-limit:/a/=many"));
    auth_note_deleted_role(f->auth, text("client-cert:a:0:1:2:user"));
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char line[64];

        (void)snprintf(line, sizeof(line), "%s\n", cases[i].deleted);
        auth_note_deleted_role(f->auth, text(cases[i].deleted));
        auth_note_deleted_role(f->auth, text(cases[i].deleted));
        assert_int_equal(auth_role_add(f->auth, text(cases[i].other)), 0);
        assert_string_equal(deleted_roles(f), line);
        assert_int_equal(auth_role_add(f->auth, text(cases[i].replacement)), 0);
        assert_string_equal(deleted_roles(f), "");
        auth_note_deleted_role(f->auth, text(cases[i].deleted));
        assert_string_equal(deleted_roles(f), "");
    }
}

static void add_and_delete(struct auth_fixture *f, const char *role)
{
    assert_int_equal(auth_role_add(f->auth, text(role)), 0);
    assert_int_equal(auth_role_delete(f->auth, text(role)), 0);
}

static void an_applied_deletion_is_listed_until_its_waiver(void **state)
{
    struct auth_fixture *f = *state;

    assert_int_equal(auth_role_add(f->auth, text("revoked-client:a:8")), 0);
    add_and_delete(f, "revoked-client:a:7");
    add_and_delete(f, "revoked-client:b:7");
    add_and_delete(f, "space-limit:/a/=5");
    add_and_delete(f, "space-limit:/a/=5:each");
    add_and_delete(f, "space-limit:/a/=1=5");
    assert_int_equal(auth_role_delete(f->auth, text("space-limit:/a/=none")),
                     ERR_ROLE_NOT_FOUND);
    assert_string_equal(
        deleted_roles(f),
        "revoked-client:b:7\nspace-limit:/a/=1=5\nspace-limit:/a/=5:each\n");
    (void)auth_role_delete(f->auth, text("space-limit:/a/=none:each"));
    (void)auth_role_delete(f->auth, text("revoked-client:b:none"));
    assert_string_equal(deleted_roles(f),
                        "revoked-client:b:7\nspace-limit:/a/=1=5\n");
}

static void a_revocation_that_a_snapshot_lacks_is_listed(void **state)
{
    struct auth_fixture *f = *state;
    struct auth *snapshot;
    struct errmsg msg;

    assert_int_equal(auth_role_add(f->auth, text("revoked-peer:kept")), 0);
    assert_int_equal(auth_open(f->store->store, NULL, 4, &snapshot, &msg), 0);
    assert_int_equal(auth_role_add(snapshot, text("revoked-client:a:8")), 0);
    (void)auth_role_add(snapshot, text("revoked-peer:kept"));
    assert_int_equal(auth_role_add(f->auth, text("revoked-client:a:7")), 0);
    assert_int_equal(auth_role_add(f->auth, text("revoked-client:b:7")), 0);
    assert_int_equal(auth_role_add(f->auth, text("space-limit:/a/=5")), 0);
    auth_swap(f->auth, snapshot);
    auth_close(snapshot);
    assert_string_equal(deleted_roles(f), "revoked-client:b:7\n");
}

/* A search for each role would take minutes of CPU time. */
static void a_purge_of_many_roles_is_cheap(void **state)
{
    struct auth_fixture *f = *state;
    const clock_t start = clock();
    struct buf all = {0};
    struct buf missing = {0};
    struct bytes rest;
    struct bytes role;

    for (int i = 0; i < 20000; i++)
        buf_printf(&all, "revoked-client:agent-%05d:1799530016710\n", i);
    rest = bytes_of(all.data, all.len);
    record_list_find_missing(rest, bytes_of("", 0), &missing);
    assert_int_equal(bytes_cmp(rest, bytes_of(missing.data, missing.len)), 0);
    while (record_list_next(&rest, &role))
        auth_note_deleted_role(f->auth, role);
    auth_forget_deleted_roles(f->auth, &all);
    assert_string_equal(deleted_roles(f), "");
    assert_true(clock() - start < 10 * CLOCKS_PER_SEC);
    buf_close(&all);
    buf_close(&missing);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        AUTH_TEST(a_refusal_is_forgotten_after_the_last_attempt),
        AUTH_TEST(a_claimed_name_is_kept_only_if_it_is_known),
        AUTH_TEST(a_flood_displaces_nothing),
        AUTH_TEST(a_deleted_role_is_listed_until_it_is_replaced),
        AUTH_TEST(a_shared_user_keeps_its_count),
        AUTH_TEST(an_applied_deletion_is_listed_until_its_waiver),
        AUTH_TEST(a_revocation_that_a_snapshot_lacks_is_listed),
        AUTH_TEST(a_purge_of_many_roles_is_cheap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
