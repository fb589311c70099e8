/* What the hashes of a cluster's members say about who is corrupt. */
#include "node/maintenance/internal.h"
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define SELF 1

static struct corrupt_response answer(uint64_t id, uint32_t hash,
                                      int64_t compact)
{
    return (struct corrupt_response){
        .id = id, .known = true, .revision = 9, .hash = {hash, compact, 9}};
}

static const struct mvcc_hash own = {77, 5, 9};

static bool find(const struct mvcc_hash *after, int64_t revision,
                 const struct corrupt_response *answers, size_t n, uint64_t *id)
{
    struct corrupt_view view = {SELF, own, *after, revision};

    return corrupt_find(&view, answers, n, id);
}

static void finds_who_differs(void **state)
{
    struct corrupt_response a[2] = {answer(2, 77, 5), answer(3, 77, 5)};
    struct mvcc_hash after = own;
    uint64_t id;

    (void)state;
    assert_false(find(&after, 9, a, 2, &id));
    a[1].hash.hash = 78;
    assert_true(find(&after, 9, a, 2, &id));
    assert_int_equal(id, 3);
    a[0].hash.hash = 78;
    assert_true(find(&after, 9, a, 2, &id));
    assert_int_equal(id, SELF);
    a[0].hash.hash = 79;
    assert_true(find(&after, 9, a, 2, &id));
    assert_int_equal(id, 0);
    a[0].hash.hash = 77;
    a[1].hash.compact_rev = 4; /* can't be compared */
    assert_false(find(&after, 9, a, 2, &id));
    a[1].known = false;
    a[1].hash.compact_rev = 5;
    assert_false(find(&after, 9, a, 2, &id));
}

static void finds_who_is_ahead(void **state)
{
    struct corrupt_response a[1] = {answer(2, 77, 5)};
    struct mvcc_hash after = own;
    uint64_t id;

    (void)state;
    a[0].revision = 10;
    assert_true(find(&after, 9, a, 1, &id));
    assert_int_equal(id, 2);
    a[0] = answer(2, 77, 6);
    assert_true(find(&after, 9, a, 1, &id));
    after.compact_rev = 6;
    assert_false(find(&after, 9, a, 1, &id));
}

static void finds_itself(void **state)
{
    struct mvcc_hash after = own;
    uint64_t id;

    (void)state;
    after.hash = 78;
    assert_true(find(&after, 9, NULL, 0, &id));
    assert_int_equal(id, SELF);
    after.hash_rev = 10;
    assert_false(find(&after, 10, NULL, 0, &id));
}

static void compares_compactions(void **state)
{
    struct corrupt_response a[2] = {answer(2, 77, 5), answer(3, 77, 5)};
    struct corrupt_response self = answer(SELF, 77, 5);
    uint64_t ids[3];
    size_t n;

    (void)state;
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_ALL_EQUAL);
    a[0].hash.compact_rev = 4;
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_UNDECIDED);
    a[0] = answer(2, 78, 5);
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_SOME);
    assert_int_equal(n, 1);
    assert_int_equal(ids[0], 2);
    a[1] = answer(3, 78, 5);
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_SOME);
    assert_int_equal(n, 1);
    assert_int_equal(ids[0], SELF);
    a[1] = answer(3, 79, 5);
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_ANY);
    assert_int_equal(n, 0);
    /* One of two that differ: who is right? */
    assert_int_equal(corrupt_compare(&self, a, 1, ids, &n), CORRUPT_ANY);
}

static void counts_only_voters(void **state)
{
    struct corrupt_response a[4] = {answer(2, 77, 5), answer(3, 78, 5),
                                    answer(4, 78, 5), answer(5, 78, 5)};
    struct corrupt_response self = answer(SELF, 77, 5);
    uint64_t ids[5];
    size_t n;

    (void)state;
    /* One voter and two learners do not outvote two voters. */
    a[2].is_learner = a[3].is_learner = true;
    assert_true(find(&own, 9, a, 4, ids));
    assert_int_equal(ids[0], 3);
    assert_int_equal(corrupt_compare(&self, a, 4, ids, &n), CORRUPT_SOME);
    assert_int_equal(n, 3);
    /* A learner breaks no tie, whichever member compares. */
    assert_int_equal(corrupt_compare(&self, a + 1, 2, ids, &n), CORRUPT_ANY);
    self.is_learner = true;
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_ANY);
    /* A single voter outvotes a learner. */
    assert_int_equal(corrupt_compare(&self, a + 1, 1, ids, &n), CORRUPT_SOME);
    assert_int_equal(ids[0], SELF);
}

static int read_text(const char *text, struct corrupt_response *a)
{
    *a = (struct corrupt_response){0};
    return corrupt_read_response(bytes_of(text, strlen(text)), a);
}

static void reads_answers(void **state)
{
    struct corrupt_response a;

    (void)state;
    assert_int_equal(
        read_text("{\"header\":{\"revision\":12},\"hash\":4294967295,"
                  "\"compact_revision\":3,\"hash_revision\":11}",
                  &a),
        0);
    assert_true(a.known);
    assert_int_equal(a.revision, 12);
    assert_int_equal(a.hash.hash, UINT32_MAX);
    assert_int_equal(a.hash.compact_rev, 3);
    assert_int_equal(a.hash.hash_rev, 11);
    static const char *const bad[] = {"",    "{", "[]", "{}", "{\"header\":1}",
                                      "null"};
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(read_text(bad[i], &a), ERR_INVALID);
        assert_false(a.known);
    }
}

static void accepts_the_alternative_hash(void **state)
{
    struct corrupt_response self = answer(SELF, 77, 5);
    struct corrupt_response a[2] = {answer(2, 88, 5), answer(3, 77, 5)};
    uint64_t ids[3];
    size_t n;

    (void)state;
    self.hash.has_alternative = true;
    self.hash.alternative = 88;
    assert_false(corrupt_differs(&self.hash, &a[0]));
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_ALL_EQUAL);
    a[1].hash.hash = 99;
    assert_int_equal(corrupt_compare(&self, a, 2, ids, &n), CORRUPT_SOME);
    assert_int_equal(n, 1);
    assert_int_equal(ids[0], 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_who_differs),
        cmocka_unit_test(finds_who_is_ahead),
        cmocka_unit_test(finds_itself),
        cmocka_unit_test(compares_compactions),
        cmocka_unit_test(counts_only_voters),
        cmocka_unit_test(reads_answers),
        cmocka_unit_test(accepts_the_alternative_hash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
