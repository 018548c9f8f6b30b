/* The one request type behind every front door, and its encoding.
 *
 * A front fills a struct request whose arguments borrow from its input. The node encodes it once
 * (request_encode), and that encoding is the body of a forwarded request and the payload of the log
 * entry. Every replica decodes it to apply it, so nothing in it may depend on the node that took
 * it.
 */
#ifndef Q_DB_REQUEST_H
#define Q_DB_REQUEST_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/limits.h"
#include "core/cluster/map.h"
#include "db/op.h"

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
    REQUEST_SCAN_ZSET = 1 << 20,  /* SCAN TYPE zset. Cluster version 2. */
    REQUEST_SCAN_STREAM = 1 << 21, /* SCAN TYPE stream. Likewise. */
    REQUEST_SCAN_TYPES = REQUEST_SCAN_STRING | REQUEST_SCAN_LIST | REQUEST_SCAN_SET |
                         REQUEST_SCAN_HASH | REQUEST_SCAN_ZSET | REQUEST_SCAN_STREAM,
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
    REQUEST_SCAN_VALUES = 1 << 19,
    REQUEST_NO_VALUES = REQUEST_SCAN_VALUES, /* HSCAN NOVALUES. Cluster version 4. */
    /* Set by a leader, on any write: the shard uses the layout of cluster version 2 from this entry
     * on (db/machine/layout.h). */
    REQUEST_USE_TREES = 1 << 22,
    /* Set by a leader, on any write: the shard stores the stamp of its last message from this entry
     * on (db/machine/message_stamp.h). Cluster version 5. */
    REQUEST_STAMP_MESSAGES = REQUEST_SCAN_STREAM,
    /* Its id may be stored in a page (db/machine/request_ids/id_store.h). Cluster version 2. */
    REQUEST_PACK_ID = 1 << 23
};

#define CONDITION_NOT 1 /* `b` of SET IFEQ and DELETE_IF. */
#define LIST_NAMES    1 /* `a` of HGETALL: fields, */
#define LIST_VALUES   2 /* ... their values, each behind its field. */
/* `a` of SORT: it has patterns. Cluster version 3. */
#define SORT_READS_ANY_KEY 1
#define PICK_ONE           INT64_MIN
/* `b` of RESTORE: its data are members, or fields with values. Else it is one string, with expiry
 * as for SET, and `b` is its position among the siblings, from 1. */
#define RESTORE_MEMBERS      INT64_C(-1)
#define RESTORE_FIELDS       INT64_C(-2)
#define RESTORE_POSITION_MAX INT64_C(4294967295)
/* `b` of SET in a leaderless keyspace, if positive: the cluster time in ms after which it must not
 * be stamped. For a caller that gives up on a replica then, and repeats the write at another. */
/* `a` of XREADGROUP: it registers its consumer and reads nothing. Cluster version 4. */
#define XREADGROUP_ONLY_REGISTERS 1
/* `b` of CHANGES: waits until there are some from that entry on. */
#define CHANGES_WAIT 0

/* A version is the hybrid time of the log entry that wrote the key last; it never comes back. As a
 * condition: */
#define VERSION_NONE INT64_C(0)  /* There is no such key. */
#define VERSION_ANY  INT64_C(-1) /* There is one. */

/* Names a client's write, so that its node can find out what became of it. Cluster version 2. The
 * state machine ignores it. */
struct request_origin {
    uint64_t process; /* Of that node; 0 = the request has no origin. */
    uint64_t sequence;
};

/* Places a command's messages among those of its connection (front/pubsub/send_order.h). Cluster
 * version 4. The state machine ignores it. */
struct message_sender {
    uint32_t process; /* Of the connection's node; 0 = the messages are not numbered. */
    uint32_t connection;
    uint64_t sequence : 63;           /* Rises within the process. */
    uint64_t follows_unconfirmed : 1; /* Some node may lack the connection's previous message. */
};

#define MESSAGE_SENDER_SIZE 16
void message_sender_write(struct writer *w, const struct message_sender *sender);
/* Fails `r` if the process is 0. */
struct message_sender message_sender_read(struct reader *r);

struct request {
    enum op op;
    uint32_t flags;
    enum level level;
    /* The node that took it knew of cluster version 3, so it has that version's limits, cursors and
     * orders (docs/formats/storage.md). The commands inside a transaction or script follow it. */
    bool follows_version_3;
    bool follows_version_4; /* Likewise: commands behave as in Redis 7.4. */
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
    struct request_origin origin;
    struct message_sender sender; /* Of a script or transaction. */
    struct bytes token;           /* Of whoever asks a leaderless shard of another node; encoded. */
    const struct bytes *args;     /* Borrowed. */
    size_t arg_count;
};

/* The key that decides its shard; of an operation that never names keys, its first argument. Empty
 * when there is none. */
struct bytes request_first_key(const struct request *request);
/* True when its keys may be in several shards, each of which then serves its own. */
bool request_splits(const struct request *request);
/* The cluster version that it needs, and in *out_op the operation that needs it: itself, or one
 * in its transaction. */
uint16_t request_cluster_version(const struct request *request, enum op *out_op);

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
void request_encode(const struct request *request, struct writer *out);
/* Makes the request's id, token and arguments borrow from `encoded`, which is its encoding. `args`
 * has room for the arguments, and for at least one. */
void request_borrow_from(struct request *request, struct bytes encoded, struct bytes *args);
/* Whether request_decode would accept its encoding. `scratch` has room for REQUEST_ARGS_MAX, and
 * does not hold its arguments. */
bool request_is_well_formed(const struct request *request, struct bytes *scratch);
/* `args` has room for REQUEST_ARGS_MAX; they borrow from `in`. Q_OK or Q_EPROTO. */
int request_decode(struct bytes in, struct request *out_request, struct bytes *args);
/* The same of a command inside OP_EXEC, which is none itself and has no request id; `args` has room
 * for `args_max`. */
int request_decode_inner(struct bytes in,
                         struct request *out_request,
                         struct bytes *args,
                         size_t args_max);
/* The origin of an encoded request, without decoding the rest. */
struct request_origin request_origin_of(struct bytes in);
/* The first argument of an encoded request if that is a key; else empty. A hint: the
 * request is not checked. */
struct bytes request_peek_key(struct bytes in);
/* Likewise its operation; OP_LIMIT = none. */
enum op request_peek_op(struct bytes in);
/* Likewise its follows_version_4. */
bool request_peek_version_4(struct bytes in);
/* Likewise its sender. */
struct message_sender request_peek_sender(struct bytes in);
/* True for a transaction that holds Q.INSPECT, Q.OUTCOME, Q.SIBLINGS, Q.REPLACE or Q.REMOVE.
 * request_decode refuses it, but release 0.1.0 committed it and applied it as an entry without
 * effect. `args` is scratch, as for request_decode. */
bool request_is_void_transaction(struct bytes in, struct bytes *args);

#endif
