/* The writes that a leaderless keyspace has, and their properties. */
#ifndef Q_NODE_LEADERLESS_ROUNDS_WRITE_OPS_H
#define Q_NODE_LEADERLESS_ROUNDS_WRITE_OPS_H

#include "core/leaderless/crdt/crdt.h"
#include "db/op.h"

struct write_op {
    /* It changes a part of a value of this kind, and replies with a number; else CRDT_NOTHING. */
    enum crdt_kind changes;
    uint8_t value_arg; /* The argument that holds the value; 0 = none. */
    bool deletes;      /* Without a value it deletes the key. */
    bool overwrites;   /* It replaces any string without reading it. */
    bool takes_expiry;
    bool has_context; /* Its second argument names the siblings that it replaces. */
    bool merges;      /* It adds to a value that merges. */
    bool removes_elements;
};

/* All false for an operation that is no such write. */
const struct write_op *write_op_of(enum op op);

#endif
