/* Coordinates transactions across shards, so that a request with keys in several shards runs
 * atomically (docs/decisions/0110).
 *
 * The coordinator fetches the keys' rows into a workspace, and *runs* the request there. A
 * transaction with writes then commits with a DECIDE entry in its *home*, the shard of its first
 * key. A read-only transaction reads the rows, runs, and validates that they have not changed;
 * after two conflicts it takes locks. A transaction with writes locks the rows, runs, decides, and
 * commits in each shard. If a run finds that it needs more keys, pages of a collection, a listing
 * of keys or a check of WATCHed keys, the coordinator fetches those and repeats the run.
 *
 * Each step sends requests to some shards and waits for all their answers. An answer is only
 * recorded: the next step begins in coordinator_turn. Until DECIDE is sent, an attempt can be given
 * up at any time. The next attempt has a new id, but keeps the transaction's age, which is its
 * priority for locks.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_COORDINATOR_H
#define Q_NODE_ROUTER_CROSS_SHARD_COORDINATOR_H

#include "node/router/cross_shard/host.h"
#include "node/router/cross_shard/stats.h"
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
    DELAY_IN_DOUBT, /* Its time is up, and its decision has no answer. */
    DELAY_BUSY      /* One of its shards is stalled, and less than BUSY_MARGIN_MS is left. */
};

/* The time that a transaction keeps for its remaining steps while a shard is stalled by long
 * work. */
#define BUSY_MARGIN_MS 2000

struct transaction_end {
    void *context; /* The context of the cross_shard_host. */
    enum transaction_outcome outcome;
    struct bytes reply;        /* Borrowed. */
    const struct token *token; /* The causal token; NULL if the transaction_order had none. */
    struct attempt_id attempt;
    group_id home;
    group_id decided_in; /* With decided_at: as in struct node_request. */
    hlc_time decided_at;
    hlc_time version; /* As in struct workspace. */
    struct request_times times;
};

struct transaction_order {
    keyspace_id keyspace;
    keyspace_id destination;       /* As in struct node_request. */
    bool flushes_all;              /* As in struct node_request. */
    struct bytes request;          /* Encoded; copied. Empty for coordinator_pause. */
    struct bytes request_id;       /* The id inside `request`. */
    struct workspace_group *group; /* Borrowed until `done`; NULL = it is a single request. */
    uint64_t deadline_ms;
    const struct token *token;    /* Copied; may be NULL. */
    const struct slot_set *slots; /* As in struct node_request. */
    bool is_guarded;              /* As in struct node_request. */
    void (*done)(void *owner, const struct transaction_end *end);
    /* Returns the ms to add to the transaction's deadline. May be NULL. */
    uint32_t (*delayed)(void *context, void *owner, enum transaction_delay delay);
    /* Called for each shard before DECIDE, with the version of the writes there. May be NULL. */
    void (*stamped)(void *owner, group_id shard, hlc_time version);
    /* Called when the transaction is held up before its decision, by a lock or by the shard
     * `unreached`. Returning true makes it fail. May be NULL. */
    bool (*gives_up)(void *owner, group_id unreached);
    void *owner;
};

/* The host is borrowed. The caller owns the result. */
struct coordinator *coordinator_new(const struct cross_shard_host *host);
/* Ends all transactions. The host must have answered all calls. */
void coordinator_stop(struct coordinator *coordinator);
void coordinator_free(struct coordinator *coordinator);
void coordinator_turn(struct coordinator *coordinator);
uint64_t coordinator_deadline(const struct coordinator *coordinator);
const struct cross_shard_stats *coordinator_stats(const struct coordinator *coordinator);
/* Returns the bytes of the requests that the coordinator holds. */
size_t coordinator_bytes(const struct coordinator *coordinator);
/* Asserts the invariants, which hold between two turns. */
void coordinator_check(const struct coordinator *coordinator);

/* `done` is called once, in a later turn. */
void coordinator_begin(struct coordinator *coordinator, const struct transaction_order *order);
/* `done` will not be called. The transaction is given up unless it is decided. */
void coordinator_cancel(struct coordinator *coordinator, const void *owner);

/* Stops all writes to a keyspace, or with KEYSPACE_NONE to all Raft keyspaces, until
 * coordinator_resume or the deadline. `done` gets the number of the pause as an integer. */
void coordinator_pause(struct coordinator *coordinator, const struct transaction_order *order);
/* Ends a pause. `done` gets TRANSACTION_DONE only if no write has passed during it. Returns false
 * if there is no such pause. */
bool coordinator_resume(struct coordinator *coordinator,
                        uint64_t number,
                        void (*done)(void *owner, const struct transaction_end *end),
                        void *owner);

#endif
