/* What this version can't do is refused rather than ignored; what it has no
 * use for is said. */
#include "flags.h"

#include "chorad/base/mem.h"
#include "chorad/config.h"
#include "gates.h"

#include <stdlib.h>
#include <string.h>

static int refuse_setting(struct errmsg *msg, const char *what)
{
    return err_set(msg, ERR_UNSUPPORTED, "\"%s\" is not supported yet", what);
}

static bool is_text_flag(const struct flag *flag)
{
    return flag->type == FLAG_STR || flag->type == FLAG_STATE;
}

/* A flag with some value that works: the one given is named. */
static int refuse_flag(const struct flag *flag, struct config *config,
                       struct errmsg *msg)
{
    char *what = is_text_flag(flag) && flag->def[0] != '\0'
                     ? mem_printf("--%s=%s", flag->name,
                                  *(char **)flag_field(flag, config))
                     : mem_printf("--%s", flag->name);
    int err = refuse_setting(msg, what);

    free(what);
    return err;
}

static int check_table(struct config *config, struct config *defaults,
                       struct errmsg *msg)
{
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];

        /* A flag set to its default asks for nothing. */
        if (flag_equal(flag, config, defaults))
            continue;
        if (flag->status == FLAG_NOT_YET)
            return refuse_flag(flag, config, msg);
        if (flag->status == FLAG_NO_EFFECT)
            config_note(config, LOG_WARN, "setting has no effect", "flag",
                        flag->name);
    }
    return 0;
}

/* The others name what chorad has in another way, or always does. */
static bool gate_has_effect(size_t gate)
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

static void check_gates(struct config *config, const struct config *defaults)
{
    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++) {
        if (config->gates.on[i] != defaults->gates.on[i] && !gate_has_effect(i))
            config_note(config, LOG_WARN, "feature gate has no effect",
                        "feature-gate", gates_name(i));
    }
}

static int check_outputs(const struct config *config, struct errmsg *msg)
{
    for (size_t i = 0; i < config->log_outputs.n; i++) {
        /* Under systemd stderr goes to the journal anyway. */
        if (strcmp(config->log_outputs.items[i], "systemd/journal") == 0)
            return refuse_setting(msg, "--log-outputs=systemd/journal");
    }
    return 0;
}

int config_check_supported(struct config *config, struct errmsg *msg)
{
    struct config defaults;
    int err;

    /* Compared with defaults as they are made, not with texts: "1s" and
     * "1000ms" are the same. */
    config_default(&defaults);
    err = check_table(config, &defaults, msg);
    if (err == 0)
        check_gates(config, &defaults);
    config_close(&defaults);
    if (err == 0)
        err = check_outputs(config, msg);
    return err;
}
