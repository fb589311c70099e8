/* Declares plants: deliberate bugs that the simulation must find. A plant wraps a function
 * of the member, and behaves as the real function unless `--plant` names it. */
#ifndef SIM_PLANT_H
#define SIM_PLANT_H

#include <stdbool.h>

struct plant {
    const char *name;
    const char *what;
    /* Words from the message of the rule that must find it, or from the condition of an
     * assertion. "|" separates the messages of a rule that is checked in several places. */
    const char *rule;
    bool on;
    struct plant *next;
};

void plant_add(struct plant *plant);

/* Defines `variable`, whose field `on` tells whether this run has the bug. */
#define PLANT(variable, name, what, rule)                                      \
    static struct plant variable;                                              \
    __attribute__((constructor)) static void add_##variable(void)              \
    {                                                                          \
        plant_add(&(variable));                                                \
    }                                                                          \
    static struct plant variable = {name, what, rule}

/* Returns false if there is no plant of that name. */
bool plant_choose(const char *name);
/* Returns the chosen plant's name, or NULL. */
const char *plant_name(void);
/* Returns the chosen plant's rule. */
const char *plant_rule(void);
/* Returns whether a plant is chosen, and this failure is that of its rule. */
bool plant_is_found_by(const char *failure);
void plant_list(void);

#endif
