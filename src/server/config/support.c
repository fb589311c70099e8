/* Warns about settings that have no effect. */
#include "flags.h"

#include "chorad/config.h"
#include "gates.h"

static void check_table(struct config *config, struct config *defaults)
{
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];

        /* A flag that has its default value needs no warning. */
        if (flag_is_legacy(flag) || flag_equal(flag, config, defaults))
            continue;
        if (flag->status == FLAG_NO_EFFECT)
            config_note(config, LOG_WARN, "setting has no effect", "flag",
                        flag->name);
    }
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

void config_note_no_effect(struct config *config)
{
    struct config defaults;

    /* Parsed values are compared, so that "1s" and "1000ms" are equal. */
    config_default(&defaults);
    check_table(config, &defaults);
    check_gates(config, &defaults);
    config_close(&defaults);
}
