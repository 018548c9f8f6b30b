/* Local sockets through which a container's health check and stop hook query the node's event loop.
 *
 * Those callers do not know the profile, ports and credentials that the node was started with, and
 * must not depend on DNS. The sockets need none of these. They are in the abstract namespace, so
 * they need no writable directory and vanish with the process. Their addresses include the mount
 * namespace, so containers that share a network do not answer for each other.
 *
 * Each question has its own address, so the node reads nothing and keeps no connection: it writes
 * one line and closes. The liveness socket answers "ok" to anyone. The may-stop socket answers "yes
 * ", "wait " or "no " and a sentence, and only to the node's user and root, because the sentence
 * names keyspaces.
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

/* Opens the liveness socket. The caller owns the result. Returns NULL if `name` is empty or the
 * socket cannot be opened; that failure is logged, and the node still serves. */
struct probe *probe_new(struct loop *loop, const char *name);
/* Like probe_new, for the may-stop socket. `node` is borrowed; NULL = the process serves no
 * replica. */
struct probe *probe_new_may_stop(struct loop *loop, const char *name, const struct node *node);
/* Before loop_free. NULL is fine. */
void probe_free(struct probe *probe);

/* Checks the liveness of the node with this socket name. After false, `text` has the reason. */
bool probe_ask(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE]);
/* Asks whether the node may stop. `text` gets its explanation, or the reason why it did not answer,
 * which counts as STOP_NOT_YET. */
enum stop_check probe_ask_may_stop(const char *name, int timeout_ms, char text[PROBE_TEXT_SIZE]);

#endif
