/* Tests the lists in which simple tokens reach other members and the next startup. */
#include "chorad/base/check.h"
#include "chorad/token_lists.h"
#include "state/auth/simple_tokens.h"
#include "test_auth.h"
#include <stdio.h>

#define S UINT64_C(1000000000)
#define TTL (300 * S)
#define WALL (1000000 * S)

/* Two members with the same users, and b's position in a's changes. */
struct pair {
    struct auth_fixture *a;
    struct auth_fixture *b;
    struct auth_cursor cursor;
};

static struct auth_fixture *open_member(void)
{
    void *state = NULL;
    struct auth_fixture *f;

    CHECK(setup_auth(&state) == 0);
    f = state;
    enable(f);
    assert_int_equal(add_user(f, "u"), 0);
    return f;
}

static int setup_pair(void **state)
{
    struct pair *p = mem_zalloc(sizeof(*p));

    p->a = open_member();
    p->b = open_member();
    auth_accept_copies(p->a->auth);
    auth_accept_copies(p->b->auth);
    *state = p;
    return 0;
}

static int teardown_pair(void **state)
{
    struct pair *p = *state;
    void *a = p->a;
    void *b = p->b;

    free(p);
    return teardown_auth(&a) | teardown_auth(&b);
}

static void apply_login(struct auth_fixture *f, struct auth_login login,
                        uint64_t now_ns)
{
    struct buf token = {0};

    login.name = text("u");
    login.prefix = text("secret");
    assert_int_equal(auth_assign(f->auth, &login, now_ns, &token), 0);
    buf_close(&token);
}

static void log_in(struct auth_fixture *f, uint64_t index, uint64_t now_ns)
{
    apply_login(f, (struct auth_login){.index = index, .is_dated = true},
                now_ns);
}

static bool use(struct auth_fixture *f, unsigned index, uint64_t now_ns)
{
    struct auth_who user;
    char token[32];

    (void)snprintf(token, sizeof(token), "secret.%u", index);
    if (auth_identify(f->auth, text(token), now_ns, 0, &user) < 0)
        return false;
    assert_int_equal(bytes_cmp(auth_name(&user), text("u")), 0);
    return true;
}

/* Each list is made a second after its request. Returns the bytes of all
 * lists. */
static size_t pull(struct auth_fixture *from, struct auth_fixture *to,
                   struct auth_cursor *cursor, uint64_t now_ns)
{
    struct auth_list_head head = {.has_more = true};
    size_t bytes = 0;

    while (head.has_more) {
        struct buf list = {0};

        (void)auth_list_tokens(from->auth, *cursor, now_ns + S, &list);
        assert_null(memmem(list.data, list.len, "secret", 6));
        assert_int_equal(auth_merge_tokens(to->auth,
                                           bytes_of(list.data, list.len),
                                           now_ns, &head),
                         0);
        *cursor = head.next;
        bytes += list.len;
        buf_close(&list);
    }
    return bytes;
}

static void a_use_renews_the_token_at_the_other_member(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    log_in(p->a, 2, 0);
    for (uint64_t now = 0; now < 4 * TTL; now += TTL / 2) {
        assert_true(use(p->a, 1, now));
        pull(p->a, p->b, &p->cursor, now);
        auth_expire_tokens(p->a->auth, now);
        auth_expire_tokens(p->b->auth, now);
    }
    assert_true(use(p->b, 1, 4 * TTL));
    assert_false(use(p->b, 2, 4 * TTL));
    assert_false(use(p->b, 3, 4 * TTL));
}

static void an_echo_gains_no_time(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    for (uint64_t now = 0; now < TTL; now += 10 * S) {
        pull(p->a, p->b, &(struct auth_cursor){0}, now);
        pull(p->b, p->a, &(struct auth_cursor){0}, now);
    }
    assert_false(use(p->a, 1, TTL));
    assert_false(use(p->b, 1, TTL));
}

static void expect_no_return(struct pair *p)
{
    pull(p->a, p->b, &p->cursor, 0);
    assert_true(use(p->a, 1, S));
    assert_false(use(p->b, 1, S));
}

static void a_lagging_member_does_not_undo_a_password_change(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    log_in(p->b, 1, 0);
    assert_int_equal(auth_user_set_password(p->b->auth, text("u"), hashed), 0);
    expect_no_return(p);
}

static void a_lagging_member_does_not_undo_a_deletion(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    assert_int_equal(auth_user_delete(p->b->auth, text("u")), 0);
    assert_int_equal(add_user(p->b, "u"), 0);
    expect_no_return(p);
}

static void a_lagging_member_does_not_undo_auth_disable(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    auth_disable(p->b->auth);
    assert_int_equal(auth_enable(p->b->auth), 0);
    expect_no_return(p);
}

static void a_lagging_member_renews_known_tokens(void **state)
{
    struct pair *p = *state;

    log_in(p->a, 1, 0);
    log_in(p->b, 1, 0);
    assert_int_equal(add_user(p->b, "v"), 0);
    assert_true(use(p->a, 1, TTL / 2));
    pull(p->a, p->b, &p->cursor, TTL / 2);
    assert_true(use(p->b, 1, TTL + S));
}

static void an_old_entry_does_not_revive_its_token(void **state)
{
    struct pair *p = *state;

    apply_login(
        p->a, (struct auth_login){.index = 1, .is_dated = true, .age_ns = TTL},
        0);
    apply_login(
        p->a,
        (struct auth_login){.index = 2, .is_dated = true, .age_ns = TTL - S},
        0);
    assert_false(use(p->a, 1, 0));
    assert_false(use(p->a, 2, S));
    /* An entry of unknown age gives a token that spreads only once it is used. */
    apply_login(p->a, (struct auth_login){.index = 3}, 0);
    pull(p->a, p->b, &p->cursor, S);
    assert_false(use(p->b, 3, 2 * S));
    assert_true(use(p->a, 3, 2 * S));
    pull(p->a, p->b, &p->cursor, 2 * S);
    assert_true(use(p->b, 3, 3 * S));
}

static void lists_have_only_the_changes(void **state)
{
    struct pair *p = *state;
    size_t empty = pull(p->a, p->b, &p->cursor, 0);
    unsigned n = 100000;

    for (unsigned i = 0; i < n; i++)
        log_in(p->a, i, 0);
    assert_in_range(pull(p->a, p->b, &p->cursor, 0), n * 32, n * 40);
    assert_int_equal(pull(p->a, p->b, &p->cursor, S), empty);
    for (unsigned i = 0; i < 1000; i++)
        assert_true(use(p->a, 77, 9 * S));
    assert_in_range(pull(p->a, p->b, &p->cursor, 9 * S), empty + 32,
                    empty + 40);
    for (unsigned i = 0; i < n; i++)
        assert_true(use(p->b, i, 10 * S));
}

static void ignore_token(void *arg, const struct token_record *record)
{
    (void)arg;
    (void)record;
}

static void uses_take_no_memory(void **state)
{
    struct simple_tokens *tokens = simple_tokens_new(TTL);
    struct auth_cursor cursor = {0};
    struct auth_who user;

    (void)state;
    simple_tokens_put(
        tokens,
        &(struct token_record){token_digest_of(text("t.1")), text("u"), TTL},
        TOKEN_LOGIN);
    for (uint64_t now = 0; now < 10000; now++) {
        assert_true(simple_tokens_find(tokens, text("t.1"), now, &user));
        assert_false(simple_tokens_list(tokens, &cursor, ignore_token, NULL));
    }
    assert_in_range(tokens->cap, 1, 64);
    simple_tokens_free(tokens);
}

/* ---- the file ---- */

/* Saves a's tokens at time 0. */
static struct buf save(struct pair *p)
{
    struct buf file = {0};

    auth_save_tokens(p->a->auth, &p->cursor, (struct auth_time){0, WALL},
                     &file);
    assert_null(memmem(file.data, file.len, "secret", 6));
    return file;
}

/* Returns the number of bytes that await a later revision. */
static size_t restore(struct auth_fixture *f, const struct buf *file,
                      uint64_t wall_ns)
{
    return auth_restore_tokens(f->auth, bytes_of(file->data, file->len),
                               (struct auth_time){0, wall_ns})
        .len;
}

static void downtime_counts_as_idle(void **state)
{
    struct pair *p = *state;
    struct buf file;

    log_in(p->a, 1, 0);
    log_in(p->a, 2, 0);
    file = save(p);
    assert_int_equal(restore(p->b, &file, WALL + TTL), 0);
    assert_false(use(p->b, 1, 0));
    /* With a clock that was set back, the age of the tokens is unknown. */
    assert_int_equal(restore(p->b, &file, WALL - AUTH_CLOCK_SKEW_NS - 1), 0);
    assert_false(use(p->b, 1, 0));
    assert_int_equal(restore(p->b, &file, WALL + TTL - 2 * S), 0);
    assert_true(use(p->b, 1, S));
    assert_false(use(p->b, 2, 2 * S));
    /* A small correction of the clock adds no time. */
    assert_int_equal(restore(p->b, &file, WALL - S), 0);
    assert_false(use(p->b, 2, TTL));
    buf_close(&file);
}

static void saved_tokens_wait_for_their_revision(void **state)
{
    struct pair *p = *state;
    struct buf file;

    assert_int_equal(auth_user_set_password(p->a->auth, text("u"), hashed), 0);
    log_in(p->a, 1, 0);
    file = save(p);
    assert_int_equal(restore(p->b, &file, WALL), file.len);
    assert_false(use(p->b, 1, 0));
    assert_int_equal(auth_user_set_password(p->b->auth, text("u"), hashed), 0);
    assert_int_equal(restore(p->b, &file, WALL), 0);
    assert_true(use(p->b, 1, 0));
    assert_int_equal(auth_user_set_password(p->b->auth, text("u"), hashed), 0);
    assert_int_equal(restore(p->b, &file, WALL), 0);
    assert_false(use(p->b, 1, 0));
    buf_close(&file);
}

static void saved_tokens_wait_for_the_catch_up(void **state)
{
    struct pair *p = *state;
    struct buf file;

    log_in(p->a, 1, 0);
    file = save(p);
    reopen_auth(p->a);
    assert_int_equal(restore(p->a, &file, WALL), 0);
    assert_false(use(p->a, 1, 0));
    auth_accept_copies(p->a->auth);
    assert_true(use(p->a, 1, 0));
    buf_close(&file);
}

static void a_damaged_frame_adds_nothing(void **state)
{
    struct pair *p = *state;
    struct buf file;

    log_in(p->a, 1, 0);
    file = save(p);
    for (size_t i = 0; i < file.len; i++) {
        file.data[i] ^= 1;
        assert_int_equal(restore(p->b, &file, WALL), 0);
        file.data[i] ^= 1;
        assert_int_equal(
            restore(p->b, &(struct buf){.data = file.data, .len = i}, WALL), 0);
        assert_false(use(p->b, 1, 0));
    }
    buf_close(&file);
}

#define PAIR_TEST(name)                                                        \
    cmocka_unit_test_setup_teardown(name, setup_pair, teardown_pair)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PAIR_TEST(a_use_renews_the_token_at_the_other_member),
        PAIR_TEST(an_echo_gains_no_time),
        PAIR_TEST(a_lagging_member_does_not_undo_a_password_change),
        PAIR_TEST(a_lagging_member_does_not_undo_a_deletion),
        PAIR_TEST(a_lagging_member_does_not_undo_auth_disable),
        PAIR_TEST(a_lagging_member_renews_known_tokens),
        PAIR_TEST(an_old_entry_does_not_revive_its_token),
        PAIR_TEST(lists_have_only_the_changes),
        cmocka_unit_test(uses_take_no_memory),
        PAIR_TEST(downtime_counts_as_idle),
        PAIR_TEST(saved_tokens_wait_for_their_revision),
        PAIR_TEST(saved_tokens_wait_for_the_catch_up),
        PAIR_TEST(a_damaged_frame_adds_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
