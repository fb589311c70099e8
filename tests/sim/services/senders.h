/* Declares the simulated connections that send requests gradually. */
#ifndef SIM_SERVICES_SENDERS_H
#define SIM_SERVICES_SENDERS_H

struct senders;
struct shard;

/* They send until the run's quiet phase. The result is never freed. */
struct senders *senders_start(struct shard *shard);
/* Call it before the shard closes. */
void senders_stop(struct senders *senders);

#endif
