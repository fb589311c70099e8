/* Compares a setting between members. */
#include "internal.h"

bool doctor_list_has(const char *list, const char *item)
{
    size_t len = strcspn(item, ",");

    for (; list != NULL; list = strchr(list, ',')) {
        list += *list == ',';
        if (strncmp(list, item, len) == 0 && strcspn(list, ",") == len)
            return true;
    }
    return false;
}

static bool list_includes(const char *list, const char *items)
{
    while (doctor_list_has(list, items)) {
        items += strcspn(items, ",");
        if (*items == '\0')
            return true;
        items++;
    }
    return false;
}

bool doctor_lists_equal(const char *a, const char *b)
{
    return strcmp(a, b) == 0 || (list_includes(a, b) && list_includes(b, a));
}

static const char *setting_text(struct diagnosis *d,
                                const struct doctor_member *member,
                                const char *const flags[2])
{
    const char *text = "";

    for (size_t i = 0; i < 2 && flags[i] != NULL; i++) {
        const char *value = diagnosis_setting(d, member, flags[i]);

        if (value == NULL)
            return NULL;
        text = diagnosis_format(d, "%s%s--%s=%s", text, i > 0 ? " " : "",
                                flags[i], value[0] != '\0' ? value : "''");
    }
    return text;
}

/* Returns the members that report the same values for `flags` as `member`. If
 * `equal` is false, returns those that report different values. */
static member_set compare_setting(struct diagnosis *d,
                                  const struct doctor_member *member,
                                  const char *const flags[2], bool equal)
{
    member_set rest = set_where(d, member_responds);
    member_set set = 0;
    const struct doctor_member *other;

    while ((other = set_take(d, &rest)) != NULL) {
        bool known = true;
        bool same = true;

        for (size_t i = 0; i < 2 && flags[i] != NULL && known; i++) {
            const char *own = diagnosis_setting(d, member, flags[i]);
            const char *value = diagnosis_setting(d, other, flags[i]);

            known = own != NULL && value != NULL;
            same = same && known && doctor_lists_equal(own, value);
        }
        if (known && same == equal)
            set |= set_of(d, other);
    }
    return set;
}

/* Lists each value that the members in the set have, except that of the current member. */
static const char *describe_others(struct diagnosis *d, member_set set,
                                   const char *const flags[2])
{
    const struct doctor_member *other;
    const char *text = "";

    while ((other = set_take(d, &set)) != NULL) {
        member_set agreeing = compare_setting(d, other, flags, true);

        text = diagnosis_format(
            d, "%s%s%s with %s", text, text[0] != '\0' ? ", and " : "",
            set_names(d, agreeing), setting_text(d, other, flags));
        set &= ~agreeing;
    }
    return text;
}

struct difference diagnosis_difference(struct diagnosis *d,
                                       const char *const flags[2])
{
    member_set differing = compare_setting(d, d->member, flags, false);
    member_set all = differing | compare_setting(d, d->member, flags, true);
    const struct doctor_member *most = NULL;
    const struct doctor_member *member;
    size_t agreeing = 0;

    for (member_set rest = all; (member = set_take(d, &rest)) != NULL;) {
        size_t count = set_count(compare_setting(d, member, flags, true));

        most = count > agreeing ? member : most;
        agreeing = count > agreeing ? count : agreeing;
    }
    if (differing == 0 ||
        (2 * agreeing > set_count(all) ? (differing & set_of(d, most)) == 0
                                       : set_take(d, &all) != d->member))
        return (struct difference){NULL, NULL};
    return (struct difference){
        diagnosis_format(d, "It runs with %s, but %s.",
                         setting_text(d, d->member, flags),
                         describe_others(d, differing, flags)),
        2 * agreeing > d->cluster->member_count ? most : NULL};
}
