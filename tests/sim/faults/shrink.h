/* Ends a run by removing members until one is left. Any member may be removed, and any may
 * take the request. Kills and power failures follow each removal. */
#ifndef SIM_SHRINK_H
#define SIM_SHRINK_H

/* Call it after the verdict, with a sound cluster in the first slots. */
void shrink_run(void);

#endif
