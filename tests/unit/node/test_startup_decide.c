/* Checks the rules of docs/internals/startup.md on every combination of facts, and that
 * the page prints the table. */
#include "node/startup/decide.h"

#include "manual_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define STARTUP_PAGE "docs/internals/startup.md"
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define NAME(name) [name] = #name

static const char *const fact_names[STARTUP_GROUPS * STARTUP_GROUP_SIZE] = {
    NAME(PHASE_STARTUP),
    NAME(PHASE_RUNNING),
    NAME(WAL_NONE),
    NAME(WAL_UNUSED),
    NAME(WAL_SOUND),
    NAME(WAL_UNCHECKED),
    NAME(WAL_BEHIND),
    NAME(WAL_DAMAGED),
    NAME(WAL_FOREIGN),
    NAME(STORE_SOUND),
    NAME(STORE_BAD_RECORD),
    NAME(STORE_UNUSABLE),
    NAME(REPAIR_POSSIBLE),
    NAME(REPAIR_DELAYED),
    NAME(REPAIR_FAILED),
    NAME(REPAIR_IMPOSSIBLE),
    NAME(ID_VALID),
    NAME(ID_REPLACED),
    NAME(ID_REMOVED),
    NAME(ID_DIVERGED),
    NAME(REJOIN_NONE),
    NAME(REJOIN_PENDING),
    NAME(INSTRUCTION_NONE),
    NAME(INSTRUCTION_FORCE),
    NAME(INSTRUCTION_RECOVER),
    NAME(AUTO_OFF),
    NAME(AUTO_ON),
    NAME(INITIAL_NEW),
    NAME(INITIAL_EXISTING),
    NAME(SIZE_SEVERAL),
    NAME(SIZE_ONE),
    NAME(PEERS_UNASKED),
    NAME(PEERS_SILENT),
    NAME(PEERS_UNLISTED),
    NAME(PEERS_EXPECTING),
    NAME(PEERS_OTHER_CLUSTER),
    NAME(PEERS_ADDED),
    NAME(PEERS_UNDECIDED),
    NAME(PEERS_REFUSING),
    NAME(PEERS_OTHER_HISTORY),
    NAME(PEERS_OFFERING),
    NAME(PEERS_RESTORED),
    NAME(QUORUM_NO),
    NAME(QUORUM_YES),
    NAME(RESIZE_OFF),
    NAME(RESIZE_ON),
    NAME(BACKUP_UNLISTED),
    NAME(BACKUP_NONE),
    NAME(BACKUP_FOUND),
};

static const char *const action_names[] = {
    NAME(ACTION_ASK),
    NAME(ACTION_LIST_BACKUP),
    NAME(ACTION_WAIT),
    NAME(ACTION_IGNORE_FORCE),
    NAME(ACTION_CANCEL_REJOIN),
    NAME(ACTION_RUN),
    NAME(ACTION_FOUND),
    NAME(ACTION_JOIN),
    NAME(ACTION_FORCE),
    NAME(ACTION_RECOVER),
    NAME(ACTION_REPAIR),
    NAME(ACTION_REJOIN),
    NAME(ACTION_FOLLOW_RESTORE),
    NAME(ACTION_REFUSE_CLIENTS),
    NAME(ACTION_ALARM),
    NAME(ACTION_LEAVE),
    NAME(ACTION_EXIT),
};

/* ---- the combinations ---- */

/* Counts like an odometer. False after the last combination. */
static bool next_facts(struct startup_facts *facts)
{
    for (size_t group = 0; group < STARTUP_GROUPS; group++) {
        if (fact_names[STARTUP_GROUP(group) + ++facts->offsets[group]] != NULL)
            return true;
        facts->offsets[group] = 0;
    }
    return false;
}

/* Whether the facts `f` have one of these values. */
#define IS(...) has_any(f, (enum startup_fact[]){__VA_ARGS__, 0})
/* Whether the action `a` is one of these. */
#define DOES(...) is_any(a, (int[]){__VA_ARGS__, -1})

static bool has_any(const struct startup_facts *f, const enum startup_fact *any)
{
    while (*any != 0 && !startup_is(f, *any))
        any++;
    return *any != 0;
}

static bool is_any(enum startup_action a, const int *any)
{
    while (*any >= 0 && *any != (int)a)
        any++;
    return *any >= 0;
}

/* Leaves out only what inspect.c and monitor.c never report. */
static bool can_occur(const struct startup_facts *f)
{
    if (IS(PEERS_UNASKED) && IS(QUORUM_YES))
        return false;
    if (!IS(BACKUP_UNLISTED) &&
        !(IS(RESIZE_ON) && IS(WAL_NONE) && IS(PEERS_SILENT) &&
          IS(REJOIN_NONE) && IS(INSTRUCTION_NONE)))
        return false;
    if (IS(PEERS_RESTORED) &&
        IS(AUTO_OFF, RESIZE_ON, INSTRUCTION_FORCE, INSTRUCTION_RECOVER))
        return false;
    if (IS(PHASE_RUNNING))
        return !IS(WAL_NONE, WAL_UNCHECKED, WAL_FOREIGN, REJOIN_PENDING,
                   INSTRUCTION_FORCE, INSTRUCTION_RECOVER, PEERS_OTHER_CLUSTER,
                   PEERS_ADDED, RESIZE_ON);
    if (IS(PEERS_OTHER_CLUSTER) &&
        (!IS(WAL_NONE) ||
         IS(REJOIN_PENDING, AUTO_ON, INITIAL_EXISTING, RESIZE_ON)))
        return false;
    if ((IS(PEERS_ADDED) &&
         IS(RESIZE_OFF, INSTRUCTION_FORCE, INSTRUCTION_RECOVER)) ||
        (IS(WAL_UNCHECKED) && IS(STORE_SOUND, REPAIR_IMPOSSIBLE)))
        return false;
    return !IS(ID_REPLACED, ID_REMOVED, ID_DIVERGED, STORE_BAD_RECORD,
               REPAIR_DELAYED) &&
           !(IS(WAL_NONE, WAL_UNUSED) && IS(STORE_UNUSABLE));
}

/* ---- the rules ---- */

/* Whether the rows for `chorad cluster start` apply. */
static bool awaits_resize(const struct startup_facts *f)
{
    return IS(RESIZE_ON) &&
           (IS(QUORUM_YES)
                ? IS(PEERS_UNLISTED, PEERS_ADDED, PEERS_OTHER_HISTORY)
                : IS(PEERS_UNLISTED, PEERS_ADDED) && IS(WAL_NONE));
}

#define KEEPS_ID ACTION_RUN, ACTION_REFUSE_CLIENTS, ACTION_ALARM, ACTION_REPAIR

static bool votes_only_with_its_wal(const struct startup_facts *f,
                                    enum startup_action a)
{
    /* A running member still has in memory what its damaged WAL has lost. */
    bool needed =
        IS(PHASE_RUNNING) && IS(WAL_DAMAGED) && IS(QUORUM_NO, SIZE_ONE);

    if (DOES(ACTION_FOUND, ACTION_JOIN))
        return IS(WAL_NONE) && IS(PEERS_SILENT, PEERS_UNLISTED, PEERS_EXPECTING,
                                  PEERS_OTHER_CLUSTER, PEERS_ADDED);
    if (DOES(ACTION_REPAIR) && IS(WAL_UNCHECKED))
        return IS(QUORUM_YES) && IS(REPAIR_POSSIBLE);
    if (DOES(ACTION_REPAIR))
        return IS(WAL_SOUND) && !IS(STORE_SOUND) &&
               (IS(REPAIR_POSSIBLE) ||
                (IS(REPAIR_FAILED) && IS(PHASE_STARTUP) && IS(AUTO_ON) &&
                 IS(QUORUM_NO)));
    if (DOES(ACTION_FORCE, ACTION_RECOVER))
        return IS(WAL_UNUSED, WAL_SOUND, WAL_BEHIND) && IS(STORE_SOUND);
    return !DOES(KEEPS_ID) ||
           (!IS(STORE_UNUSABLE) && (IS(WAL_UNUSED, WAL_SOUND) || needed));
}

static bool keeps_the_last_copy(const struct startup_facts *f,
                                enum startup_action a)
{
    return !DOES(ACTION_REJOIN) || IS(WAL_NONE, WAL_UNUSED) ||
           (IS(QUORUM_YES) &&
            !IS(WAL_FOREIGN, ID_DIVERGED, PEERS_OTHER_HISTORY));
}

/* The leader checks the rest: it removes no member that it hears. */
static bool replaces_no_sound_member(const struct startup_facts *f,
                                     enum startup_action a)
{
    if (IS(WAL_SOUND) && IS(STORE_SOUND) && IS(ID_VALID) && IS(REJOIN_NONE) &&
        IS(INSTRUCTION_NONE) && !awaits_resize(f))
        return DOES(ACTION_RUN) || (DOES(ACTION_ASK) && IS(RESIZE_ON));
    return !DOES(ACTION_REJOIN) || (IS(AUTO_ON) && IS(PEERS_OFFERING)) ||
           (IS(PEERS_ADDED) && IS(QUORUM_YES));
}

static bool keeps_a_fault_local(const struct startup_facts *f,
                                enum startup_action a)
{
    if (!IS(STORE_BAD_RECORD) || !IS(WAL_SOUND) || !IS(ID_VALID))
        return !DOES(ACTION_ALARM) || IS(SIZE_ONE);
    if (DOES(ACTION_ASK, ACTION_REPAIR))
        return true;
    if (IS(SIZE_ONE))
        return DOES(ACTION_ALARM);
    return IS(QUORUM_YES) ? DOES(ACTION_REFUSE_CLIENTS, ACTION_REJOIN)
                          : DOES(ACTION_RUN);
}

static bool serves_only_as_a_member(const struct startup_facts *f,
                                    enum startup_action a)
{
    if (IS(ID_DIVERGED))
        return DOES(ACTION_EXIT);
    return IS(ID_REMOVED)
               ? DOES(ACTION_ASK, ACTION_WAIT, ACTION_REJOIN, ACTION_LEAVE)
               : !DOES(ACTION_LEAVE);
}

static bool acts_once_on_instructions(const struct startup_facts *f,
                                      enum startup_action a)
{
    bool left_over = IS(PEERS_UNASKED) ||
                     (IS(QUORUM_YES) && !IS(PEERS_SILENT, PEERS_UNLISTED));

    if (DOES(ACTION_RECOVER))
        return IS(INSTRUCTION_RECOVER) && !IS(PEERS_UNASKED, QUORUM_YES);
    if (DOES(ACTION_FORCE))
        return IS(INSTRUCTION_FORCE) && !left_over;
    if (DOES(ACTION_IGNORE_FORCE) &&
        !(IS(INSTRUCTION_FORCE) && (left_over || IS(WAL_NONE))))
        return false;
    /* A member never runs with an instruction that could act later. */
    return IS(INSTRUCTION_NONE) ? !DOES(ACTION_IGNORE_FORCE)
                                : DOES(ACTION_ASK, ACTION_IGNORE_FORCE,
                                       ACTION_CANCEL_REJOIN, ACTION_EXIT);
}

static bool resumes_every_step(const struct startup_facts *f,
                               enum startup_action a)
{
    if (DOES(ACTION_ASK, ACTION_WAIT))
        return IS(PEERS_UNASKED) == DOES(ACTION_ASK);
    /* The file of a rejoin may be the only sign of a half-moved WAL. */
    if (DOES(ACTION_CANCEL_REJOIN))
        return IS(REJOIN_PENDING) && !IS(WAL_DAMAGED);
    return IS(REJOIN_NONE) || !DOES(ACTION_RUN, ACTION_FOUND, ACTION_JOIN,
                                    ACTION_FORCE, ACTION_RECOVER);
}

static bool has_no_dead_end(const struct startup_facts *f,
                            enum startup_action a)
{
    bool sound = IS(WAL_UNUSED, WAL_SOUND) && IS(STORE_SOUND) && IS(ID_VALID);

    if (DOES(ACTION_FOUND))
        return IS(PEERS_SILENT, PEERS_UNLISTED, PEERS_EXPECTING) ||
               IS(AUTO_OFF);
    if (!IS(AUTO_ON) || !IS(PEERS_OFFERING) || !IS(QUORUM_YES) ||
        IS(WAL_FOREIGN, ID_DIVERGED, INSTRUCTION_RECOVER, SIZE_ONE))
        return true;
    return DOES(ACTION_REJOIN, ACTION_IGNORE_FORCE) ||
           (DOES(ACTION_RUN) && sound) ||
           (DOES(ACTION_REPAIR) && IS(REPAIR_POSSIBLE)) ||
           (DOES(ACTION_REFUSE_CLIENTS) && IS(REPAIR_DELAYED));
}

/* A member waits only where the others' return would let it continue, and does wait there. */
static bool waits_only_for_a_rejoin(const struct startup_facts *f,
                                    enum startup_action a)
{
    bool may_return =
        IS(PEERS_SILENT, PEERS_UNDECIDED, PEERS_OTHER_HISTORY, PEERS_OFFERING);

    if (awaits_resize(f))
        return true;
    if (IS(WAL_NONE) && IS(REJOIN_NONE) && IS(INSTRUCTION_NONE) &&
        IS(INITIAL_NEW) && (IS(RESIZE_OFF) || IS(BACKUP_NONE)) &&
        IS(PEERS_SILENT, PEERS_UNLISTED, PEERS_EXPECTING, PEERS_OTHER_CLUSTER))
        return DOES(ACTION_FOUND);
    if (IS(WAL_UNCHECKED) && IS(INSTRUCTION_NONE) && IS(QUORUM_NO))
        return DOES(ACTION_ASK, ACTION_WAIT);
    if (DOES(ACTION_WAIT))
        return may_return && IS(AUTO_ON, REJOIN_PENDING) &&
               (!IS(ID_REMOVED) || IS(PEERS_OFFERING));
    return !DOES(ACTION_EXIT) || !may_return ||
           IS(WAL_NONE, WAL_FOREIGN, PHASE_RUNNING, AUTO_OFF, SIZE_ONE,
              QUORUM_YES) ||
           !IS(INSTRUCTION_NONE);
}

/* A member under `chorad cluster start` joins only as the learner that was added for it,
 * and founds no cluster beside a running one or over a backup. */
static bool follows_the_resize(const struct startup_facts *f,
                               enum startup_action a)
{
    if (DOES(ACTION_LIST_BACKUP))
        return IS(RESIZE_ON) && IS(BACKUP_UNLISTED);
    if (IS(RESIZE_OFF, WAL_FOREIGN) || !IS(INSTRUCTION_NONE))
        return true;
    if (IS(PEERS_ADDED) && IS(QUORUM_YES))
        return IS(WAL_NONE) && IS(REJOIN_NONE) ? DOES(ACTION_JOIN)
                                               : DOES(ACTION_REJOIN);
    if (awaits_resize(f))
        return DOES(ACTION_WAIT);
    return !DOES(ACTION_FOUND) || IS(PEERS_EXPECTING, BACKUP_NONE);
}

/* A member gives up its data for a restore only, and joins it only without that data. */
static bool follows_the_restore(const struct startup_facts *f,
                                enum startup_action a)
{
    if (!IS(PEERS_RESTORED) || IS(WAL_FOREIGN, ID_DIVERGED))
        return !DOES(ACTION_FOLLOW_RESTORE);
    if (!IS(WAL_NONE))
        return DOES(ACTION_FOLLOW_RESTORE);
    return IS(REJOIN_PENDING) ? DOES(ACTION_CANCEL_REJOIN) : DOES(ACTION_JOIN);
}

/* startup.c and monitor.c each carry out only these. */
static bool fits_the_phase(const struct startup_facts *f, enum startup_action a)
{
    return IS(PHASE_STARTUP)
               ? !DOES(ACTION_REFUSE_CLIENTS, ACTION_ALARM, ACTION_LEAVE)
               : !DOES(ACTION_LIST_BACKUP, ACTION_IGNORE_FORCE,
                       ACTION_CANCEL_REJOIN, ACTION_FOUND, ACTION_JOIN,
                       ACTION_FORCE, ACTION_RECOVER);
}

/* Each rule has a wrong row that it must catch. */
static const struct rule {
    bool (*holds)(const struct startup_facts *f, enum startup_action a);
    struct startup_row plant;
} rules[] = {
    {votes_only_with_its_wal,
     {{WAL_BEHIND, STORE_SOUND, QUORUM_NO}, ACTION_RUN, "rule 1"}},
    {votes_only_with_its_wal,
     {{WAL_UNCHECKED, QUORUM_NO}, ACTION_REPAIR, "rule 1"}},
    {keeps_the_last_copy,
     {{WAL_DAMAGED, AUTO_ON, PEERS_OFFERING}, ACTION_REJOIN, "rule 2"}},
    {replaces_no_sound_member,
     {{WAL_SOUND, AUTO_ON, PEERS_OFFERING, QUORUM_YES},
      ACTION_REJOIN,
      "rule 3"}},
    {keeps_a_fault_local,
     {{STORE_BAD_RECORD, REPAIR_FAILED}, ACTION_ALARM, "rule 4"}},
    {serves_only_as_a_member,
     {{ID_REMOVED, PEERS_SILENT}, ACTION_RUN, "rule 5"}},
    {acts_once_on_instructions,
     {{WAL_SOUND, INSTRUCTION_RECOVER}, ACTION_RECOVER, "rule 6"}},
    {acts_once_on_instructions,
     {{INSTRUCTION_RECOVER, QUORUM_YES}, ACTION_IGNORE_FORCE, "rule 6"}},
    {resumes_every_step,
     {{WAL_NONE, REJOIN_PENDING, PEERS_SILENT}, ACTION_FOUND, "rule 7"}},
    {has_no_dead_end,
     {{STORE_UNUSABLE, REPAIR_IMPOSSIBLE}, ACTION_EXIT, "rule 8"}},
    {waits_only_for_a_rejoin,
     {{WAL_DAMAGED, AUTO_OFF}, ACTION_WAIT, "the rule for waits"}},
    {follows_the_resize,
     {{WAL_NONE, PEERS_SILENT}, ACTION_FOUND, "the rule for a resize"}},
    {follows_the_restore,
     {{WAL_SOUND, PEERS_OTHER_HISTORY}, ACTION_FOLLOW_RESTORE, "rule 10"}},
    {follows_the_restore,
     {{WAL_NONE, PEERS_RESTORED}, ACTION_FOUND, "rule 10"}},
    {fits_the_phase, {{PHASE_RUNNING, WAL_UNUSED}, ACTION_FOUND, "the phase"}},
};

/* Rule 10 takes the place of the others. */
static bool applies(const struct rule *rule, const struct startup_facts *f)
{
    return !IS(PEERS_RESTORED) || rule->holds == follows_the_restore ||
           rule->holds == fits_the_phase;
}

/* ---- tests ---- */

static void fail_with_facts(const char *rule, const struct startup_facts *f,
                            const struct startup_row *row)
{
    for (size_t group = 0; group < STARTUP_GROUPS; group++)
        print_message("%s ",
                      fact_names[STARTUP_GROUP(group) + f->offsets[group]]);
    fail_msg("row %td (%s) breaks %s", row - startup_table + 1,
             action_names[row->action], rule);
}

static void every_combination_keeps_the_rules(void **state)
{
    struct startup_facts f = {0};
    bool used[64] = {false};

    (void)state;
    assert_true(startup_table_rows <= COUNT(used));
    do {
        const struct startup_row *row;

        if (!can_occur(&f))
            continue;
        row = startup_decide(&f);
        used[row - startup_table] = true;
        for (size_t i = 0; i < COUNT(rules); i++)
            if (applies(&rules[i], &f) && !rules[i].holds(&f, row->action))
                fail_with_facts(rules[i].plant.reason, &f, row);
    } while (next_facts(&f));
    for (size_t i = 0; i < startup_table_rows; i++)
        if (!used[i])
            fail_msg("no facts reach row %zu", i + 1);
}

static void every_rule_catches_its_wrong_row(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(rules); i++) {
        const struct startup_row *plant = &rules[i].plant;
        struct startup_facts f = {0};

        while (!startup_matches(plant, &f) || !can_occur(&f) ||
               !applies(&rules[i], &f) || rules[i].holds(&f, plant->action))
            if (!next_facts(&f))
                fail_msg("%s accepts its wrong row", plant->reason);
    }
}

static void print_table(struct buf *out)
{
    buf_printf(out, "| Facts | Action | Reason |\n|---|---|---|\n");
    for (size_t i = 0; i < startup_table_rows; i++) {
        const struct startup_row *row = &startup_table[i];
        const enum startup_fact *when = row->when;

        buf_printf(out, "| %s", when[0] == 0 ? "any" : fact_names[when[0]]);
        for (size_t k = 1; k < STARTUP_CONDITIONS_MAX && when[k] != 0; k++)
            if (when[k] / STARTUP_GROUP_SIZE ==
                when[k - 1] / STARTUP_GROUP_SIZE)
                buf_printf(out, "/%s", strchr(fact_names[when[k]], '_') + 1);
            else
                buf_printf(out, ", %s", fact_names[when[k]]);
        /* The remedy follows a semicolon. */
        buf_printf(out, " | %s | %.*s |\n",
                   action_names[row->action] + strlen("ACTION_"),
                   (int)strcspn(row->reason, ";"), row->reason);
    }
}

static void the_manual_prints_the_table(void **state)
{
    (void)state;
    assert_manual_has_table(STARTUP_PAGE, print_table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_combination_keeps_the_rules),
        cmocka_unit_test(every_rule_catches_its_wrong_row),
        cmocka_unit_test(the_manual_prints_the_table),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
