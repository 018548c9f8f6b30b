/* The request type that all front ends produce, and its encoding.
 *
 * A front end fills a struct request whose arguments borrow from its input. The node encodes it
 * once (request_encode), and that encoding is both the body of a forwarded request and the payload
 * of the log entry. Every replica decodes it to apply it, so nothing in it may depend on the node
 * that received it.
 */
#ifndef Q_DB_REQUEST_H
#define Q_DB_REQUEST_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/limits.h"
#include "core/cluster/map.h"
#include "db/op.h"

/* The consistency level: how fresh a read must be, and how durable a write. */
enum level {
    LEVEL_DEFAULT, /* Linearizable. The front end substitutes the keyspace's default. */
    LEVEL_LINEARIZABLE,
    LEVEL_LOCAL, /* Reads only: what this replica has applied. */
    /* Levels of leaderless keyspaces (docs/internals/leaderless.md). */
    LEVEL_ONE,
    LEVEL_CAUSAL,
    LEVEL_QUORUM,
    LEVEL_ALL
};

enum request_flag {
    REQUEST_NX = 1 << 0,           /* Only if the key does not exist. */
    REQUEST_XX = 1 << 1,           /* Only if it exists. */
    REQUEST_RETURN_OLD = 1 << 2,   /* SET ... GET. */
    REQUEST_IFEQ = 1 << 3,         /* Only if the value matches args[2]; see CONDITION_NOT. */
    REQUEST_SCAN_STRING = 1 << 4,  /* SCAN TYPE string. */
    REQUEST_SCAN_LIST = 1 << 5,    /* SCAN TYPE list. */
    REQUEST_SCAN_SET = 1 << 14,    /* SCAN TYPE set. */
    REQUEST_SCAN_HASH = 1 << 15,   /* SCAN TYPE hash. */
    REQUEST_SCAN_ZSET = 1 << 20,   /* SCAN TYPE zset. */
    REQUEST_SCAN_STREAM = 1 << 21, /* SCAN TYPE stream. */
    REQUEST_SCAN_TYPES = REQUEST_SCAN_STRING | REQUEST_SCAN_LIST | REQUEST_SCAN_SET |
                         REQUEST_SCAN_HASH | REQUEST_SCAN_ZSET | REQUEST_SCAN_STREAM,
    /* SET, GETEX: the key is to expire. `a` is a time in ms: since 1970 with REQUEST_ABSOLUTE, else
     * relative to the timestamp that the leader gives the log entry. So a request that is forwarded
     * or delayed means the same on all replicas. */
    REQUEST_EXPIRES = 1 << 6,
    REQUEST_ABSOLUTE = 1 << 7,
    REQUEST_KEEP_TTL = 1 << 8, /* SET: the key keeps its expiry time. */
    REQUEST_PERSIST = 1 << 9,  /* GETEX: removes the key's expiry time. */
    REQUEST_GT = 1 << 10,      /* EXPIRE: only to a later time; no expiry counts as latest. */
    /* EXPIRE: only to an earlier time. For EXPIRE, NX means only if the key has no expiry time, and
     * XX only if it has one. */
    REQUEST_LT = 1 << 11,
    /* RPUSH, LPUSH, LRANGE: an empty string counts as an empty list, and LRANGE of a missing key is
     * nil. For clients whose data model has empty lists, which Redis does not have. */
    REQUEST_EMPTY_LIST = 1 << 12,
    /* SET in a leaderless keyspace: instead of OK, the reply is the number of values replaced, as
     * for DEL. */
    REQUEST_SAY_REPLACED = 1 << 13,
    /* A read in a Raft keyspace: it is no use of its key, for eviction or for statistics. */
    REQUEST_OBSERVES = REQUEST_SAY_REPLACED,
    /* GET, SET, DEL, APPEND or INCRBY of one key in a Raft keyspace: runs only if the key's version
     * matches `b`, which is a version, VERSION_NONE or VERSION_ANY. Otherwise the reply is nil. */
    REQUEST_IF_VERSION = 1 << 16,
    /* For the same operations as REQUEST_IF_VERSION: the reply is [reply, the key's version
     * afterwards]. The reply remembered for a request id includes the version, so a retry gets the
     * same version. */
    REQUEST_SAY_VERSION = 1 << 17,
    REQUEST_ALL_OR_NONE = 1 << 18, /* EXEC: see db/transaction.h. */
    /* SCAN in a Raft keyspace: each key is followed by its value (nil unless it is a string) and
     * its version. Fewer keys are returned when the values are large (SCAN_BYTES). */
    REQUEST_SCAN_VALUES = 1 << 19,
    REQUEST_NO_VALUES = REQUEST_SCAN_VALUES, /* HSCAN NOVALUES. */
    /* Set by a leader, on any write: from this entry on, the shard uses the storage layout of
     * cluster version 2 (db/machine/layout.h). */
    REQUEST_USE_TREES = 1 << 22,
    /* Set by a leader, on any write: from this entry on, the shard stores the timestamp of its last
     * Pub/Sub message (db/machine/message_stamp.h). */
    REQUEST_STAMP_MESSAGES = REQUEST_SCAN_STREAM,
    /* The request id may be stored packed with others in a page
     * (db/machine/request_ids/id_store.h). */
    REQUEST_PACK_ID = 1 << 23
};

/* Bits in `b` of SET IFEQ and DELETE_IF. */
#define CONDITION_NOT    1 /* The value must differ. */
#define CONDITION_DIGEST 2 /* Its DIGEST is compared. */

#define LIST_NAMES  1 /* Bit in `a` of HGETALL: list the field names. */
#define LIST_VALUES 2 /* Bit in `a` of HGETALL: list the values, each after its name. */
/* `a` of SORT when the command has patterns. */
#define SORT_READS_ANY_KEY 1
#define PICK_ONE           INT64_MIN
/* `b` of RESTORE when its data are set members, or fields with values. Otherwise the data is one
 * string, with expiry as for SET, and `b` is its position among the key's concurrent values
 * (siblings), from 1. */
#define RESTORE_MEMBERS      INT64_C(-1)
#define RESTORE_FIELDS       INT64_C(-2)
#define RESTORE_POSITION_MAX INT64_C(4294967295)
/* `b` of SET in a leaderless keyspace, if positive, is a deadline in ms of cluster time: the write
 * must not get a later timestamp. A caller that gives up on a replica at that time can then repeat
 * the write at another replica, without the first attempt being stamped later. */
/* `a` of XREADGROUP: only register the consumer, and read nothing. */
#define XREADGROUP_ONLY_REGISTERS 1
/* `b` of XCLAIM, XAUTOCLAIM, XPENDING and XINFO: they tell released entries (XNACK) from those of a
 * consumer with the empty name. */
#define STREAM_KNOWS_RELEASED 1
/* `a` of MAP_FOUND: a disaster recovery's map replaces the old cluster's. */
#define MAP_FOUND_REPLACES 1
/* `b` of CHANGES: wait until there are changes from the entry `a` on. */
#define CHANGES_WAIT 0

/* A key's version is the hybrid timestamp of the log entry that last wrote it, so a version never
 * recurs. A condition is a version or one of these: */
#define VERSION_NONE INT64_C(0)  /* The key does not exist. */
#define VERSION_ANY  INT64_C(-1) /* The key exists. */

/* Identifies a client's write, so that the node that received it can look up its outcome.
 * The state machine ignores it. */
struct request_origin {
    uint64_t process; /* Process id of that node; 0 = the request has no origin. */
    uint64_t sequence;
};

/* Orders a command's Pub/Sub messages among those of its connection (front/pubsub/send_order.h).
 * The state machine ignores it. */
struct message_sender {
    uint32_t process; /* Process id of the connection's node; 0 = messages are not numbered. */
    uint32_t connection;
    uint64_t sequence : 63;           /* Rises within the process. */
    uint64_t follows_unconfirmed : 1; /* Some node may lack the connection's previous message. */
};

#define MESSAGE_SENDER_SIZE 16
void message_sender_write(struct writer *w, const struct message_sender *sender);
/* Marks `r` as failed if the process is 0. */
struct message_sender message_sender_read(struct reader *r);

struct request {
    enum op op;
    uint32_t flags;
    enum level level;
    /* Both are set in new requests (request_follow_current_rules). An old entry without the first
     * keeps the limits, cursors and orderings of version 2 (docs/formats/storage.md), and one
     * without the second behaves as in Redis 7.2. The commands inside a transaction or script
     * inherit them. */
    bool follows_version_3;
    bool follows_version_4;
    /* The cluster's version when the command was parsed: its function refuses newer options
     * (parse_needs_version). 0 = any. Not encoded, so replicas accept every option. */
    uint16_t parsed_at_version;
    /* KEYSPACE_NONE = the keyspace of database 0. Not encoded: a log entry or forwarded request
     * belongs to one group, and the group determines the keyspace, because group ids are never
     * reused. */
    keyspace_id keyspace;
    uint64_t max_stale_ms; /* LEVEL_LOCAL: the most staleness accepted; 0 = any. */
    int64_t a;
    int64_t b;
    struct bytes request_id; /* Idempotency id, empty = none. */
    /* For a write with a request id: the hash of its operation and keys (db/fingerprint.h); 0 = do
     * not compare them with those of the id's first request. */
    uint64_t fingerprint;
    struct request_origin origin;
    struct message_sender sender; /* Set for a script or transaction. */
    struct bytes token; /* The client's encoded causal token, for a remote leaderless shard. */
    const struct bytes *args; /* Borrowed. */
    size_t arg_count;
};

/* Marks a client's new request as following today's rules. Only old log entries lack the mark. */
static inline void request_follow_current_rules(struct request *request)
{
    request->follows_version_3 = true;
    request->follows_version_4 = true;
}

/* Returns the key that decides the request's shard, or the first argument if the operation never
 * names keys. Empty when there is none. */
struct bytes request_first_key(const struct request *request);
/* Whether the request's keys may be in several shards, each of which then serves its own. */
bool request_splits(const struct request *request);
/* Returns the cluster version that the request needs, and in *out_op the operation that needs it:
 * the request's own, or one in its transaction. */
uint16_t request_cluster_version(const struct request *request, enum op *out_op);

/* Whether the request may have REQUEST_IF_VERSION and REQUEST_SAY_VERSION. */
bool request_takes_version(const struct request *request);
bool request_is_about_set(enum op op);
/* Whether the operation is one that leaderless keyspaces support on sets, or on hashes. */
bool request_merges_as_set(enum op op);
bool request_merges_as_hash(enum op op);
bool request_is_about_siblings(enum op op);

/* Leaderless keyspaces support only operations that need no total order of writes: replacing a
 * value, adding to a value that merges, and reading. Returns NULL for such a request, else an error
 * message that says why it needs a Raft keyspace. */
const char *request_needs_order(const struct request *request);
/* Whether a key with this version (0 = absent) satisfies `condition`. */
bool version_fits(hlc_time version, int64_t condition);

size_t request_encoded_size(const struct request *request);
void request_encode(const struct request *request, struct writer *out);
/* Makes the request's id, token and arguments borrow from `encoded`, which is its encoding. `args`
 * has room for the arguments, and for at least one. */
void request_borrow_from(struct request *request, struct bytes encoded, struct bytes *args);
/* Whether request_decode would accept the request's encoding. `scratch` has room for
 * REQUEST_ARGS_MAX arguments, and must not be the request's own array. */
bool request_is_well_formed(const struct request *request, struct bytes *scratch);
/* `args` has room for REQUEST_ARGS_MAX arguments, which borrow from `in`. Returns Q_OK or
 * Q_EPROTO. */
int request_decode(struct bytes in, struct request *out_request, struct bytes *args);
/* As request_decode, for a command inside OP_EXEC, which cannot be an OP_EXEC itself or have a
 * request id. `args` has room for `args_max` arguments. */
int request_decode_inner(struct bytes in,
                         struct request *out_request,
                         struct bytes *args,
                         size_t args_max);
/* The origin of an encoded request, without decoding the rest. */
struct request_origin request_origin_of(struct bytes in);
/* Returns the first argument of an encoded request if that is a key; else empty. Like the other
 * request_peek functions it does not validate the request, so the result is only a hint. */
struct bytes request_peek_key(struct bytes in);
/* Returns the operation of an encoded request; OP_LIMIT = unknown. */
enum op request_peek_op(struct bytes in);
/* Returns follows_version_4 of an encoded request. */
bool request_peek_version_4(struct bytes in);
/* Returns the sender of an encoded request. */
struct message_sender request_peek_sender(struct bytes in);
/* True for a transaction that holds Q.INSPECT, Q.OUTCOME, Q.SIBLINGS, Q.REPLACE or Q.REMOVE.
 * request_decode refuses it, but release 0.1.0 committed it and applied it as an entry without
 * effect. `args` is scratch, as for request_decode. */
bool request_is_void_transaction(struct bytes in, struct bytes *args);

#endif
