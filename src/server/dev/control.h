/* `quorate dev stop|kill|start N...`: acts on single nodes of a running `quorate dev`.
 *
 * A signal alone would not do, because the supervisor restarts a node that dies. So these commands
 * ask the supervisor's fault-injection API (lab.h), or the replica manager, which supervises its
 * own nodes. They find its address and token in a file that only the owner of the cluster can read.
 */
#ifndef Q_SERVER_DEV_CONTROL_H
#define Q_SERVER_DEV_CONTROL_H

#include "server/dev/lab_board.h"
#include "server/dev/layout.h"

#define DEV_CONTROL_FILE      "dev.control"
#define DEV_DIRECTORY_DEFAULT "./quorate-dev"

/* Writes the control file. `board` may be NULL for the replica manager. False: see errno. */
bool dev_control_publish(const char *path,
                         const struct dev_layout *layout,
                         const struct lab_board *board);
/* Finds this user's running cluster in the default directory. Returns its number of nodes, or 0
 * if there is none. `out_port` is the first node's Redis port. */
size_t dev_control_find_nodes(uint16_t *out_port);
/* Whether the operands of `dev` are none, "stop", or a verb with node numbers. */
bool dev_control_accepts(const struct options *options);
/* Carries out such a verb, and waits for its effect. Returns the exit code. */
int dev_control_run(const char *path, const struct options *options);

#endif
