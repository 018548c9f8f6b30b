/* PUBLISH and SPUBLISH: alone, and as part of a transaction or script (db/pubsub/publication.h). */
#ifndef Q_FRONT_RESP_COMMANDS_PUBLISH_H
#define Q_FRONT_RESP_COMMANDS_PUBLISH_H

#include "front/commands.h"

struct slot;

/* Outside a transaction. As the `start` of a handler. */
struct resp_task *start_publish(struct call *call);

/* For a script or transaction. True: it waits for the replies to earlier ones, whose messages are
 * not numbered. */
bool resp_publish_holds(const struct resp_session *resp);
/* Sets the sender of a script or transaction that is about to be submitted. */
void resp_publish_number(struct slot *slot);

/* For every reply of the node. True when it holds publications. They are announced (pubsub/inbox.h)
 * or broadcast once the connection's earlier requests have their replies, and the request's `done`
 * is then called again, with their receiver counts in their place. */
bool resp_publish_committed(struct slot *slot, struct bytes reply);

/* Whether a message of this size can be broadcast now. False after printing why not. */
bool call_can_broadcast(struct call *call, size_t size);

#endif
