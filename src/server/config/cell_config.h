/* The settings of one cell, made from those of its process. Cells are numbered from 0 here, and
 * from 1 for people. */
#ifndef Q_SERVER_CONFIG_CELL_CONFIG_H
#define Q_SERVER_CONFIG_CELL_CONFIG_H

#include "server/config/config.h"

/* False: the settings leave no room for so many cells, and `error` says why. */
bool cell_config_check(const struct config *process, char *error, size_t error_size);
/* Its directory, its ports and its part of each budget. An only cell has the process's. */
void cell_config_make(const struct config *process, size_t cell, struct config *out_config);

/* False when it does not fit. */
bool cell_config_directory(const struct config *process, size_t cell, char *out, size_t size);
/* Where the other nodes reach it. */
void cell_config_address(const struct config *process,
                         size_t cell,
                         char out[NODE_ADDRESS_SIZE_MAX]);
/* The cell that is reached there; cell_count when none is. */
size_t cell_config_at(const struct config *process, const char *address);

#endif
