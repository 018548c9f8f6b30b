/* Keeps the cells of a process (--cells) in one cluster through `quorate recover zone`. Each cell
 * is told by itself, and any that is told restarts the process. */
#ifndef Q_SERVER_RECOVER_CELLS_H
#define Q_SERVER_RECOVER_CELLS_H

#include "server/config/config.h"

#include <stdatomic.h>

/* Call before a cell restarts the process for a STOP order. Waits a few seconds at most until all
 * cells have theirs: one that had to restart first could no longer show that its data is current.
 * The cells share `stopped`, which starts at 0. */
void recover_cells_await_stop(atomic_uint *stopped, const struct config *config);
/* Call before the cells start. Gives a plan that one cell has stored to the other stopped cells. If
 * the first cell is to rejoin, it sets the other cells' data aside. Returns Q_OK, or an error with
 * a message. */
int recover_cells_align(const struct config *config, char *error, size_t error_size);

#endif
