/* Keeps the cells of a process (--cells) in one cluster through `quorate recover zone`. Each cell
 * is told by itself, and the first that is told restarts the process. */
#ifndef Q_SERVER_RECOVER_CELLS_H
#define Q_SERVER_RECOVER_CELLS_H

#include "server/config/config.h"

/* Call before the cells start. Gives a plan that one cell has stored to the other stopped cells. If
 * the first cell is to rejoin, it sets the other cells' data aside. Returns Q_OK, or an error with
 * a message. */
int recover_cells_align(const struct config *config, char *error, size_t error_size);

#endif
