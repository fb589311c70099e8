/* Tracks which members have raised NOSPACE or CORRUPT. Alarms change on the loop thread
 * through the Raft log; any thread may call alarms_active. */
#ifndef CHORAD_ALARM_H
#define CHORAD_ALARM_H

#include "chorad/base/err.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>

/* Numbers as on the wire (etcdserverpb.AlarmType). */
enum alarm_type { ALARM_NONE = 0, ALARM_NOSPACE = 1, ALARM_CORRUPT = 2 };

struct alarm {
    uint64_t member_id;
    int32_t type; /* a newer cluster may use types that are unknown here */
};

struct alarms;

/* Loads the alarm bucket. The store must outlive the result. */
int alarms_open(struct store *store, struct alarms **out, struct errmsg *msg);
void alarms_close(struct alarms *alarms);
/* Exchanges the alarms of the two sets, when a snapshot is installed. */
void alarms_swap(struct alarms *alarms, struct alarms *with);

/* Raises and stores an alarm. Returns false if it was already active. */
bool alarms_activate(struct alarms *alarms, struct alarm alarm);
/* Clears an alarm. Returns false if it was not active. */
bool alarms_deactivate(struct alarms *alarms, struct alarm alarm);

/* Copies at most `max` alarms of `type`, or of all types for ALARM_NONE. Returns the
 * number of matching alarms, which may exceed `max`. */
size_t alarms_list(const struct alarms *alarms, int32_t type, struct alarm *out,
                   size_t max);

/* Returns whether any member has raised an alarm of this type. Any thread. */
bool alarms_active(const struct alarms *alarms, enum alarm_type type);

#endif
