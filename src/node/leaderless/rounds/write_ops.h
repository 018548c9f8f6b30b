/* The table of write operations that leaderless keyspaces support, and their properties. */
#ifndef Q_NODE_LEADERLESS_ROUNDS_WRITE_OPS_H
#define Q_NODE_LEADERLESS_ROUNDS_WRITE_OPS_H

#include "core/leaderless/crdt/crdt.h"
#include "db/op.h"

struct write_op {
    /* The kind of CRDT value whose parts the operation changes, replying with a number;
     * CRDT_NOTHING for other operations. */
    enum crdt_kind changes;
    uint8_t value_arg; /* The argument that holds the value; 0 = none. */
    bool deletes;      /* Deletes the key if no value is given. */
    bool overwrites;   /* Replaces any string without reading it. */
    bool takes_expiry;
    bool has_context; /* The second argument names the siblings (concurrent values) to replace. */
    bool merges;      /* Adds to a CRDT value. */
    bool removes_elements;
};

/* Returns the properties of `op`; all zero if it is not a leaderless write. */
const struct write_op *write_op_of(enum op op);

#endif
