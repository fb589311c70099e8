/* Keeps the list of plants. */
#include "plant.h"

#include "sim.h"

#include <stdio.h>
#include <string.h>

static struct plant *plants;
static struct plant **plants_end = &plants;
static const struct plant *chosen;

void plant_add(struct plant *plant)
{
    *plants_end = plant;
    plants_end = &plant->next;
}

bool plant_choose(const char *name)
{
    for (struct plant *plant = plants; plant != NULL; plant = plant->next)
        if (strcmp(plant->name, name) == 0) {
            plant->on = true;
            chosen = plant;
        }
    return chosen != NULL;
}

const char *plant_name(void)
{
    return chosen != NULL ? chosen->name : NULL;
}

const char *plant_rule(void)
{
    return chosen->rule;
}

bool plant_is_found_by(const char *failure)
{
    const char *words = chosen != NULL ? chosen->rule : "";

    while (*words != '\0') {
        size_t len = strcspn(words, "|");

        if (memmem(failure, strlen(failure), words, len) != NULL)
            return true;
        words += len + (words[len] == '|');
    }
    return false;
}

bool plant_needs(unsigned focus)
{
    return chosen != NULL && (chosen->focus & focus) != 0;
}

bool plant_has_focus(void)
{
    return chosen != NULL && chosen->focus != 0;
}

bool plant_chance(unsigned focus, unsigned permille)
{
    return sim_chance(permille) || plant_needs(focus);
}

bool plant_part_chance(unsigned focus, unsigned permille)
{
    return plant_has_focus() ? plant_needs(focus) : sim_chance(permille);
}

/* A plant may name the condition of one of the member's own assertions. */
SIM_WRAP(void, check_failed, const char *cond, const char *file, int line)
{
    SIM_RULE(!plant_is_found_by(cond), "%s:%d: an assertion fails: %s", file,
             line, cond);
    __real_check_failed(cond, file, line);
}

void plant_list(void)
{
    for (const struct plant *plant = plants; plant != NULL; plant = plant->next)
        printf("%-24s %s; found by \"%s\"\n", plant->name, plant->what,
               plant->rule);
}
