/* Levels that a request may ask for, in whatever protocol. */
#ifndef Q_FRONT_REQUEST_LEVEL_H
#define Q_FRONT_REQUEST_LEVEL_H

#include "db/request.h"
#include "node/control/health/local_status.h"

/* In this keyspace: its engine has it, and its floor allows it. */
bool request_level_is_possible(const struct cluster_keyspace *keyspace,
                               bool writes,
                               enum cluster_level level);

/* All that are, as "one, causal". */
#define REQUEST_LEVELS_SIZE 96
void request_levels_print(const struct cluster_keyspace *keyspace,
                          bool writes,
                          char out[REQUEST_LEVELS_SIZE]);

/* As the node knows it, and back; LEVEL_DEFAULT is the keyspace's. */
enum level request_level_of(enum cluster_level level);
enum cluster_level request_level_named(const struct cluster_keyspace *keyspace, enum level level);

#endif
