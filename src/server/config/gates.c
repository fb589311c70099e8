/* Parses --feature-gates and exports the gates as metrics. */
#include "gates.h"

#include "chorad/base/mem.h"
#include "chorad/base/metrics.h"
#include "chorad/base/quote.h"
#include "internal.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static const struct gate {
    const char *name;
    bool on;
    const char *stage;
    const char *help;
} gate_table[] = {
#define XX(name, on, stage)                                                    \
    {#name, on, stage, #name "=true|false (" stage " - default=" #on ")"},
    CONFIG_GATE_MAP(XX)
#undef XX
};

void gates_default(struct config_gates *gates)
{
    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++) {
        gates->on[i] = gate_table[i].on;
        gates->given[i] = false;
    }
}

const char *gates_help(size_t i)
{
    return i < CONFIG_GATE_COUNT ? gate_table[i].help : NULL;
}

const char *gates_name(size_t i)
{
    return i < CONFIG_GATE_COUNT ? gate_table[i].name : NULL;
}

bool gates_has_effect(size_t gate)
{
    static const enum config_gate with_effect[] = {
        CONFIG_GATE_CompactHashCheck, CONFIG_GATE_InitialCorruptCheck,
        CONFIG_GATE_LeaseCheckpoint,  CONFIG_GATE_LeaseCheckpointPersist,
        CONFIG_GATE_PriorityRequest,  CONFIG_GATE_StopGRPCServiceOnDefrag,
    };

    for (size_t i = 0; i < sizeof(with_effect) / sizeof(with_effect[0]); i++)
        if (with_effect[i] == gate)
            return true;
    return gate == CONFIG_GATE_AllAlpha || gate == CONFIG_GATE_AllBeta;
}

static void trim_blanks(char **text)
{
    size_t len;

    *text += strspn(*text, " \t\r\n\v\f");
    len = strlen(*text);
    while (len > 0 && isspace((unsigned char)(*text)[len - 1]))
        len--;
    (*text)[len] = '\0';
}

int gates_find(const char *name)
{
    for (int i = 0; i < CONFIG_GATE_COUNT; i++) {
        if (strcmp(gate_table[i].name, name) == 0)
            return i;
    }
    return -1;
}

/* Applies one "name=value". Modifies `pair`. */
static int set_gate(struct config_gates *gates, char *pair, struct errmsg *msg)
{
    char *name = pair;
    char *value = strchr(pair, '=');
    bool on;
    int gate;

    if (value != NULL)
        *value++ = '\0';
    trim_blanks(&name);
    if (value == NULL)
        return err_set(msg, ERR_INVALID, "missing bool value for %s", name);
    trim_blanks(&value);
    if (value_bool(value, &on) < 0) {
        char *quoted = quote_text(value);

        err_set(msg, ERR_INVALID,
                "invalid value of %s=%s, err: strconv.ParseBool: parsing %s: "
                "invalid syntax",
                name, value, quoted);
        free(quoted);
        return ERR_INVALID;
    }
    /* The name is checked after the value, which is etcd's order of errors. */
    gate = gates_find(name);
    if (gate < 0)
        return err_set(msg, ERR_INVALID, "unrecognized feature gate: %s", name);
    gates->on[gate] = on;
    gates->given[gate] = true;
    return 0;
}

/* Applies AllAlpha or AllBeta to the gates of its stage. Call it after the
 * whole list is read. */
static void cover_stage(struct config_gates *gates, enum config_gate all)
{
    if (!gates->given[all])
        return;
    /* A gate that is named explicitly keeps its value, wherever it is in the
     * list. */
    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++) {
        if (i != CONFIG_GATE_AllAlpha && i != CONFIG_GATE_AllBeta &&
            !gates->given[i] &&
            strcmp(gate_table[i].stage, gate_table[all].stage) == 0) {
            gates->on[i] = gates->on[all];
            gates->given[i] = true;
        }
    }
}

int gates_set(struct config_gates *gates, const char *text, struct errmsg *msg)
{
    /* The changes go to a copy, so that an error leaves the gates unchanged. */
    struct config_gates next = *gates;
    struct config_strs pairs = {0};
    int err = 0;

    strs_split(&pairs, text);
    for (size_t i = 0; i < pairs.n && err == 0; i++) {
        /* Empty items are skipped, so a trailing comma is allowed. */
        if (pairs.items[i][0] != '\0')
            err = set_gate(&next, pairs.items[i], msg);
    }
    strs_close(&pairs);
    if (err < 0)
        return err;
    cover_stage(&next, CONFIG_GATE_AllAlpha);
    cover_stage(&next, CONFIG_GATE_AllBeta);
    *gates = next;
    return 0;
}

/* etcd exports a metric with the same name and labels. */
void config_gates_metrics(const struct config_gates *gates)
{
    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++) {
        struct metric_label labels[] = {{"name", gate_table[i].name},
                                        {"stage", gate_table[i].stage}};

        metric_set(metric_gauge("etcd_server_feature_enabled",
                                "1 if the feature gate is enabled.", labels, 2),
                   gates->on[i]);
    }
}
