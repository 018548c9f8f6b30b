/* Checks and converts the consistency levels that requests ask for, in any protocol. */
#ifndef Q_FRONT_REQUEST_LEVEL_H
#define Q_FRONT_REQUEST_LEVEL_H

#include "db/request.h"
#include "node/control/health/local_status.h"

/* Returns whether the keyspace's engine supports the level, and its minimum level (`floor`) allows
 * it. */
bool request_level_is_possible(const struct cluster_keyspace *keyspace,
                               bool writes,
                               enum cluster_level level);

/* request_levels_print lists the possible levels, such as "one, causal". */
#define REQUEST_LEVELS_SIZE 96
void request_levels_print(const struct cluster_keyspace *keyspace,
                          bool writes,
                          char out[REQUEST_LEVELS_SIZE]);

/* Convert between the cluster map's level and a request's level. LEVEL_DEFAULT becomes the
 * keyspace's level. */
enum level request_level_of(enum cluster_level level);
enum cluster_level request_level_named(const struct cluster_keyspace *keyspace, enum level level);

#endif
