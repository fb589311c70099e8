/* Tests when a leader polls the versions of the other members. */
#include "node/engine/internal.h"
#include "node/members.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* The transport has closed by then, as it has here, so a poll would fail an assertion. */
static void a_leader_that_shuts_down_starts_no_poll(void **state)
{
    /* `replacing` keeps the check away from the store. */
    static struct engine engine = {.role = RAFT_LEADER,
                                   .term = 2,
                                   .applied_term = 2,
                                   .stopping = true,
                                   .replacing = true};
    static struct members members = {.engine = &engine};

    (void)state;
    members_check_versions(&members, 1);
    assert_true(members.version_due_ns > 1);
    assert_null(members.version_poll);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_shuts_down_starts_no_poll),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
