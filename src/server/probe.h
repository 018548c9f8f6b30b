/* The liveness probe of a container: a local socket that the serving loop answers.
 *
 * A health check inside a container cannot know the profile, ports and credentials that the node
 * was started with. This socket needs none of them. It is in the abstract namespace, so it needs no
 * writable directory and vanishes with the process; its address includes the mount namespace, so
 * containers that share a network do not answer for each other. It reads nothing and says "ok".
 */
#ifndef Q_SERVER_PROBE_H
#define Q_SERVER_PROBE_H

#include "net/loop.h"

#define PROBE_NAME_SIZE 64

struct probe;

/* False, with a sentence in `error`, when the name is too long. */
bool probe_name_check(const char *name, char *error, size_t error_size);

/* NULL when `name` is empty, or the socket cannot be opened, which is logged: the node serves all
 * the same. The caller owns it. */
struct probe *probe_new(struct loop *loop, const char *name);
/* Before loop_free. NULL is fine. */
void probe_free(struct probe *probe);

/* Asks the node that has this name. False: `error` says why it does not count as alive. */
bool probe_ask(const char *name, int timeout_ms, char *error, size_t error_size);

#endif
