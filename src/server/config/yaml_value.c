/* Converts a YAML value into the setting of one flag. A value of the wrong type
 * is an error. */
#include "yaml_value.h"

#include "chorad/base/units.h"
#include "internal.h"
#include "mistakes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CORE_TAG "tag:yaml.org,2002:"
#define NUMBER_SIZE 96

static const char *const kind_names[] = {
    [KIND_NULL] = "nothing",    [KIND_BOOL] = "a boolean",
    [KIND_NUMBER] = "a number", [KIND_FRACTION] = "a fraction",
    [KIND_STRING] = "a string", [KIND_BINARY] = "binary data",
    [KIND_LIST] = "a list",     [KIND_MAP] = "a section",
};

static bool is_one_of(const char *text, const char *const *words)
{
    for (; *words != NULL; words++) {
        if (strcmp(text, *words) == 0)
            return true;
    }
    return false;
}

static const char *const true_words[] = {"true", "True", "TRUE", "yes",
                                         "Yes",  "YES",  "on",   "On",
                                         "ON",   "y",    "Y",    NULL};
static const char *const false_words[] = {"false", "False", "FALSE", "no",
                                          "No",    "NO",    "off",   "Off",
                                          "OFF",   "n",     "N",     NULL};
static const char *const null_words[] = {"", "~", "null", "Null", "NULL", NULL};

/* For KIND_NUMBER, `out` receives the number in a form that flags accept. */
static enum node_kind read_yaml_number(const char *text, char out[NUMBER_SIZE])
{
    size_t len = 0;
    int64_t n;
    double real;
    char *end;

    if (text[0] == '\0' || strchr("0123456789.+-", text[0]) == NULL ||
        strlen(text) >= NUMBER_SIZE)
        return KIND_STRING;
    for (text += text[0] == '+'; *text != '\0'; text++) {
        if (*text != '_')
            out[len++] = *text;
    }
    out[len] = '\0';
    /* A number that is too large is reported later, as out of range. */
    if (value_int(out, &n) != ERR_INVALID)
        return KIND_NUMBER;
    /* strtod would also accept "-inf" and hexadecimal fractions. */
    if (len == 0 || strspn(out, "0123456789.eE+-") != len)
        return KIND_STRING;
    real = strtod(out, &end);
    if (*end != '\0' || real > 1e80 || real < -1e80)
        return KIND_STRING;
    (void)snprintf(out, NUMBER_SIZE, "%.0f", real);
    return strtod(out, NULL) == real ? KIND_NUMBER : KIND_FRACTION;
}

enum node_kind setting_kind(const struct tree_node *node)
{
    static const char *const typed[] = {CORE_TAG "int", CORE_TAG "float",
                                        CORE_TAG "bool", CORE_TAG "null", NULL};
    char number[NUMBER_SIZE];

    if (node->type != TREE_SCALAR)
        return node->type == TREE_LIST ? KIND_LIST : KIND_MAP;
    if (node->tag != NULL && strcmp(node->tag, CORE_TAG "binary") == 0)
        return KIND_BINARY;
    if (node->tag != NULL ? !is_one_of(node->tag, typed) : !node->plain)
        return KIND_STRING;
    if (is_one_of(node->text, null_words))
        return KIND_NULL;
    if (is_one_of(node->text, true_words) || is_one_of(node->text, false_words))
        return KIND_BOOL;
    return read_yaml_number(node->text, number);
}

static bool is_duration(const struct flag *flag)
{
    return flag->type == FLAG_DURATION || flag->type == FLAG_PERIOD;
}

static enum node_kind kind_wanted(const struct flag *flag)
{
    switch (flag->type) {
    case FLAG_BOOL:
        return KIND_BOOL;
    case FLAG_INT:
    case FLAG_UINT:
    case FLAG_U64:
    case FLAG_U32:
    case FLAG_DURATION:
    case FLAG_PERIOD:
    case FLAG_BYTES:
    case FLAG_MIB:
    case FLAG_SIGNED_BYTES:
        return KIND_NUMBER;
    case FLAG_STRS:
        return KIND_LIST;
    case FLAG_USTRS:
        /* etcd reads host-whitelist as one string with commas. */
        return strcmp(flag->name, "host-whitelist") == 0 ? KIND_STRING
                                                         : KIND_LIST;
    default:
        return KIND_STRING;
    }
}

static const char *kind_advice(enum node_kind wanted, enum node_kind found)
{
    if (wanted == KIND_STRING && found == KIND_LIST)
        return "; separate the items with commas and omit the brackets";
    if (wanted == KIND_STRING && found < KIND_STRING)
        return "; put it in quotes";
    if (wanted == KIND_NUMBER && found == KIND_STRING)
        return "; write it without quotes, units or separators";
    if (wanted == KIND_BOOL)
        return "; write true or false without quotes";
    if (wanted == KIND_LIST)
        return "; write it as [a, b]";
    return "";
}

int setting_wrong_kind(const char *key, const struct tree_node *node,
                       enum node_kind wanted, struct errmsg *msg)
{
    enum node_kind found = setting_kind(node);

    return err_set(msg, ERR_INVALID,
                   "config file line %zu: \"%s\" must be %s, not %s%s",
                   node->line, key, kind_names[wanted], kind_names[found],
                   kind_advice(wanted, found));
}

static int take_list(const struct flag *flag, const struct tree_node *node,
                     struct config *config, struct errmsg *msg)
{
    struct config_strs *field = flag_field(flag, config);
    const struct tree_entry *e;

    for (e = node->entries; e != NULL; e = e->next) {
        if (setting_kind(e->value) != KIND_STRING)
            return setting_wrong_kind(flag_key(flag), e->value, KIND_STRING,
                                      msg);
    }
    strs_close(field);
    for (e = node->entries; e != NULL; e = e->next) {
        mistake_check_value(config, "key", flag_key(flag), e->value->text);
        strs_add(field, e->value->text, strlen(e->value->text));
    }
    if (flag->type == FLAG_USTRS)
        strs_unique(field);
    return 0;
}

static int take_text(const struct flag *flag, const struct tree_node *node,
                     struct config *config, struct errmsg *why)
{
    const char *text = node->text;

    mistake_check_value(config, "key", flag_key(flag), text);
    if (node->tag != NULL && strcmp(node->tag, CORE_TAG "str") != 0)
        config_warn(config, "YAML tag is ignored", "key", flag_key(flag),
                    "Line %zu: the text after the tag is used as the value.",
                    node->line);
    /* For these types, an empty string keeps the default. */
    if (text[0] == '\0' &&
        (flag->type == FLAG_URLS || flag->type == FLAG_ORIGINS ||
         flag->type == FLAG_USTRS || flag->type == FLAG_STATE ||
         flag->type == FLAG_FALLBACK))
        return 0;
    if (flag->type == FLAG_STATE || flag->type == FLAG_V2DEPR) {
        value_str(flag_field(flag, config), text);
        return 0;
    }
    return flag_set(flag, config, text, why);
}

static int take_yaml_number(const struct flag *flag,
                            const struct tree_node *node, struct config *config,
                            struct errmsg *why)
{
    char text[NUMBER_SIZE] = "";
    int64_t *ns = flag_field(flag, config);

    (void)read_yaml_number(node->text, text);
    if (text[0] == '0' && text[1] >= '0' && text[1] <= '7')
        config_warn(config, "number is read as octal", "key", flag_key(flag),
                    "Line %zu: remove the leading zero for a decimal number.",
                    node->line);
    if (!is_duration(flag))
        return flag_set(flag, config, text, why);
    if (value_int(text, ns) < 0)
        return err_set(why, ERR_INVALID, "value out of range");
    if (*ns > 0 && *ns < (int64_t)NS_PER_MS)
        config_warn(config, "duration is less than a millisecond", "key",
                    flag_key(flag),
                    "Line %zu: a number means nanoseconds. Add a unit, as in "
                    "%ss.",
                    node->line, text);
    return 0;
}

int setting_read(const struct flag *flag, const struct tree_node *node,
                 struct config *config, struct errmsg *msg)
{
    enum node_kind wanted = kind_wanted(flag);
    enum node_kind kind = setting_kind(node);
    bool has_unit = is_duration(flag) || flag_is_size(flag);
    struct errmsg why = {0};
    int err = 0;

    if (kind == KIND_NULL)
        return 0;
    /* A fraction such as 1.5 lacks a unit. It is parsed as a string, so that
     * the flag's own error message explains this. */
    if (has_unit && kind == KIND_FRACTION)
        kind = KIND_STRING;
    if (kind != wanted && !(has_unit && kind == KIND_STRING))
        return setting_wrong_kind(flag_key(flag), node, wanted, msg);
    config->set[flag_index(flag)] = true;
    if (kind == KIND_LIST)
        return take_list(flag, node, config, msg);
    if (kind == KIND_BOOL)
        *(bool *)flag_field(flag, config) = is_one_of(node->text, true_words);
    else if (kind == KIND_NUMBER)
        err = take_yaml_number(flag, node, config, &why);
    else
        err = take_text(flag, node, config, &why);
    if (err < 0)
        return err_set(msg, ERR_INVALID,
                       "config file line %zu: invalid value for \"%s\": %s",
                       node->line, flag_key(flag), why.text);
    return 0;
}
