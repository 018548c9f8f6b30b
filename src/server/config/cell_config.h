/* Derives the settings of one cell from those of its process. Cells are numbered from 0 here, and
 * from 1 in messages and directory names. */
#ifndef Q_SERVER_CONFIG_CELL_CONFIG_H
#define Q_SERVER_CONFIG_CELL_CONFIG_H

#include "server/config/config.h"

/* Returns false, with `error`, if the ports or the path leave no room for the configured number of
 * cells. */
bool cell_config_check(const struct config *process, char *error, size_t error_size);
/* Gives the cell its directory, its ports and its share of each budget. A single cell gets the
 * process's settings unchanged. */
void cell_config_make(const struct config *process, size_t cell, struct config *out_config);

/* Writes the cell's data directory. Returns false if the path does not fit. */
bool cell_config_directory(const struct config *process, size_t cell, char *out, size_t size);
/* Writes the peer address at which other nodes reach the cell. */
void cell_config_address(const struct config *process,
                         size_t cell,
                         char out[NODE_ADDRESS_SIZE_MAX]);
/* Returns the cell that has this peer address, or cell_count if none has. */
size_t cell_config_at(const struct config *process, const char *address);

#endif
