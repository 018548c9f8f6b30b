/* Sends local reads to a replica at moments that are too short for clients to hit. */
#ifndef Q_SIM_AUDIT_LOCAL_PROBE_H
#define Q_SIM_AUDIT_LOCAL_PROBE_H

#include "base/bytes.h"

struct host;
struct replica;

/* Whether the node answers a local read of the key at once, and without an error. */
bool local_probe_is_served(struct host *host, struct bytes key);
/* A replica that installs a snapshot has only a part of its keys, and must serve no read. */
void local_probe_check_installing(struct host *host, const struct replica *replica);

#endif
