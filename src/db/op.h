/* Operations: the numbered things that a request can ask for (db/ops.def), and the flags that
 * describe both operations and commands.
 *
 * libquorate compiles this header and command.c, so neither may allocate or end the process.
 */
#ifndef Q_DB_OP_H
#define Q_DB_OP_H

#include "core/cluster/version.h"
#include "db/keys/key_spec.h"

enum command_flag {
    COMMAND_WRITE = 1 << 0,
    COMMAND_READONLY = 1 << 1,
    COMMAND_FAST = 1 << 2,       /* Work does not grow with the value. */
    COMMAND_ADMIN = 1 << 3,      /* About the server, not about data. */
    COMMAND_NOT_QUEUED = 1 << 4, /* Served at once even between MULTI and EXEC. */
    COMMAND_LATE = 1 << 5,       /* Answered only after all earlier requests of its connection. */
    /* Takes any number of keys, elements or pairs, and had trailing options until release 0.7.0. */
    COMMAND_DATA_LIST = 1 << 6,
    COMMAND_SUBSCRIBED = 1 << 7, /* Allowed on a subscribed RESP2 connection. */
    COMMAND_NO_AUTH = 1 << 8,    /* Allowed for every user, even before login. */
    /* Accepts trailing options although its arity is variable. Only for commands of release 0.1.0
     * without a list: others take options through Q.WITH. */
    COMMAND_TRAILING = 1 << 9,
    COMMAND_UNLOCKS = 1 << 10,    /* Operations only: it releases the locks of a transaction. */
    COMMAND_SESSION = 1 << 11,    /* Changes or depends on its connection's state. */
    COMMAND_RANDOM = 1 << 12,     /* Its request carries a random seed in `b`. */
    COMMAND_SPLITS = 1 << 13,     /* Operations only: split by key over the shards. */
    COMMAND_NO_MULTI = 1 << 14,   /* Names keys, but cannot be part of a transaction. */
    COMMAND_BLOCKING = 1 << 15,   /* May wait for another client's write. */
    COMMAND_NO_SCRIPT = 1 << 16,  /* Scripts cannot call it. */
    COMMAND_DANGEROUS = 1 << 17,  /* In the ACL category @dangerous, as is COMMAND_ADMIN. */
    COMMAND_FREES = 1 << 18,      /* A write that adds no data: accepted on a full disk. */
    COMMAND_REPEATABLE = 1 << 19, /* Operations only: a write without effect, safe to resend. */
    COMMAND_IN_MULTI = 1 << 20,   /* Names no keys, but can be part of a transaction or script. */
    /* How the node routes an operation. */
    COMMAND_OF_SHARD = 1 << 21,       /* Reads a shard as a whole, and no named key. */
    COMMAND_OF_SLOT = 1 << 22,        /* Goes to the shard of the hash slot `a`. */
    COMMAND_COUNTS = 1 << 23,         /* Counts keys, which may take several node turns. */
    COMMAND_POLLS = 1 << 24,          /* Waits for an event, but at most until its deadline. */
    COMMAND_UNORDERED = 1 << 25,      /* Not ordered with the other requests of a pipeline. */
    COMMAND_UPKEEP = 1 << 26,         /* A write that maintains the shard or finishes begun work. */
    COMMAND_MOVES_KEYS = 1 << 27,     /* Changes which keys the shard owns. */
    COMMAND_LOCKS = 1 << 28,          /* Operations only: it may lock keys. */
    COMMAND_PASSES_ID = 1 << 29,      /* Operations only: it carries another request's id. */
    COMMAND_MAY_HAVE_SCRIPT = 1 << 30 /* Operations only: it may contain a script. */
};

/* More flags of operations, which do not fit into an enum's int. */
#define COMMAND_RUNS_NO_LUA (UINT64_C(1) << 31) /* Allowed while scripts are off. */
#define COMMAND_OF_REPLICA  (UINT64_C(1) << 32) /* Each replica answers for itself alone. */
/* A write that can add a little data, but that Redis accepts when it is out of memory. */
#define COMMAND_ALLOWS_OOM (UINT64_C(1) << 33)

/* The top byte of the flags is the version gate: the cluster version of the release that added the
 * command or operation, minus 1. A row has at most one gate. */
#define COMMAND_SINCE_SHIFT    56
#define COMMAND_SINCE(version) ((uint64_t)((version)-CLUSTER_VERSION_1) << COMMAND_SINCE_SHIFT)

static inline uint16_t command_flags_version(uint64_t flags)
{
    return (uint16_t)(CLUSTER_VERSION_1 + (flags >> COMMAND_SINCE_SHIFT));
}

/* The operations of db/ops.def. The operation of a COMMAND row of db/commands.def has no enumerator
 * here, so that a new row rebuilds few files; use command_rows[CMD_<id>].op. */
enum op {
#define NO_COMMAND_OPS
#define OP(id, number, ...) OP_##id = (number),
#include "db/ops.def"
#undef NO_COMMAND_OPS
};

/* Every operation number is below this limit. */
#define OP_LIMIT ((size_t)496)
/* From this number on, the arguments of an operation are the words of a command after its name. */
#define OP_FIRST_COMMAND 128

struct op_info {
    const char *name; /* Upper case; NULL = no operation has this number. */
    uint64_t flags;
    struct key_spec keys;
    size_t args_min;
    size_t args_max;
    const char *event; /* Event name of its writes in change feeds; NULL = none. */
};

/* Indexed by operation number. */
extern const struct op_info op_infos[OP_LIMIT];

/* Whether the operation has any of these flags. */
static inline bool op_has(enum op op, uint64_t flags)
{
    return (op_infos[op].flags & flags) != 0;
}

static inline bool op_writes(enum op op)
{
    return op_has(op, COMMAND_WRITE);
}

/* Whether the operation is a write that needs room, and is refused on a full disk. */
static inline bool op_adds_data(enum op op)
{
    return op_writes(op) && !op_has(op, COMMAND_FREES);
}

/* Whether the operation is the decision of a transaction across shards. */
static inline bool op_decides(enum op op)
{
    return op == OP_DECIDE || op == OP_DECIDE_COMMANDS;
}

/* The cluster version that the operation needs. */
static inline uint16_t op_cluster_version(enum op op)
{
    return command_flags_version(op_infos[op].flags);
}

#endif
