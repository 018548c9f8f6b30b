/* The local sockets by which a container's health check and stop hook ask the serving loop.
 *
 * They cannot know the profile, ports and credentials that the node was started with, and must not
 * depend on DNS. The sockets need none of these. They are in the abstract namespace, so they need
 * no writable directory and vanish with the process; their addresses include the mount namespace,
 * so containers that share a network do not answer for each other.
 *
 * Each question has an address of its own, so the node reads nothing and keeps no connection: it
 * writes one line and closes. Liveness says "ok" to anybody. May-stop says "yes ", "wait " or "no "
 * and a sentence, and only to the node's user and root, because the sentence names keyspaces.
 */
#ifndef Q_SERVER_PROBE_H
#define Q_SERVER_PROBE_H

#include "front/stop_check.h"
#include "net/loop.h"

#define PROBE_NAME_SIZE 64
#define PROBE_TEXT_SIZE 1024

struct probe;

/* False, with a sentence in `error`, when the name is too long. */
bool probe_name_check(const char *name, char *error, size_t error_size);

/* Answers liveness. NULL when `name` is empty, or the socket cannot be opened, which is logged: the
 * node serves all the same. The caller owns it. */
struct probe *probe_new(struct loop *loop, const char *name);
/* Likewise, answers may-stop. `node` is borrowed; NULL = the process serves no replica. */
struct probe *probe_new_may_stop(struct loop *loop, const char *name, const struct node *node);
/* Before loop_free. NULL is fine. */
void probe_free(struct probe *probe);

/* Asks the node that has this name. False: `text` says why it does not count as alive. */
bool probe_ask(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE]);
/* `text` gets the node's sentence, or the reason for its silence, which counts as STOP_NOT_YET. */
enum stop_check probe_ask_may_stop(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE]);

#endif
