/* The one request type behind every front door, and its encoding.
 *
 * A front fills a struct request whose arguments borrow from its input. The node encodes it once
 * into an owned block (request_encode); that same block is the payload of the log entry and the
 * body of a forwarded request, so bytes are copied once between socket and log. Every replica
 * decodes it again to apply it, hence: nothing in it may depend on the node that took it.
 */
#ifndef Q_DB_REQUEST_H
#define Q_DB_REQUEST_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/limits.h"
#include "core/cluster/map.h"

/* What each operation takes: args as listed, numbers in a and b, REQUEST_* flags. */
#define OP_MAP(X)                                                                                  \
    X(OP_GET, 1, false)    /* key -> bulk | nil */                                                 \
    X(OP_SET, 2, true)     /* key value [expected if IFEQ, b]; EXPIRES: a = time -> OK | nil | old \
                            */                                                                     \
    X(OP_DEL, 3, true)     /* key... -> number removed */                                          \
    X(OP_EXISTS, 4, false) /* key... -> number that exist, repeats counted */                      \
    X(OP_APPEND, 5, true)  /* key value -> new length */                                           \
    X(OP_STRLEN, 6, false) /* key -> length */                                                     \
    X(OP_GETRANGE, 7, false) /* key; a = start, b = end, inclusive, negative from the end */       \
    X(OP_INCRBY, 8, true)    /* key; a = delta -> new value */                                     \
    X(OP_MGET, 9, false)     /* key... -> array of bulk | nil (nil also for a list) */             \
    X(OP_MSET, 10, true)     /* key value key value... -> OK; NX: only if none is there, or nil */ \
    X(OP_RPUSH, 11, true)    /* key value... -> new length */                                      \
    X(OP_LPUSH, 12, true)    /* key value... -> new length */                                      \
    X(OP_LRANGE, 13, false)  /* key; a = start, b = stop, inclusive -> array */                    \
    X(OP_LLEN, 14, false)    /* key -> length */                                                   \
    X(OP_LPOP, 15, true)     /* key; a = count, or -1: one value, not an array */                  \
    X(OP_RPOP, 16, true)     /* as LPOP */                                                         \
    X(OP_TYPE, 17, false)    /* key -> status string | list | set | none */                        \
    X(OP_SADD, 30, true)     /* key member... -> number added */                                   \
    X(OP_SREM, 31, true)     /* key member... -> number removed */                                 \
    X(OP_SMEMBERS, 32, false)  /* key -> array */                                                  \
    X(OP_SISMEMBER, 33, false) /* key member -> 1 | 0 */                                           \
    X(OP_SCARD, 34, false)     /* key -> number of members */                                      \
    X(OP_SIBLINGS, 35, false)  /* key -> [context, newest value, ...]; of keyspaces that keep */   \
    X(OP_REPLACE, 36, true)    /* ... them: key context [value, else deletes] -> OK */             \
    X(OP_DBSIZE, 18, false)    /* -> number of keys */                                             \
    X(OP_SCAN, 19, false) /* [pattern]; a = cursor, b = count; flags SCAN_* -> [cursor, keys] */   \
    X(OP_SLOT_COUNT, 50, false) /* a = slot -> number of its keys */                               \
    X(OP_SLOT_KEYS, 51, false)  /* a = slot, b = count -> at most so many of its keys */           \
    X(OP_NOTHING, 20, false)    /* -> OK once this level could be served (readiness probe) */      \
    X(OP_TTL, 21,                                                                                  \
      false) /* key; a = 1000: in s, else ms; ABSOLUTE -> time | -1 never | -2 no key */           \
    X(OP_EXPIRE, 22, true)  /* key; a = time; ABSOLUTE NX XX GT LT -> 1 | 0 */                     \
    X(OP_PERSIST, 23, true) /* key -> 1 | 0 */                                                     \
    X(OP_GETEX, 24, true)   /* key; EXPIRES: a = time; PERSIST -> bulk | nil */                    \
    X(OP_GETDEL, 25, true)  /* key -> bulk | nil */                                                \
    X(OP_TICK, 26, true)    /* -> OK; a leader's own: raises shard time, removes what is over */   \
    X(OP_OUTCOME, 27, true) /* key; request_id: of another write -> [done, reply] | [never] ... */ \
    X(OP_INSPECT, 28, false)      /* key -> for each replica what it holds: db/inspection.h */     \
    X(OP_VERSIONS, 40, false)     /* key... -> array of versions: of the last write, 0 = absent */ \
    X(OP_EXEC, 41, true)          /* A transaction, see db/transaction.h -> array | nil */         \
    X(OP_MAP_FOUND, 60, true)     /* Group 0: a whole map, taken as the first one -> OK */         \
    X(OP_MAP_CHANGE, 61, true)    /* Group 0: a command (core/cluster/change) -> [id, version] */  \
    X(OP_MAP_VERSION, 62, false)  /* Group 0: -> its version; 0 = there is none yet */             \
    X(OP_HSET, 100, true)         /* key field value...; NX -> number of new fields */             \
    X(OP_HMGET, 101, false)       /* key field... -> array of bulk | nil */                        \
    X(OP_HDEL, 102, true)         /* key field... -> number removed */                             \
    X(OP_HLEN, 103, false)        /* key -> number of fields */                                    \
    X(OP_HEXISTS, 104, false)     /* key field -> 1 | 0 */                                         \
    X(OP_HSTRLEN, 105, false)     /* key field -> size of its value */                             \
    X(OP_HGETALL, 106, false)     /* key; a = LIST_NAMES, LIST_VALUES or both -> array */          \
    X(OP_HSCAN, 107, false)       /* key [pattern]; a = cursor, b = count -> [cursor, pairs] */    \
    X(OP_HINCRBY, 108, true)      /* key field; a = delta -> new value */                          \
    X(OP_HINCRBYFLOAT, 109, true) /* key field delta -> new value */                               \
    X(OP_SSCAN, 110, false)       /* As HSCAN -> [cursor, members] */                              \
    X(OP_SMISMEMBER, 111, false)  /* key member... -> array of 1 | 0 */                            \
    X(OP_SPOP, 112, true)         /* key; a = count -> array; PICK_ONE -> bulk | nil */            \
    X(OP_SRANDMEMBER, 113, false) /* As SPOP, a < 0: with repeats; b = seed */                     \
    X(OP_INCRBYFLOAT, 114, true)  /* key delta -> new value */                                     \
    X(OP_SETRANGE, 115, true)     /* key part; a = where -> new length */                          \
    X(OP_DELETE_IF, 116, true)    /* key expected; b = CONDITION_NOT: anything else -> 1 | 0 */    \
    X(OP_RENAME, 117, true)       /* from to; NX -> OK | nil */                                    \
    X(OP_LINDEX, 118, false)      /* key; a = index -> bulk | nil */                               \
    X(OP_LSET, 119, true)         /* key value; a = index -> OK */                                 \
    X(OP_LTRIM, 120, true)        /* key; a, b as LRANGE: what stays -> OK */                      \
    X(OP_MEMORY, 121, false)      /* key; a = samples -> bytes it takes, about | nil */            \
    X(OP_CHANGES, 122, false)     /* prefix [source]; a = from, b = most; node/change_page.h */    \
    X(OP_ACKNOWLEDGED, 123,                                                                        \
      false)                  /* a = wanted -> other replicas that have all; acknowledged.c */     \
    X(OP_RESTORE, 95, true)   /* Leaderless: key data...; b = RESTORE_* or position -> OK */       \
    X(OP_HAND_OVER, 70, true) /* A leader's own, see machine/handover.h -> OK */                   \
    X(OP_TAKE, 71, true)      /* From the leader of another shard, likewise -> OK */               \
    X(OP_CLOCK, 80, true)     /* A leader's own, see machine/shard_time.h -> OK */                 \
    X(OP_CHECKSUM, 90, true)  /* start; a = bytes -> OK; a leader's own, see node/checksum.h */

enum op {
#define X(name, number, writes) name = (number),
    OP_MAP(X)
#undef X
};

/* No operation has that number, or a higher one. */
#define OP_LIMIT 128

/* How fresh a read must be, how durable a write. */
enum level {
    LEVEL_DEFAULT, /* Linearizable. The front puts in what the keyspace's default is. */
    LEVEL_LINEARIZABLE,
    LEVEL_LOCAL, /* Reads only: what this replica has applied. */
    /* Of leaderless keyspaces (docs/internals/leaderless.md). */
    LEVEL_ONE,
    LEVEL_CAUSAL,
    LEVEL_QUORUM,
    LEVEL_ALL
};

enum request_flag {
    REQUEST_NX = 1 << 0,          /* Only if the key does not exist. */
    REQUEST_XX = 1 << 1,          /* Only if it exists. */
    REQUEST_RETURN_OLD = 1 << 2,  /* SET ... GET. */
    REQUEST_IFEQ = 1 << 3,        /* Only if the value equals args[2]; b = CONDITION_NOT: unless. */
    REQUEST_SCAN_STRING = 1 << 4, /* SCAN TYPE string. */
    REQUEST_SCAN_LIST = 1 << 5,   /* SCAN TYPE list. */
    REQUEST_SCAN_SET = 1 << 14,   /* SCAN TYPE set. */
    REQUEST_SCAN_HASH = 1 << 15,  /* SCAN TYPE hash. */
    /* SET, GETEX: the key is to expire. `a` is a time in ms: since 1970 with ABSOLUTE, else from
     * the stamp that the leader gives the log entry. So a request that is forwarded, or waits, has
     * one meaning, on all replicas. */
    REQUEST_EXPIRES = 1 << 6,
    REQUEST_ABSOLUTE = 1 << 7,
    REQUEST_KEEP_TTL = 1 << 8, /* SET: the key expires when it would have. */
    REQUEST_PERSIST = 1 << 9,  /* GETEX: the key does not expire any more. */
    REQUEST_GT = 1 << 10,      /* EXPIRE: only to a later time; never is the latest. */
    REQUEST_LT = 1 << 11,      /* EXPIRE: only to an earlier time. EXPIRE's NX, XX: only if the key
                                * does not, or does, expire. */
    /* RPUSH, LPUSH, LRANGE: an empty string is a list without elements, for clients that know such
     * a thing (Redis' do not); and LRANGE of no key is nil. */
    REQUEST_EMPTY_LIST = 1 << 12,
    /* SET in a leaderless keyspace: the answer is the number of values that it replaced, as DEL's
     * is, and not OK. */
    REQUEST_SAY_REPLACED = 1 << 13,
    /* Of an operation on one key, which is GET, SET, DEL, APPEND or INCRBY, in a raft keyspace: it
     * is done only if the key's version is `b` or what that says, else the reply is nil. */
    REQUEST_IF_VERSION = 1 << 16,
    /* Likewise: the reply is [reply, version that the key has then]. What is remembered of a
     * request id has it, so that a repeat is told the same version. */
    REQUEST_SAY_VERSION = 1 << 17,
    REQUEST_ALL_OR_NONE = 1 << 18, /* EXEC: see db/transaction.h. */
    /* SCAN in a raft keyspace: behind each key stand its value, nil when that is no string, and its
     * version; and fewer keys come when they are large (SCAN_BYTES). */
    REQUEST_SCAN_VALUES = 1 << 19
};

#define CONDITION_NOT 1 /* `b` of SET IFEQ and DELETE_IF. */
#define LIST_NAMES    1 /* `a` of HGETALL: fields, */
#define LIST_VALUES   2 /* ... their values, each behind its field. */
#define PICK_ONE      INT64_MIN
/* `b` of RESTORE: its data are members, or fields with values. Else it is one string, with expiry
 * as for SET, and `b` is its position among the siblings, from 1. */
#define RESTORE_MEMBERS      INT64_C(-1)
#define RESTORE_FIELDS       INT64_C(-2)
#define RESTORE_POSITION_MAX INT64_C(4294967295)
/* `b` of SET in a leaderless keyspace, if positive: the cluster time in ms after which it must not
 * be stamped. For a caller that gives up on a replica then, and repeats the write at another. */
/* `b` of CHANGES: waits until there are some from that entry on. */
#define CHANGES_WAIT 0

/* A version is the hybrid time of the log entry that wrote the key last; it never comes back. As a
 * condition: */
#define VERSION_NONE INT64_C(0)  /* There is no such key. */
#define VERSION_ANY  INT64_C(-1) /* There is one. */

struct request {
    enum op op;
    uint32_t flags;
    enum level level;
    /* KEYSPACE_NONE = the one of number 0. Not encoded: it is found in the group, whose id is not
     * given twice, and a log entry or a forwarded request is one group's. */
    keyspace_id keyspace;
    uint64_t max_stale_ms; /* LEVEL local: refuse when older; 0 = any age. */
    int64_t a;
    int64_t b;
    struct bytes request_id; /* Idempotency id, empty = none. */
    /* Of a write with an id: its operation and keys (db/fingerprint.h); 0 = they are not compared
     * with those of the id's first request. Cluster version 2. */
    uint64_t fingerprint;
    struct bytes token;       /* Of whoever asks a leaderless shard of another node; encoded. */
    const struct bytes *args; /* Borrowed. */
    size_t arg_count;
};

bool op_writes(enum op op);

/* REQUEST_IF_VERSION and REQUEST_SAY_VERSION can be said of it. */
bool request_takes_version(const struct request *request);
bool request_is_about_set(enum op op);
/* Those that sets and hashes of leaderless keyspaces have. */
bool request_merges_as_set(enum op op);
bool request_merges_as_hash(enum op op);
bool request_is_about_siblings(enum op op);

/* Leaderless keyspaces have what can be said without an order of writes: replacing a value, adding
 * to one that merges, and reading. NULL when that is all; else a sentence on why not. */
const char *request_needs_order(const struct request *request);
/* Whether a key of this version, 0 when it is not there, is what a condition asks for. */
bool version_fits(hlc_time version, int64_t condition);

size_t request_encoded_size(const struct request *request);
void request_encode(const struct request *request, struct writer *w);
/* `args` has room for REQUEST_ARGS_MAX; they borrow from `in`. Q_OK or Q_EPROTO. */
int request_decode(struct bytes in, struct request *out_request, struct bytes *args);
/* The same of a command inside OP_EXEC, which is none itself and has no request id; `args` has room
 * for `args_max`. */
int request_decode_inner(struct bytes in,
                         struct request *out_request,
                         struct bytes *args,
                         size_t args_max);
/* True for a transaction that holds Q.INSPECT, Q.OUTCOME, Q.SIBLINGS, Q.REPLACE or Q.REMOVE.
 * request_decode refuses it, but release 0.1.0 committed it and applied it as an entry without
 * effect. `args` is scratch, as for request_decode. */
bool request_is_void_transaction(struct bytes in, struct bytes *args);

#endif
