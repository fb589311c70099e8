/* Ends a run with the loss of the quorum, and with one of the manual's remedies: `chorad
 * recover`, --force-new-cluster or a restore from a snapshot or a continuous backup.
 * Members that were given up may return with their old data, and the settings of the
 * remedy stay in place. */
#ifndef SIM_DISASTER_H
#define SIM_DISASTER_H

/* Call it after the verdict, with a sound cluster in the first slots. */
void disaster_run(void);
/* The same, but a snapshot is restored on only a minority. The other members start empty,
 * with --initial-cluster-state=existing. */
void disaster_run_with_joiners(void);

#endif
