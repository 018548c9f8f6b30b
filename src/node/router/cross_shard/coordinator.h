/* The coordinator of transactions across shards (docs/decisions/0110).
 *
 * Without writes the phases are READING, a run, and VALIDATING; after two conflicts it takes locks.
 * With writes they are LOCKING, a run, DECIDING and COMMITTING. A run that lacks something is
 * repeated after more READING or LOCKING, FETCHING of pages or listings, or WATCHING.
 *
 * Each step sends requests to some shards and waits for all their answers. An answer is only noted:
 * the next step begins in coordinator_turn. Until DECIDE is sent, an attempt can be given up at any
 * time; the next one has a new id and the same age.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_COORDINATOR_H
#define Q_NODE_ROUTER_CROSS_SHARD_COORDINATOR_H

#include "node/router/cross_shard/host.h"
#include "node/router/cross_shard/stats.h"
#include "node/router/cross_shard/takeover.h"
#include "node/router/request/request_times.h"

struct coordinator;

enum transaction_outcome {
    TRANSACTION_DONE,
    TRANSACTION_REFUSED, /* Nothing was done. */
    TRANSACTION_IN_DOUBT
};

/* Why a transaction asks for more time. */
enum transaction_delay {
    DELAY_PAUSED,   /* It waits behind a lock on a whole shard. */
    DELAY_ADVANCED, /* It has moved up in a queue for a lock. */
    DELAY_BUSY      /* One of its shards is busy, and less than BUSY_MARGIN_MS is left. */
};

/* The time that a transaction keeps for its remaining steps while a shard is busy. */
#define BUSY_MARGIN_MS 2000

struct transaction_end {
    void *context; /* The host's. */
    enum transaction_outcome outcome;
    struct bytes reply;        /* Borrowed. */
    const struct token *token; /* NULL if the order had none. */
    group_id home;
    group_id decided_in; /* Both as in struct node_request. */
    hlc_time decided_at;
    hlc_time version; /* As in struct workspace. */
    struct request_times times;
};

struct transaction_order {
    keyspace_id keyspace;
    struct bytes request;          /* Encoded; copied. Empty for coordinator_pause. */
    struct bytes request_id;       /* The one in it. */
    struct workspace_group *group; /* Borrowed until `done`; NULL = it is a single request. */
    uint64_t deadline_ms;
    uint64_t waited_ms;           /* Counts toward its age. */
    const struct token *token;    /* Copied; may be NULL. */
    const struct slot_set *slots; /* As in struct node_request. */
    struct takeover_gate *gate;   /* The one that admitted it. Borrowed; may be NULL. */
    void (*done)(void *owner, const struct transaction_end *end);
    /* Returns the ms to add to its deadline. May be NULL. */
    uint32_t (*delayed)(void *context, void *owner, enum transaction_delay delay);
    /* Called for each shard before DECIDE, with the version of the writes there. May be NULL. */
    void (*stamped)(void *owner, group_id shard, hlc_time version);
    /* It is held up before its decision, by a lock or by the shard `unreached`. True refuses it.
     * May be NULL. */
    bool (*gives_up)(void *owner, group_id unreached);
    void *owner;
};

/* The host is borrowed. The caller owns the result. */
struct coordinator *coordinator_new(const struct cross_shard_host *host);
/* Ends all transactions. The host has answered all calls. */
void coordinator_stop(struct coordinator *coordinator);
void coordinator_free(struct coordinator *coordinator);
void coordinator_turn(struct coordinator *coordinator);
uint64_t coordinator_deadline(const struct coordinator *coordinator);
const struct cross_shard_stats *coordinator_stats(const struct coordinator *coordinator);
/* Of the requests that it holds. */
size_t coordinator_bytes(const struct coordinator *coordinator);
/* Asserts the invariants, which hold between two turns. */
void coordinator_check(const struct coordinator *coordinator);

/* `done` is called once, in a later turn. */
void coordinator_begin(struct coordinator *coordinator, const struct transaction_order *order);
/* `done` will not be called. The transaction is given up unless it is decided. */
void coordinator_cancel(struct coordinator *coordinator, const void *owner);

/* Stops all writes to a keyspace, until coordinator_resume or the deadline. `done` gets the number
 * of the pause as an integer. */
void coordinator_pause(struct coordinator *coordinator, const struct transaction_order *order);
/* `done` gets TRANSACTION_DONE only if no write has passed. False: there is no such pause. */
bool coordinator_resume(struct coordinator *coordinator,
                        uint64_t number,
                        void (*done)(void *owner, const struct transaction_end *end),
                        void *owner);

#endif
