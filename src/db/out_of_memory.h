/* Decides which requests need room: those that a full disk refuses, and those that get OOM in a
 * keyspace that is over its quota and may evict nothing. */
#ifndef Q_DB_OUT_OF_MEMORY_H
#define Q_DB_OUT_OF_MEMORY_H

#include "db/request.h"

/* False if all of the request's commands only remove or move data. `spare` is scratch space for
 * their arguments, as for request_all_commands. */
bool request_adds_data(const struct request *request, struct bytes *spare, size_t spare_count);
/* As request_adds_data, but false for COMMAND_ALLOWS_OOM, for scripts, which get OOM only from a
 * command that they call, and for the steps of a transaction across shards, whose coordinator
 * decides. */
bool request_is_denied_out_of_memory(const struct request *request,
                                     struct bytes *spare,
                                     size_t spare_count);

#endif
