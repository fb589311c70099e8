/* Translates the flags and values of older etcd versions into current settings,
 * and warns about each one. */
#include "legacy.h"

#include "chorad/base/mem.h"
#include "flags.h"
#include "gates.h"
#include "internal.h"

#include <stdlib.h>
#include <string.h>

#define DEPRECATED "flag is deprecated"

static void *legacy_field(struct config *config, const char *name)
{
    return flag_field(flag_find(name, strlen(name)), config);
}

static void apply_renamed(struct config *config, const struct flag *flag)
{
    const struct flag *successor = flag_find(flag->note, strlen(flag->note));

    if (config->set[flag_index(successor)]) {
        config_warn(config, DEPRECATED, "flag", flag->name,
                    "It is ignored because --%s is also set. Remove it.",
                    successor->name);
        return;
    }
    config_warn(config, DEPRECATED, "flag", flag->name, "Use --%s instead.",
                successor->name);
    flag_swap(flag, successor, config);
    config->set[flag_index(successor)] = true;
}

static void apply_gate(struct config *config, const struct flag *flag)
{
    const struct flag *gates =
        flag_find("feature-gates", strlen("feature-gates"));
    bool on = *(bool *)flag_field(flag, config);
    int gate = gates_find(flag->note);

    if (config->gates.given[gate]) {
        config_warn(config, DEPRECATED, "flag", flag->name,
                    "It is ignored because --feature-gates also sets %s. "
                    "Remove it.",
                    flag->note);
        return;
    }
    config_warn(config, DEPRECATED, "flag", flag->name,
                "Use --feature-gates=%s=%s instead.", flag->note,
                on ? "true" : "false");
    config->gates.on[gate] = on;
    config->gates.given[gate] = true;
    config->set[flag_index(gates)] = true;
}

static void apply_flag(struct config *config, const struct flag *flag)
{
    if (flag->status == FLAG_RENAMED)
        apply_renamed(config, flag);
    else if (flag->status == FLAG_GATE)
        apply_gate(config, flag);
    else
        config_warn(config, DEPRECATED, "flag", flag->name, "%s", flag->note);
}

static void apply_logging(struct config *config)
{
    /* The --debug flag of etcd 3.4 overrides --log-level. */
    if (*(bool *)legacy_field(config, "debug"))
        value_str(&config->log_level, "debug");
    if (strcmp(config->logger, "capnslog") == 0) {
        config_warn(config, DEPRECATED, "flag", "logger",
                    "The capnslog format is not supported. Use "
                    "--log-format=console for plain text logs.");
        value_str(&config->logger, "zap");
    }
}

/* The texts are etcd's. They are logged even if the value is the default. */
static void note_deprecated(struct config *config)
{
    if (config_is_set(config, "max-snapshots"))
        config_note(config, LOG_WARN,
                    "--max-snapshots is deprecated in 3.6 and will be "
                    "decommissioned in 3.8.",
                    NULL, NULL);
    if (config_is_set(config, "v2-deprecation"))
        config_note(config, LOG_WARN,
                    "--v2-deprecation is deprecated and scheduled for removal "
                    "in v3.8. The default value is enforced, ignoring user "
                    "input.",
                    NULL, NULL);
    value_str(&config->v2_deprecation, "write-only");
}

int legacy_apply(struct config *config, struct errmsg *msg)
{
    const char *proxy = *(char **)legacy_field(config, "proxy");

    for (size_t i = 0; i < flag_count; i++) {
        if (config->set[i] && flag_is_legacy(&flag_table[i]))
            apply_flag(config, &flag_table[i]);
    }
    apply_logging(config);
    note_deprecated(config);
    if (proxy[0] != '\0' && strcmp(proxy, "off") != 0)
        return err_set(msg, ERR_INVALID,
                       "--proxy=%s is not supported: chorad has no v2 proxy "
                       "and would start a separate cluster. Point clients at "
                       "the members, or run \"etcd gateway\" or \"etcd "
                       "grpc-proxy\". To run a member, remove --proxy",
                       proxy);
    return 0;
}

int legacy_check_bootstrap(const struct config *config, struct errmsg *msg)
{
    const struct flag *flag = flag_find("discovery", strlen("discovery"));
    const struct config_discovery *discovery = &config->discovery;

    if (config->legacy[flag_index(flag)].text[0] == '\0' ||
        config_is_set(config, "initial-cluster") || discovery->srv[0] != '\0' ||
        discovery->endpoints.n > 0)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "--discovery (v2 discovery) is not supported: this member "
                   "has no data and would start a separate cluster. Use "
                   "--initial-cluster, --discovery-srv, or "
                   "--discovery-endpoints with --discovery-token");
}
