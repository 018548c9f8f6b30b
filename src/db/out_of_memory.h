/* Decides which requests get OOM in a keyspace that is over its quota and may evict nothing. */
#ifndef Q_DB_OUT_OF_MEMORY_H
#define Q_DB_OUT_OF_MEMORY_H

#include "db/request.h"

/* Whether the request, or a command of its transaction, adds data. False for scripts, which get OOM
 * only from a command that they call, and for the steps of a transaction across shards, whose
 * coordinator decides. `spare` is scratch space, as for request_all_commands. */
bool request_is_denied_out_of_memory(const struct request *request,
                                     struct bytes *spare,
                                     size_t spare_count);

#endif
