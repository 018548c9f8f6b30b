/* CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE: the subcommands about other connections.
 *
 * A stand-alone listener is one server, so there they cover all nodes; a pause does on any
 * listener. The command line is broadcast, each node carries it out on its own connections, and the
 * answers are added up (docs/formats/peer-messages.md). Before cluster version 3 they cover one
 * node.
 */
#ifndef Q_FRONT_RESP_COMMANDS_CLIENT_ADMIN_H
#define Q_FRONT_RESP_COMMANDS_CLIENT_ADMIN_H

#include "front/commands.h"

struct front;

/* The first byte of the broadcast. */
#define CLIENT_ADMIN_TAG 'C'

/* Of a call of CLIENT: whether start_client_admin serves it, instead of its `answer` handler. */
bool client_admin_covers_cluster(const struct call *call);
struct resp_task *start_client_admin(struct call *call);
/* Appends this node's answer, of about `room` bytes at most; nothing if the message is malformed.
 */
void client_admin_receive(struct front *front,
                          struct bytes message,
                          size_t room,
                          struct buf *answer);

#endif
