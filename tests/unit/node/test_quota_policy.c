/* Checks when a member whose own store is full raises NOSPACE. */
#include "node/quota/nospace_policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HIDDEN QUOTA_SIZE_UNKNOWN

enum { STUCK = 1, LEARNER = 2, HAD_ROOM = 4, ETCD = 8 };

/* The quota is 1000 bytes, and the write costs 10. */
static const struct row {
    const char *name;
    size_t voters;
    size_t n_sizes;
    uint64_t sizes[4];
    unsigned flags;
    struct quota_verdict want;
} rows[] = {
    {"a single member", 1, 0, {0}, HAD_ROOM, {QUOTA_ALARM}},
    {"all are full", 3, 2, {990, 1000}, 0, {QUOTA_ALARM}},
    {"a quorum is nearly full", 3, 2, {100, 890}, 0, {QUOTA_ALARM}},
    {"only this one is full", 3, 2, {100, 200}, 0, {QUOTA_CONTINUE, 700}},
    {"the same, and one is down", 3, 1, {100}, 0, {QUOTA_CONTINUE, 800}},
    {"two of five", 5, 4, {100, 2000, 300, 200}, 0, {QUOTA_CONTINUE, 600}},
    {"three of five", 5, 4, {100, 2000, 950, 200}, 0, {QUOTA_ALARM}},
    {"behind a proxy", 3, 2, {100, HIDDEN}, 0, {QUOTA_ALARM}},
    {"beside etcd", 3, 2, {1060, 1060}, ETCD, {QUOTA_CONTINUE, 370}},
    {"the same, at twice the size", 3, 2, {1800, 1800}, ETCD, {QUOTA_ALARM}},
    {"no response", 3, 0, {0}, 0, {QUOTA_UNKNOWN}},
    {"stuck, and no response", 3, 0, {0}, STUCK | HAD_ROOM, {QUOTA_UNKNOWN}},
    {"no response this time", 3, 0, {0}, HAD_ROOM, {QUOTA_CONTINUE, 500}},
    {"a learner", 1, 1, {100}, LEARNER, {QUOTA_CONTINUE, 800}},
    {"a learner and a voter",
     3,
     3,
     {100, 100, 1000},
     LEARNER,
     {QUOTA_CONTINUE, 800}},
    {"stuck", 3, 2, {100, 100}, STUCK, {QUOTA_EXIT}},
    {"a stuck learner", 1, 1, {100}, STUCK | LEARNER, {QUOTA_EXIT}},
    {"stuck, and one is down", 3, 1, {100}, STUCK, {QUOTA_ALARM}},
    {"stuck, of two", 2, 1, {100}, STUCK, {QUOTA_ALARM}},
    {"two are stuck", 3, 2, {100, 1000}, STUCK, {QUOTA_ALARM}},
    {"two of five are stuck, and one is down",
     5,
     3,
     {100, 100, 1000},
     STUCK,
     {QUOTA_ALARM}},
};

static void test_verdicts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        const struct row *row = &rows[i];
        struct quota_verdict got = quota_decide(&(struct quota_facts){
            .quota_bytes = 1000,
            .cost = 10,
            .voters = row->voters,
            .is_voter = !(row->flags & LEARNER),
            .sizes = row->sizes,
            .n_sizes = row->n_sizes,
            .beside_etcd = row->flags & ETCD,
            .is_stuck = row->flags & STUCK,
            .earlier_room_bytes = row->flags & HAD_ROOM ? 500 : 0});

        if (got.action != row->want.action ||
            got.room_bytes != row->want.room_bytes)
            fail_msg("%s: action %d with %d bytes", row->name, (int)got.action,
                     (int)got.room_bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_verdicts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
