/* The checker `order`: the commands of one connection take effect in the order sent.
 *
 * DESIGN
 *
 * A linearizability checker treats pipelined requests as concurrent and accepts any order of them.
 * This one judges a single client, the only writer of its keys. The client numbers its writes in
 * the order sent, and the number is the value written. Replies arrive in that order too, so when a
 * read is judged, the outcome of every earlier write is known.
 *
 * Raft keys share one hash tag and therefore one shard. Required of them:
 * - a list or string holds the numbers of one connection in ascending order, and a register holds
 *   the last acknowledged one;
 * - the lengths and versions that acknowledged writes return ascend;
 * - a write in doubt takes effect before the next acknowledged write of its connection, or never;
 * - what one read of a list or string has found, every later read finds;
 * - a refused write never takes effect, and no read sees a write that was sent after it.
 *
 * The leaderless key is a new one for each connection. Its versions must ascend at every level, and
 * a read above level `one` finds the last acknowledged write. A write in doubt may land at any
 * time.
 */
#ifndef Q_SIM_CHECK_MODELS_ORDER_H
#define Q_SIM_CHECK_MODELS_ORDER_H

#include "base/bytes.h"
#include "sim/check/violation.h"

#define ORDER_WRITES_MAX 512

enum order_key {
    ORDER_LIST,
    ORDER_STRING,
    ORDER_REGISTER_X,
    ORDER_REGISTER_Y,
    ORDER_LEADERLESS,
    ORDER_KEYS
};

enum order_state {
    ORDER_SENT,
    ORDER_ACKNOWLEDGED,
    ORDER_REFUSED,
    ORDER_IN_DOUBT,
    ORDER_SUPERSEDED, /* In doubt, and a later write of its connection was acknowledged. */
    ORDER_MISSED      /* Superseded, and a read after that did not find it: it must never appear. */
};

struct order_write {
    enum order_key key;
    enum order_state state;
    uint32_t connection;
    bool is_deletion;
    bool was_found; /* In a list or string. */
    bool is_fenced; /* order.fences_doubts, when it was sent. */
};

/* Where an acknowledged write says that it took effect; 0 = the reply does not say. */
struct order_position {
    uint64_t length;  /* Of the list or string. */
    uint64_t version; /* Its time. */
};

struct order_read {
    enum order_key key;
    uint32_t last_write; /* Number of the last write sent before it; 0 = none. */
    bool may_be_stale;   /* Level `one`. */
};

struct order {
    struct violation *violation; /* Borrowed. */
    uint32_t client;             /* For reports. */
    uint32_t connection;
    /* Set by the client: its node has cluster version 2. Before that, only acknowledged writes keep
     * their order. True at first. */
    bool fences_doubts;
    uint32_t write_count;                            /* Numbers are 1..write_count. */
    struct order_write writes[ORDER_WRITES_MAX + 1]; /* By number. */
    uint64_t lengths[ORDER_KEYS];                    /* The last ones acknowledged. */
    uint64_t raft_version;
    uint64_t leaderless_version;
};

void order_init(struct order *order, uint32_t client, struct violation *violation);
/* What is sent from now on goes over a new connection. All earlier writes have an outcome. */
void order_connect(struct order *order);
/* Returns the number of the new write; fewer than ORDER_WRITES_MAX were sent before it. */
uint32_t order_send(struct order *order, enum order_key key, bool is_deletion);

/* The outcome of a write; one call for each, in the order sent. */
void order_acknowledged(struct order *order, uint32_t number, struct order_position position);
void order_refused(struct order *order, uint32_t number);
void order_in_doubt(struct order *order, uint32_t number);

/* What a read found: numbers separated by ',', of a register one at most; empty for no value. */
void order_found(struct order *order, const struct order_read *read, struct bytes numbers);

const char *order_key_name(enum order_key key);

#endif
