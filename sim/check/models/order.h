/* The checker `order`: the commands of one connection take effect in the order sent.
 *
 * DESIGN
 *
 * A linearizability checker treats pipelined requests as concurrent and accepts any order of them.
 * This checker examines a single client, the only writer of its keys. The client numbers its writes
 * in the order sent, and the number is the value written. Replies arrive in that order too, so when
 * a read is checked, the outcome of every earlier write is known.
 *
 * The client's keys in the Raft keyspace share one hash tag and therefore one shard. For those
 * keys:
 * - a list or string holds the numbers of one connection in ascending order, and a register holds
 *   the last acknowledged one;
 * - the lengths and versions that acknowledged writes return ascend;
 * - a write in doubt takes effect before the next acknowledged write of its connection, or never;
 * - what one read of a list or string has found, every later read finds;
 * - a refused write never takes effect, and no read sees a write that was sent after it.
 *
 * The client also has one key in a leaderless keyspace, a new one for each connection. Its versions
 * must ascend at every level, and a read above level `one` finds the last acknowledged write. A
 * write in doubt may land at any time.
 *
 * Each connection also has a lock: a Raft key with the same hash tag, for conditional commands that
 * often change nothing. The checker keeps the set of values that the lock may have. A reply says
 * whether its command found a value, which must fit one of them. A command that was answered as
 * changing nothing adds none, so it is caught if it takes effect later. Like any acknowledged
 * write, it supersedes the writes in doubt before it.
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
    ORDER_LOCK,
    ORDER_KEYS
};

enum order_state {
    ORDER_SENT,
    ORDER_ACKNOWLEDGED,
    ORDER_REFUSED,
    ORDER_IN_DOUBT,
    ORDER_SUPERSEDED, /* In doubt, and a later write of its connection was acknowledged. */
    ORDER_MISSED      /* Superseded and then not found by a read, so it must never appear. */
};

/* What a command on the lock needs to find, and what it does then. */
enum order_condition { ORDER_ALWAYS, ORDER_IF_ABSENT, ORDER_IF_PRESENT };
enum order_effect { ORDER_STORES, ORDER_DELETES, ORDER_KEEPS };

struct order_write {
    enum order_key key;
    enum order_state state;
    uint32_t connection;
    enum order_condition condition;
    enum order_effect effect;
    bool was_found; /* A read found it in a list or string. */
    bool is_fenced; /* Even in doubt, it cannot take effect after a later acknowledged write. */
};

/* Where an acknowledged write says that it took effect; 0 = the reply does not say. */
struct order_position {
    uint64_t length;  /* Length of the list or string. */
    uint64_t version; /* The time part of the write's version. */
};

struct order_read {
    enum order_key key;
    uint32_t last_write; /* The last write sent before the read; 0 = none. */
    bool may_be_stale;   /* Level `one`. */
};

struct order {
    struct violation *violation; /* Borrowed. */
    uint32_t client;             /* For reports. */
    uint32_t connection;
    uint32_t write_count;                            /* Numbers are 1..write_count. */
    struct order_write writes[ORDER_WRITES_MAX + 1]; /* By number. */
    uint64_t lengths[ORDER_KEYS];                    /* By key: the last acknowledged length. */
    uint64_t raft_version;
    uint64_t leaderless_version;
    bool lock_may_hold[ORDER_WRITES_MAX + 1]; /* By the number of a write; 0 = no value. */
};

void order_init(struct order *order, uint32_t client, struct violation *violation);
/* Starts a new connection. All earlier writes must have an outcome. */
void order_connect(struct order *order);
/* Returns the number of the new write. Fewer than ORDER_WRITES_MAX may have been sent before. */
uint32_t order_send(struct order *order, enum order_key key, bool is_deletion);
/* The same for a command on the lock. */
uint32_t order_send_to_lock(struct order *order,
                            enum order_condition condition,
                            enum order_effect effect);

/* These record the outcome of a write. Call one of them for each write, in the order sent. */
void order_acknowledged(struct order *order, uint32_t number, struct order_position position);
/* In place of order_acknowledged for the lock. `is_met`: the reply says that the condition held. */
void order_lock_answered(struct order *order, uint32_t number, bool is_met);
void order_refused(struct order *order, uint32_t number);
void order_in_doubt(struct order *order, uint32_t number);

/* Checks a read's result: numbers separated by ',' (at most one for a register), or empty for no
 * value. */
void order_found(struct order *order, const struct order_read *read, struct bytes numbers);

const char *order_key_name(enum order_key key);

#endif
