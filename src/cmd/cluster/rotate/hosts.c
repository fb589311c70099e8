/* Compares the CAs that the members have loaded with this host's, and reports their stages.
 *
 * Two hosts can connect as long as each trusts the CA that signs for the other. So a host may
 * switch once all trust the new CAs, and may finish once all have switched. */
#include "internal.h"

#include <inttypes.h>
#include <stdlib.h>

#define ROTATE_COMMAND "chorad cluster rotate-ca"

enum host_stage {
    HAS_OLD,
    TRUSTS_NEW,
    HAS_SWITCHED,
    HAS_FINISHED,
    STAGE_COUNT
};

static uint32_t read_ca_metric(const char *metrics, int ca, const char *role)
{
    char *series = mem_printf(
        "chorad_managed_ca_id{flag=\"%strusted-ca-file\",role=\"%s\"}",
        ca == ROTATION_PEER ? "peer-" : "", role);
    uint32_t id = survey_metric(metrics, series);

    free(series);
    return id;
}

bool rotate_read_metrics(const char *metrics, struct rotation_state *out)
{
    if (metrics == NULL)
        return false;
    for (int ca = 0; ca < ROTATION_CAS; ca++)
        out->cas[ca] = (struct tls_ca_ids){
            .signer = read_ca_metric(metrics, ca, "signer"),
            .next = read_ca_metric(metrics, ca, "next"),
            .previous = read_ca_metric(metrics, ca, "previous")};
    return out->cas[ROTATION_CLIENT].signer != 0;
}

static enum host_stage stage_of_ca(const struct tls_ca_ids *cas,
                                   uint32_t new_id)
{
    if (cas->signer == new_id)
        return cas->previous != 0 ? HAS_SWITCHED : HAS_FINISHED;
    return cas->next == new_id ? TRUSTS_NEW : HAS_OLD;
}

/* Returns how far both CAs of `host` have come toward the newest ones of `goal`. */
static enum host_stage stage_of_host(const struct rotation_state *host,
                                     const struct rotation_state *goal)
{
    enum host_stage least = HAS_FINISHED;

    for (int ca = 0; ca < ROTATION_CAS; ca++) {
        enum host_stage stage =
            stage_of_ca(&host->cas[ca], rotation_newest(&goal->cas[ca]));

        if (stage < least)
            least = stage;
    }
    return least;
}

static const char *why_unknown(const struct surveyed_member *member)
{
    return member->metrics != NULL ? "it runs an older release"
                                   : member->failure.text;
}

/* ---- checks ---- */

static int read_host_cas(const struct surveyed_member *member,
                         struct rotation_state *out, struct errmsg *msg)
{
    if (rotate_read_metrics(member->metrics, out))
        return 0;
    (void)err_set(msg, ERR_UNHEALTHY,
                  "the CAs of %s are unknown (%s); start, upgrade or "
                  "remove that member",
                  member->name, why_unknown(member));
    return ERR_UNHEALTHY;
}

int rotate_check_idle(const struct rotate_command *rotate, struct errmsg *msg)
{
    for (size_t i = 0; i < rotate->survey.count; i++) {
        const struct surveyed_member *member = &rotate->survey.members[i];
        struct rotation_state state;

        if (member->is_self)
            continue;
        if (read_host_cas(member, &state, msg) < 0)
            return ERR_UNHEALTHY;
        if (stage_of_host(&state, &rotate->own) != HAS_FINISHED ||
            stage_of_host(&rotate->own, &state) != HAS_FINISHED)
            return err_set(
                msg, ERR_EXISTS,
                "%s is in the middle of a rotation; \"" ROTATE_COMMAND
                "\" shows the next step",
                member->name);
    }
    return 0;
}

static bool signs_with_next(const struct rotation_state *state,
                            const struct rotation_state *own)
{
    return state->cas[ROTATION_CLIENT].signer ==
               own->cas[ROTATION_CLIENT].next ||
           state->cas[ROTATION_PEER].signer == own->cas[ROTATION_PEER].next;
}

static int check_host_stage(const struct surveyed_member *member,
                            const struct rotation_state *own,
                            enum rotation_step step, struct errmsg *msg)
{
    struct rotation_state state;

    if (read_host_cas(member, &state, msg) < 0)
        return ERR_UNHEALTHY;
    if (step == ROTATION_SWITCH && stage_of_host(&state, own) < TRUSTS_NEW)
        return err_set(msg, ERR_INVALID,
                       "%s does not trust the new CAs; pipe \"" ROTATE_COMMAND
                       " start\" from this host into \"" ROTATE_COMMAND
                       " accept\" there",
                       member->name);
    if (step == ROTATION_FINISH && stage_of_host(&state, own) < HAS_SWITCHED)
        return err_set(msg, ERR_INVALID,
                       "%s still has certificates of the old CAs; run "
                       "\"" ROTATE_COMMAND " switch\" there",
                       member->name);
    if (step == ROTATION_CANCEL && signs_with_next(&state, own))
        return err_set(msg, ERR_INVALID,
                       "%s has already switched to the new CAs; finish the "
                       "rotation instead",
                       member->name);
    return 0;
}

/* This host's member may be stopped, because it renews its certificates at startup. */
int rotate_check_hosts(const struct rotate_command *rotate,
                       enum rotation_step step, struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < rotate->survey.count && err == 0; i++) {
        const struct surveyed_member *member = &rotate->survey.members[i];

        if (!member->is_self || member->metrics != NULL)
            err = check_host_stage(member, &rotate->own, step, msg);
    }
    return err;
}

/* ---- the status ---- */

/* Returns the CAs that the cluster is moving to, which this host may not have yet. */
static struct rotation_state find_goal(const struct rotate_command *rotate)
{
    struct rotation_state goal = rotate->own;

    for (size_t i = 0; i < rotate->survey.count; i++) {
        const struct surveyed_member *member = &rotate->survey.members[i];
        struct rotation_state state;

        if (!member->is_self && rotate_read_metrics(member->metrics, &state) &&
            goal.cas[ROTATION_CLIENT].next == 0 &&
            state.cas[ROTATION_CLIENT].signer ==
                goal.cas[ROTATION_CLIENT].signer &&
            state.cas[ROTATION_CLIENT].next != 0)
            goal = state;
    }
    return goal;
}

/* Appends each host's name to the list of its stage. STAGE_COUNT is for unknown ones. */
static void print_stages(const struct rotate_command *rotate,
                         const struct rotation_state *goal,
                         struct buf names[STAGE_COUNT + 1])
{
    static const char *const texts[STAGE_COUNT] = {
        [HAS_OLD] = "0 of 3: lacks the new CAs",
        [TRUSTS_NEW] = "1 of 3: trusts the old and the new CAs",
        [HAS_SWITCHED] = "2 of 3: has switched, and still trusts the old CAs",
        [HAS_FINISHED] = "3 of 3: trusts only the current CAs"};

    (void)fprintf(rotate->report, "%-20s %-9s %s\n", "HOST", "CLIENT CA",
                  "STAGE");
    for (size_t i = 0; i < rotate->survey.count; i++) {
        const struct surveyed_member *member = &rotate->survey.members[i];
        enum host_stage stage = STAGE_COUNT;
        struct rotation_state state;

        if (rotate_read_metrics(member->metrics, &state)) {
            stage = stage_of_host(&state, goal);
            (void)fprintf(rotate->report, "%-20s %08" PRIx32 "  %s\n",
                          member->name, state.cas[ROTATION_CLIENT].signer,
                          texts[stage]);
        } else {
            (void)fprintf(rotate->report, "%-20s %-9s unknown: %s\n",
                          member->name, "-", why_unknown(member));
        }
        buf_printf(&names[stage], "%s%s", names[stage].len > 0 ? ", " : "",
                   member->name);
    }
}

static void print_next_step(FILE *out, const struct buf names[STAGE_COUNT + 1],
                            bool has_old_clients)
{
    static const char *const steps[HAS_FINISHED] = {
        [HAS_OLD] =
            "pipe \"" ROTATE_COMMAND " start\" from a host that has the "
            "new CAs into \"" ROTATE_COMMAND " accept\"",
        [TRUSTS_NEW] = "run \"" ROTATE_COMMAND " switch\"",
        [HAS_SWITCHED] = "run \"" ROTATE_COMMAND " finish\""};
    int least = HAS_OLD;

    while (least < HAS_FINISHED && names[least].len == 0)
        least++;
    if (least == HAS_FINISHED && names[HAS_FINISHED].len == 0)
        (void)fputs("No host has reported its stage. Run \"" ROTATE_COMMAND
                    "\" again in a few seconds.\n",
                    out);
    else if (least == HAS_FINISHED)
        (void)fputs(
            names[STAGE_COUNT].len > 0
                ? "No rotation is in progress on the hosts that respond.\n"
                : "No rotation is in progress.\n",
            out);
    else if (names[STAGE_COUNT].len > 0)
        (void)fprintf(out,
                      "Next, start, upgrade or remove %.*s, whose stage is "
                      "unknown. Renew no application before that.\n",
                      (int)names[STAGE_COUNT].len,
                      (const char *)names[STAGE_COUNT].data);
    else
        (void)fprintf(out, "Next, %s%s on %.*s.\n",
                      has_old_clients && least != HAS_OLD
                          ? "renew those applications. Then "
                          : "",
                      steps[least], (int)names[least].len,
                      (const char *)names[least].data);
}

int rotate_print_status(const struct rotate_command *rotate, struct errmsg *msg)
{
    const struct rotation_state goal = find_goal(rotate);
    uint32_t ca_id = rotation_newest(&goal.cas[ROTATION_CLIENT]);
    struct buf names[STAGE_COUNT + 1] = {0};
    struct env_list users = {0};
    int err;

    print_stages(rotate, &goal, names);
    if (names[HAS_OLD].len + names[TRUSTS_NEW].len + names[HAS_SWITCHED].len >
        0)
        err = rotate_check_clients(&rotate->survey, ROTATION_SWITCH, ca_id,
                                   &users, msg);
    else
        err = rotate_find_locked_out(&rotate->survey, ca_id, &users, msg);
    rotate_print_clients(rotate->report, &users);
    print_next_step(rotate->report, names, users.count > 0);
    if (users.count > 0)
        err = 0;
    for (size_t i = 0; i <= STAGE_COUNT; i++)
        buf_close(&names[i]);
    env_list_close(&users);
    return err;
}
