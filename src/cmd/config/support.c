/* Refuses unsupported settings and warns about settings that have no effect. */
#include "flags.h"

#include "chorad/config.h"
#include "gates.h"

static int check_table(struct config *config, struct config *defaults,
                       struct errmsg *msg)
{
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];

        /* A flag set to its default asks for nothing. */
        if (flag_is_legacy(flag) || flag_equal(flag, config, defaults))
            continue;
        if (flag->status == FLAG_NOT_YET)
            return err_set(
                msg, ERR_UNSUPPORTED,
                "\"--%s\" is not supported yet; remove it to start the member",
                flag->name);
        if (flag->status == FLAG_NO_EFFECT)
            config_note(config, LOG_WARN, "setting has no effect", "flag",
                        flag->name);
    }
    return 0;
}

static void check_gates(struct config *config, const struct config *defaults)
{
    for (size_t i = 0; i < CONFIG_GATE_COUNT; i++) {
        if (config->gates.on[i] != defaults->gates.on[i] &&
            !gates_has_effect(i))
            config_note(config, LOG_WARN, "feature gate has no effect",
                        "feature-gate", gates_name(i));
    }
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
    return err;
}
