/* PUBLISH and SPUBLISH, both as plain commands and inside a transaction or script
 * (db/pubsub/publication.h). */
#ifndef Q_FRONT_RESP_COMMANDS_PUBLISH_H
#define Q_FRONT_RESP_COMMANDS_PUBLISH_H

#include "front/commands.h"

struct slot;

/* Starts PUBLISH or SPUBLISH outside a transaction. */
struct resp_task *start_publish(struct call *call);

/* Gives a script or transaction its sender and sequence number, just before it is submitted. */
void resp_publish_number(struct slot *slot);

/* Call with every reply of the node. Returns true if the reply contains publications. These are
 * announced (pubsub/inbox.h) once the connection's earlier requests have their replies. The
 * request's `done` is then called again, with receiver counts in place of the publications. */
bool resp_publish_committed(struct slot *slot, struct bytes reply);

/* Whether a message of this size can be broadcast now. False after printing why not. */
bool call_can_broadcast(struct call *call, size_t size);

#endif
