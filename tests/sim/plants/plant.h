/* Declares plants: deliberate bugs that the simulation must find. A plant wraps a function
 * of the member, and behaves as the real function unless `--plant` names it. */
#ifndef SIM_PLANT_H
#define SIM_PLANT_H

#include <stdbool.h>

/* What a run needs before it can show a plant. Other runs have these by chance. A plant with
 * a focus runs without the services, backup, harm and phases that it does not name. */
enum plant_focus {
    FOCUS_SERVICES = 1 << 0,
    FOCUS_AUTH = 1 << 1,
    FOCUS_SENDERS = 1 << 2,
    FOCUS_SMALL_LIMITS = 1 << 3,
    FOCUS_SLOW_CLIENTS = 1 << 4,
    FOCUS_BACKUP = 1 << 5,
    FOCUS_BACKUP_GAPS = 1 << 6,
    FOCUS_BACKUP_LOSSES = 1 << 7,
    FOCUS_REJOIN = 1 << 8,
    FOCUS_ELECTIONS = 1 << 9,  /* leaders are cut off */
    FOCUS_HANDOVERS = 1 << 10, /* leadership moves often */
    FOCUS_IDLE = 1 << 11,      /* few writes */
    FOCUS_BAD_DISKS = 1 << 12,
    FOCUS_LEASES = 1 << 13,
    FOCUS_COMPACTIONS = 1 << 14,
    FOCUS_WAL_VOLUME = 1 << 15,
    FOCUS_OLD_QUORUM = 1 << 16, /* old members return before a recovery */
    /* The kinds of harm. */
    FOCUS_FLIP_STORE = 1 << 17,
    FOCUS_ZERO_WAL = 1 << 18,
    FOCUS_DROP_CACHE = 1 << 19,
    FOCUS_EMPTY = 1 << 20,
    FOCUS_ROLL_BACK = 1 << 21,
    FOCUS_SWAP = 1 << 22,
    FOCUS_CLONE = 1 << 23,
    /* The phases after the faults. A run with one of these has few faults. */
    FOCUS_QUOTA = 1 << 24,
    FOCUS_MINORITY = 1 << 25,
    FOCUS_SLOW_DISKS = 1 << 26,
    FOCUS_REFOUND = 1 << 27,
    FOCUS_RECOVER = 1 << 28,
    FOCUS_FORCE = 1 << 29,
    FOCUS_RESTORE = 1 << 30,
};

/* Another phase. An enumerator cannot have this bit. */
#define FOCUS_SHRINK (1U << 31)
#define FOCUS_DISASTER (FOCUS_RECOVER | FOCUS_FORCE | FOCUS_RESTORE)
#define FOCUS_PHASES                                                           \
    (FOCUS_QUOTA | FOCUS_MINORITY | FOCUS_SLOW_DISKS | FOCUS_REFOUND |         \
     FOCUS_DISASTER | FOCUS_SHRINK)

struct plant {
    const char *name;
    const char *what;
    /* Words from the message of the rule that must find it, or from the condition of an
     * assertion. "|" separates the messages of a rule that is checked in several places. */
    const char *rule;
    unsigned focus; /* a mask of enum plant_focus */
    bool on;
    struct plant *next;
};

void plant_add(struct plant *plant);

/* Defines `variable`, whose field `on` tells whether this run has the bug. The other
 * arguments are its first fields; `focus` is optional. */
#define PLANT(variable, ...)                                                   \
    static struct plant variable;                                              \
    __attribute__((constructor)) static void add_##variable(void)              \
    {                                                                          \
        plant_add(&(variable));                                                \
    }                                                                          \
    static struct plant variable = {__VA_ARGS__}

/* Returns false if there is no plant of that name. */
bool plant_choose(const char *name);
/* Returns the chosen plant's name, or NULL. */
const char *plant_name(void);
/* Returns the chosen plant's rule. */
const char *plant_rule(void);
/* Returns whether a plant is chosen, and this failure is that of its rule. */
bool plant_is_found_by(const char *failure);
/* Returns whether the chosen plant has any focus of this mask. */
bool plant_needs(unsigned focus);
bool plant_has_focus(void);
/* Like sim_chance, but certain if the plant needs the focus. */
bool plant_chance(unsigned focus, unsigned permille);
/* The same for a costly part of a run, which is left out if the plant has another focus. */
bool plant_part_chance(unsigned focus, unsigned permille);
void plant_list(void);

#endif
