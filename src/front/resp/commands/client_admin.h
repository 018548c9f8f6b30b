/* CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE: the subcommands that act on other connections.
 *
 * A stand-alone listener presents the cluster as one server, so there these commands cover all
 * nodes. PAUSE and UNPAUSE do so on any listener. The command line is broadcast, each node applies
 * it to its own connections, and the answers are added up (docs/formats/peer-messages.md). On a
 * node that has no cluster map yet they cover only that node.
 */
#ifndef Q_FRONT_RESP_COMMANDS_CLIENT_ADMIN_H
#define Q_FRONT_RESP_COMMANDS_CLIENT_ADMIN_H

#include "front/commands.h"

struct front;

/* The first byte of the broadcast. */
#define CLIENT_ADMIN_TAG 'C'
/* Its flags. */
#define CLIENT_ADMIN_AS_REDIS 1U
#define CLIENT_ADMIN_REMINDER 2U /* A node repeats its pause (pause.h). */

/* Returns whether start_client_admin serves this call of CLIENT, instead of its `answer`
 * handler. */
bool client_admin_covers_cluster(const struct call *call);
struct resp_task *start_client_admin(struct call *call);
/* Appends the broadcast for the command with these words. */
void client_admin_print(
    struct buf *message, uint8_t flags, uint64_t caller, const struct bytes *words, size_t count);
/* Appends this node's answer, of about `room` bytes at most; nothing if the message is malformed.
 */
void client_admin_receive(struct front *front,
                          struct bytes message,
                          size_t room,
                          struct buf *answer);

#endif
