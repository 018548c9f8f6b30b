/* The messages between the coordinator of a cross-shard transaction and its shards
 * (docs/decisions/0110).
 *
 * The coordinator locks keys and reads their rows (ACQUIRE, AWAIT), runs the commands itself,
 * and sends each shard its *write set*. One shard, the *home*, stores the decision (DECIDE) with
 * the write sets that the others then get (COMMIT).
 *
 * LOCK, which is ACQUIRE without shared locks and without grants at release, is found only in old
 * logs.
 *
 * docs/formats/transactions.md specifies the bytes. Each operation replies with one bulk, which
 * begins with an enum shard_answer. All may be repeated or arrive late.
 */
#ifndef Q_DB_CROSS_SHARD_MESSAGES_H
#define Q_DB_CROSS_SHARD_MESSAGES_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/os/buf.h"
#include "db/request.h"

/* Size limit of the rows that a transaction writes in all shards, and of one answer with rows. With
 * its envelope such a message must fit into a peer frame. */
#define CROSS_SHARD_MESSAGE_MAX (REQUEST_SIZE_MAX + (size_t)4 * 1024 * 1024)
/* Size limit of one answer with pages, unless its first page is larger. */
#define PAGES_ANSWER_MAX ((size_t)16 * 1024 * 1024)
/* The most large collections that one transaction moves or copies. A shard reserves an id for
 * each. */
#define TRANSFERS_MAX 4096

/* Identifies one attempt of a transaction. A coordinator's numbers rise, roughly with the time in
 * microseconds. */
struct attempt_id {
    uint64_t number;
    uint64_t process;
};

enum lock_scope {
    LOCK_KEYS,
    LOCK_SHARD, /* All keys. */
    LOCK_WRITES /* All keys against writes; reads and reshards go on. */
};

/* The first argument of ACQUIRE and AWAIT. */
struct lock_head {
    struct attempt_id id;
    uint64_t age; /* The number of the first attempt; the lower age has priority. */
    uint64_t map_version;
    group_id home;
    uint32_t round;
    uint32_t patience_ms; /* After this long without an entry, leaders treat it as abandoned. */
    enum lock_scope scope;
};

/* The first byte of ACQUIRE's second argument. A bit for each key follows: 1 = shared. */
enum {
    ACQUIRE_YIELDS = 1,  /* The sender's locks pass to older transactions that wait for them. */
    ACQUIRE_RESERVES = 2 /* Blocks only other transactions; ordinary commands can still run. */
};

/* The first byte of AWAIT's second argument. The longest wait in ms follows, as a u32. */
enum {
    AWAIT_HOLDS = 1, /* The sender holds its locks, and asks to be told when to yield them. */
    AWAIT_NEEDS_OWN_STAMP = 2 /* No other transaction may write under the same version. */
};

/* Values of `a` in ACQUIRE and READ_KEYS: how much of the values the commands look at. A value that
 * is left out is sent as an empty value of its type. */
enum row_detail {
    ROWS_WHOLE,
    ROWS_WITHOUT_VALUES,
    ROWS_WITH_STRINGS, /* Only strings are sent; a chunked string comes in one piece. */
    ROWS_NONE          /* The shard runs the commands itself. Since cluster version 8. */
};

/* A special value of shard_state.key_count. */
#define KEY_COUNT_UNKNOWN UINT64_MAX

enum shard_answer {
    ANSWER_OK,
    ANSWER_WAIT,    /* Then u32: transactions queued ahead; u8: 1 if one locks the shard. */
    ANSWER_MOVED,   /* Then the reshard's number u64, and the count of migrated slots u16. */
    ANSWER_ABORTED, /* Then u64: the number that the next attempt must exceed. */
    ANSWER_CHANGED, /* What was read has changed. As an answer to AWAIT: send another ACQUIRE. */
    ANSWER_FORGOTTEN,
    ANSWER_TOO_BIG,
    ANSWER_MALFORMED
};

/* Precedes the rows in an ANSWER_OK of ACQUIRE and READ_KEYS. */
struct shard_state {
    hlc_time stamp; /* Timestamp of the grant; becomes the version of the written keys. */
    hlc_time time;  /* Shard time. */
    uint64_t applied_index;
    uint64_t reshard;
    uint64_t expiry_held_ms;
    uint64_t key_count;
    uint8_t eviction_policy; /* An enum eviction_policy. */
    bool admits_id;          /* The request id is within the window that the shard remembers. */
};

/* The first byte of a write set. */
enum {
    WRITES_FLUSH = 1,
    WRITES_SET_HOLD = 2,
    WRITES_PUBLISH = 4,
    WRITES_COMMANDS = 8 /* Alone: `changes` is a list of commands. */
};

/* What a transaction does to one key. */
struct key_change {
    struct bytes key;
    struct bytes row;     /* Empty = the key is deleted. */
    struct bytes pages;   /* Each: number u64, size u32, page. */
    struct bytes garbage; /* References to the pages that the change has freed. */
    uint16_t op;          /* The operation that change feeds report. */
    bool keeps_old_pages; /* The stored collection lives on, under this key or another. */
    bool needs_id;        /* The row's collection is new in this shard. */
};

/* What a transaction does to one shard. All fields are borrowed. */
struct write_set {
    uint8_t flags;
    uint64_t expiry_held_ms;
    struct bytes changes; /* Read with key_change_read. */
    struct bytes ids;    /* Request ids: slot u16, then the id and its row, each with a size u32. */
    struct bytes events; /* Keyspace notifications (db/machine/notify.h). */
    struct bytes messages; /* Home only, with WRITES_PUBLISH: db/pubsub/logged_messages.h. */
};

/* A write set for another shard, as the home stores it. */
struct delivery {
    group_id group;
    hlc_time stamp;
    struct bytes writes;
};

/* Iterates over the deliveries of a decision. They are preceded by the cluster map's version, a
 * u64. */
struct delivery_iterator {
    uint64_t map_version;
    struct reader rest; /* Fails if the bytes are malformed. */
};

static inline bool attempt_id_equal(struct attempt_id a, struct attempt_id b)
{
    return a.number == b.number && a.process == b.process;
}

/* Sets the flags with which the requests of this protocol are sent and logged. */
static inline void shard_request_mark(struct request *request)
{
    request->follows_version_3 = true;
}

void attempt_id_write(struct buf *out, struct attempt_id id);
struct attempt_id attempt_id_read(struct reader *r);
void lock_head_write(struct buf *out, const struct lock_head *head);
struct lock_head lock_head_read(struct reader *r);
void shard_state_write(struct buf *out, const struct shard_state *state);
struct shard_state shard_state_read(struct reader *r);
void key_change_write(struct buf *out, const struct key_change *change);
struct key_change key_change_read(struct reader *r);
/* A list of commands has encoded requests, each behind its size as a varint. */
void command_list_add(struct buf *out, const struct request *command);
struct bytes command_list_next(struct reader *r);
void write_set_write(struct buf *out, const struct write_set *set);
/* Returns false unless all of `in` is well formed. An empty `in` is a set without writes. */
bool write_set_read(struct bytes in, struct write_set *out_set);
void delivery_write(struct buf *out, const struct delivery *delivery);
struct delivery_iterator delivery_iterator_of(struct bytes deliveries);
/* False at the end, and at a malformed delivery. */
bool delivery_next(struct delivery_iterator *iterator, struct delivery *out);
/* Whether `keys` is a well-formed list of keys, each with a size u32. */
bool key_list_is_sound(struct bytes keys);
/* Whether `pages` is a well-formed list of pages, as in a key_change. */
bool page_list_is_sound(struct bytes pages);
/* sized_begin appends room for a size u32. sized_end fills in the number of bytes appended
 * since. */
size_t sized_begin(struct buf *out);
void sized_end(struct buf *out, size_t start);

#endif
