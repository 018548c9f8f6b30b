/* Access control on a simulated node: the production user directory, with a cheap password hash
 * that takes simulated time. Only runs with mixed clients have it. */
#ifndef Q_SIM_WORLD_HOST_ACCESS_H
#define Q_SIM_WORLD_HOST_ACCESS_H

struct host;

/* Call it before each turn of the front. Access control starts once the node has a cluster map:
 * before that it would hold or refuse commands, which the other workloads do not expect. */
void host_access_start(struct host *host);
/* Call it after the last session, while the node still exists. */
void host_access_stop(struct host *host);
/* EVENT_PASSWORD: the oldest password hash is ready. */
void host_access_hashed(struct host *host);

#endif
