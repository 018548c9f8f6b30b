/* Access control on a simulated node: the production user directory, with a cheap password hash
 * that takes simulated time. Only runs with mixed clients use access control. */
#ifndef Q_SIM_WORLD_HOST_ACCESS_H
#define Q_SIM_WORLD_HOST_ACCESS_H

struct host;

/* Must be called before each turn of the front end. Starts access control once the node has a
 * cluster map. Without a map, which holds the users, access control would delay or refuse commands,
 * and the other workloads do not expect that. */
void host_access_start(struct host *host);
/* Must be called after each turn of the front end. */
void host_access_turn(struct host *host);
/* Must be called after the last session is freed, while the node still exists. */
void host_access_stop(struct host *host);
/* Handler of EVENT_PASSWORD: completes the oldest hashing job. */
void host_access_hashed(struct host *host);

#endif
