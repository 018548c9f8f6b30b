/* Reports the running scripts to an operator. All bytes are borrowed until the next event or turn.
 */
#ifndef Q_NODE_ROUTER_SCRIPTS_RUNNING_SCRIPTS_H
#define Q_NODE_ROUTER_SCRIPTS_RUNNING_SCRIPTS_H

#include "base/bytes.h"
#include "core/cluster/map.h"
#include "node/parts.h"

struct running_script {
    keyspace_id keyspace;
    bool is_function;
    struct bytes name; /* The script's SHA-1, or the function's name. */
    struct bytes key;  /* The first declared key; may be empty. */
    uint64_t ms;
};

/* Lists the long-running scripts, oldest first. Returns their number, at most `room`. */
size_t node_running_scripts(const struct router *router, struct running_script *out, size_t room);

#endif
