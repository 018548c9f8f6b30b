#include "node/leaderless/rounds/write_ops.h"

_Static_assert(CRDT_NOTHING == 0, "rows that leave out `changes` change no part");

static const struct write_op WRITES[OP_FIRST_COMMAND] = {
    [OP_SET] = {.value_arg = 1, .overwrites = true, .takes_expiry = true},
    [OP_MSET] = {.value_arg = 1, .overwrites = true},
    [OP_DEL] = {.deletes = true},
    [OP_REPLACE] = {.value_arg = 2, .deletes = true, .has_context = true},
    [OP_RESTORE] = {.value_arg = 1, .takes_expiry = true, .merges = true},
    [OP_INCRBY] = {.merges = true, .changes = CRDT_STRING},
    [OP_SADD] = {.merges = true, .changes = CRDT_SET},
    [OP_SREM] = {.merges = true, .changes = CRDT_SET, .removes_elements = true},
    [OP_HSET] = {.merges = true, .changes = CRDT_HASH},
    [OP_HDEL] = {.merges = true, .changes = CRDT_HASH, .removes_elements = true},
};

const struct write_op *write_op_of(enum op op)
{
    return &WRITES[op < OP_FIRST_COMMAND ? op : 0];
}
