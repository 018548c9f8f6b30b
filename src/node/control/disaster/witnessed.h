/* The file `witnessed`: what this node remembers of its peers' starts and promises, for their
 * rollback checks (raft/rollback_driver.h), and its own starts, for its own check.
 *
 * Otherwise only memory has that. When a zone is lost, the survivors are each other's only
 * witnesses, and may all have restarted. `quorate recover zone` restarts them too. So a node stores
 * the file before it stops for that command, and after a peer's start while majorities span zones.
 * Then, or once the file exists, each of its own starts stores it too.
 */
#ifndef Q_NODE_CONTROL_DISASTER_WITNESSED_H
#define Q_NODE_CONTROL_DISASTER_WITNESSED_H

#include "node/parts.h"

#include <stdint.h>

#define WITNESSED_PATH "witnessed"

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int witnessed_store(struct control *control);
/* Call once the replicas have started. A file of another cluster is ignored. */
void witnessed_load(struct control *control);

/* Call when a peer's new process is first heard. */
void witnessed_note_start(struct control *control);
void witnessed_tick(struct control *control);
uint64_t witnessed_deadline(const struct control *control);

#endif
