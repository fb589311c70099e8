/* The faults: crashes, stops, pauses, cuts, resets, bad disks, changes of the
 * membership, compactions, leaders told to hand over. */
#ifndef SIM_NEMESIS_H
#define SIM_NEMESIS_H

#include "sim.h"

struct nemesis_settings {
    uint64_t every_ns; /* between two faults, up to twice as long */
    unsigned crash;    /* the weights of the kinds */
    unsigned stop;
    unsigned pause;
    unsigned cut;
    unsigned reset;
    unsigned disk;
    unsigned change;
    unsigned compact;
    unsigned transfer;
    unsigned harm;
    unsigned moment; /* of the moments at which a crash would hurt most */
};
extern struct nemesis_settings nemesis_settings;

void nemesis_start(void);
/* Ends all cuts of the network after this delay. */
void nemesis_heal_after(uint64_t delay_ns);
/* Crashes a running member for a few seconds. A callback for sim_at. */
void nemesis_crash(void *arg);
/* Something is under way that a crash may break. */
void nemesis_moment(const struct life *life);
/* May end the calling member's process before its next system call. */
void nemesis_step(void);
/* No more faults; all that was broken is repaired, who is down comes up. */
void nemesis_end(void);

#endif
