/* The operations between a transaction's coordinator and its shards (docs/decisions/0110).
 *
 * docs/formats/transactions.md specifies their bytes. Each replies with one bulk, which begins with
 * an enum shard_answer. All may be repeated or arrive late.
 */
#ifndef Q_DB_CROSS_SHARD_MESSAGES_H
#define Q_DB_CROSS_SHARD_MESSAGES_H

#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/os/buf.h"

/* Of the rows that a transaction writes in all shards, and of one answer with rows. With its
 * envelope it must fit a frame. */
#define CROSS_SHARD_MESSAGE_MAX (REQUEST_SIZE_MAX + (size_t)4 * 1024 * 1024)
/* Of one answer with pages, unless its first page is larger. */
#define PAGES_ANSWER_MAX ((size_t)16 * 1024 * 1024)
/* The large collections that one transaction moves or copies. A shard reserves an id for each. */
#define TRANSFERS_MAX 4096

/* Names one attempt. A coordinator's numbers rise, roughly with the time in microseconds. */
struct attempt_id {
    uint64_t number;
    uint64_t process;
};

enum lock_scope {
    LOCK_KEYS,
    LOCK_SHARD, /* All keys. */
    LOCK_WRITES /* All keys against writes; reads and reshards go on. */
};

/* The first argument of LOCK. */
struct lock_head {
    struct attempt_id id;
    uint64_t age; /* The number of the first attempt: the lower one goes first. */
    uint64_t map_version;
    group_id home;
    uint32_t round;
    uint32_t patience_ms; /* After so long without an entry, leaders take it for abandoned. */
    enum lock_scope scope;
};

/* The first byte of ACQUIRE's second argument. A bit for each key follows: 1 = shared. */
enum {
    ACQUIRE_YIELDS = 1,  /* What it holds passes to older transactions that wait for it. */
    ACQUIRE_RESERVES = 2 /* It keeps only transactions from the keys, so that commands can run. */
};

/* The first byte of AWAIT's second argument. The longest wait in ms follows, as a u32. */
enum {
    AWAIT_HOLDS = 1,          /* It has its grant, and asks to be told when it should yield. */
    AWAIT_NEEDS_OWN_STAMP = 2 /* No other transaction may write under the same version. */
};

/* As `a` of LOCK and READ_KEYS: how much of the values the commands look at. What is left out is
 * sent as an empty value of its type. */
enum row_detail {
    ROWS_WHOLE,
    ROWS_WITHOUT_VALUES,
    ROWS_WITH_STRINGS /* One that is stored in chunks comes in one piece. */
};

/* As key_count of a shard_state. */
#define KEY_COUNT_UNKNOWN UINT64_MAX

enum shard_answer {
    ANSWER_OK,
    ANSWER_WAIT,    /* Then u32: how many are queued before it; u8: 1 if one locks the shard. */
    ANSWER_MOVED,   /* Then the reshard u64 and the slots passed u16. */
    ANSWER_ABORTED, /* Then u64: the number that the next attempt must exceed. */
    ANSWER_CHANGED, /* What was read is no longer there. To AWAIT: send another ACQUIRE. */
    ANSWER_FORGOTTEN,
    ANSWER_TOO_BIG,
    ANSWER_MALFORMED
};

/* Stands before the rows in an ANSWER_OK of LOCK and READ_KEYS. */
struct shard_state {
    hlc_time stamp; /* Of the grant; it becomes the version of the keys that are written. */
    hlc_time time;  /* Shard time. */
    uint64_t applied_index;
    uint64_t reshard;
    uint64_t expiry_held_ms;
    uint64_t key_count;
    bool admits_id; /* The request id is within the window that the shard remembers. */
};

/* The first byte of a write set. */
enum { WRITES_FLUSH = 1, WRITES_SET_HOLD = 2, WRITES_PUBLISH = 4 };

/* What a transaction does to one key. */
struct key_change {
    struct bytes key;
    struct bytes row;     /* Empty = it is deleted. */
    struct bytes pages;   /* Each: number u64, size u32, page. */
    struct bytes garbage; /* References to the pages that it has freed. */
    uint16_t op;          /* For change feeds. */
    bool keeps_old_pages; /* The stored collection lives on, under this key or another. */
    bool needs_id;        /* The row's collection is new in this shard. */
};

/* What a transaction does to one shard. All is borrowed. */
struct write_set {
    uint8_t flags;
    uint64_t expiry_held_ms;
    struct bytes changes;  /* For key_change_read. */
    struct bytes ids;      /* Each: slot u16, the id and its row, both with a size u32. */
    struct bytes events;   /* db/machine/notify.h. */
    struct bytes messages; /* With WRITES_PUBLISH, in the home: db/pubsub/logged_messages.h. */
};

/* A write set for another shard, as the home stores it. */
struct delivery {
    group_id group;
    hlc_time stamp;
    struct bytes writes;
};

/* Iterates over the deliveries of a decision, which follow the version u64 of the map. */
struct delivery_iterator {
    uint64_t map_version;
    struct reader rest; /* It has failed if the bytes are malformed. */
};

static inline bool attempt_id_equal(struct attempt_id a, struct attempt_id b)
{
    return a.number == b.number && a.process == b.process;
}

void attempt_id_write(struct buf *out, struct attempt_id id);
struct attempt_id attempt_id_read(struct reader *r);
void lock_head_write(struct buf *out, const struct lock_head *head);
struct lock_head lock_head_read(struct reader *r);
void shard_state_write(struct buf *out, const struct shard_state *state);
struct shard_state shard_state_read(struct reader *r);
void key_change_write(struct buf *out, const struct key_change *change);
struct key_change key_change_read(struct reader *r);
void write_set_write(struct buf *out, const struct write_set *set);
/* False unless all of it is well formed. No bytes at all are a set without writes. */
bool write_set_read(struct bytes in, struct write_set *out_set);
void delivery_write(struct buf *out, const struct delivery *delivery);
struct delivery_iterator delivery_iterator_of(struct bytes deliveries);
/* False at the end, and at a malformed delivery. */
bool delivery_next(struct delivery_iterator *iterator, struct delivery *out);
/* Whether it is a list of keys, each with a size u32. */
bool key_list_is_sound(struct bytes keys);
/* Whether it is a list of pages, as in a key_change. */
bool page_list_is_sound(struct bytes pages);
/* Appends room for a size u32, which sized_end fills in with that of what has followed. */
size_t sized_begin(struct buf *out);
void sized_end(struct buf *out, size_t start);

#endif
