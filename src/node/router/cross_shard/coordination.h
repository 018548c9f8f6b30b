/* The state of a coordinator and of its transactions, for the files that make up the coordinator
 * (coordinator.h).
 *
 * A *call* is a request to a shard, and a *round* is one series of calls for locks. The *home* is
 * the shard that records the decision. The *patience* is the time for which a shard keeps locks
 * without hearing from the coordinator.
 */
#ifndef Q_NODE_ROUTER_CROSS_SHARD_COORDINATION_H
#define Q_NODE_ROUTER_CROSS_SHARD_COORDINATION_H

#include "node/router/cross_shard/coordinator.h"
#include "node/router/cross_shard/shared_locks.h"

/* What a transaction waits for. */
enum phase {
    PHASE_NEW, /* The time for its next attempt. */
    PHASE_READING,
    PHASE_LOCKING,
    PHASE_QUEUED, /* Lock grants. */
    PHASE_FETCHING,
    PHASE_WATCHING,
    PHASE_RUNNABLE, /* A script's text, its turn to run, memory, or the end of a long script. */
    PHASE_VALIDATING,
    PHASE_PAUSING, /* A call of coordinator_resume. */
    PHASE_DECIDING,
    PHASE_IN_DOUBT, /* The time to send DECIDE again. */
    PHASE_COMMITTING
};

/* The combined result of a step's answers. The highest value wins. */
enum verdict {
    VERDICT_GO_ON,
    VERDICT_WAIT,
    VERDICT_RESTART,
    VERDICT_UNREACHED,
    VERDICT_FAIL /* `error` has the reply. */
};

struct transfer_pace {
    uint64_t attempt;     /* The number of the attempt to which these times belong. */
    uint64_t step_ms;     /* When the last step began. */
    uint64_t answered_ms; /* When that step's last call ended. */
    uint64_t latency_ms;  /* Duration of the last lock renewal, which carries no pages. */
    uint64_t credited_ms; /* The time up to here was added to the deadline. */
    uint32_t round;       /* The last round of locks before that step. */
};

struct coordination {
    struct coordinator *coordinator;
    struct list link;     /* In coordinator->all. */
    struct list due_link; /* In coordinator->due while no call is open. */
    struct transaction_order order;
    struct buf request;
    struct buf request_id;
    struct token *token; /* Owned; may be NULL. */
    struct workspace workspace;
    struct lock_head head;
    struct shared_keys shared;
    struct transfer_pace transfer;
    enum phase phase;
    enum verdict verdict;
    struct buf error;
    hlc_time decided_at; /* As in struct node_request. */
    uint64_t due_ms;
    size_t open_count;
    size_t row_bytes;   /* Bytes of its workspace, as counted in the coordinator. */
    group_id unreached; /* The shard that the last attempt did not reach; 0 = none. */
    uint32_t attempt_count;
    /* Runs of this attempt that found undeclared keys; each lock wait halves it. */
    uint32_t key_rounds;
    uint32_t run_ms;
    struct request_times times;
    uint64_t waiting_since_ms; /* When its phase began. */
    uint64_t polled_ms;        /* When its long script was last asked for the result. */
    uint32_t map_round;        /* FLUSHALL: the round after which the map was checked. */
    uint32_t renewed_round;    /* The last round that asked all shards. */
    uint64_t renewed_ms;       /* When that round began. */
    uint64_t yields_at_ms;     /* When it must give up its memory for a waiting compaction; or 0. */
    uint32_t renewal_delay_ms; /* Added to the time between its renewals, and to its patience. */
    uint32_t memory_wait_ms;   /* Time spent waiting for memory, added to its deadline. */
    bool awaits_memory;
    bool takes_locks;
    bool may_hold_locks;
    bool has_paused; /* Its write pause has ended, so the attempt must not be repeated. */
    bool may_be_decided;
    bool has_lost_answer; /* The answer to a DECIDE of this attempt was lost. */
};

struct coordinator {
    const struct cross_shard_host *host;
    struct list all;
    struct list due;  /* Sorted by due_ms. */
    size_t bytes;     /* Bytes of all requests. */
    size_t row_bytes; /* Bytes of all workspaces. */
    uint64_t last_number;
    uint64_t contended_until_ms; /* Until then, groups of commands lock their homes. */
    struct buf finished;         /* Decisions to be forgotten: struct finished. */
    uint64_t forget_at_ms;       /* When to send `finished`; UINT64_MAX = it is empty. */
    struct buf head;             /* Scratch for the arguments of a call. */
    struct buf body;
    struct cross_shard_stats stats;
    struct key_uses uses;
};

/* ---- coordinator.c ---- */

/* Enters `phase`. The transaction's next step begins after `delay_ms`, once its calls are
 * answered. */
void coordination_wait(struct coordination *transaction, enum phase phase, uint64_t delay_ms);
/* Asks the transaction's owner for more time. Returns false if it got none. */
bool coordination_extend(struct coordination *transaction, enum transaction_delay delay);
/* Call it when the answer to a call has been recorded. */
void coordination_answered(struct coordination *transaction);
/* Whether the transaction may keep an answer of `size` bytes. If the rows of all transactions would
 * exceed WAITING_BYTES_MAX, only the oldest transaction may. */
bool coordination_has_room(const struct coordination *transaction, size_t size);
/* Answers the transaction's owner, which gets no further callback. */
void coordination_answer(struct coordination *transaction,
                         enum transaction_outcome outcome,
                         struct bytes reply);
void coordination_free(struct coordination *transaction);
/* Call it when all shards have applied the transaction: its home is told to forget the decision. */
void coordination_forget(const struct coordination *transaction);

/* ---- steps.c ---- */

/* Takes the next step. May free the transaction. */
void coordination_advance(struct coordination *transaction);
/* Ends the transaction because the node stops. */
void coordination_stop(struct coordination *transaction);

/* ---- reach.c: the keyspaces and shards of a transaction ---- */

/* Returns false, with the reason in `error`, if a keyspace was dropped or a restore closes it. The
 * other functions need the keyspaces to exist. */
bool reach_is_open(struct coordination *transaction);
/* Whether the transaction must lock whole shards, and keys are moving between those. */
bool reach_is_resharded(const struct coordination *transaction);
/* Gives a new workspace the request's keys, and the shards that are locked as a whole. */
void reach_fill_workspace(struct coordination *transaction);

/* ---- lock_wait.c ---- */

/* Returns true if all shards that were asked have granted their keys. Otherwise the transaction
 * waits in PHASE_QUEUED. */
bool queue_advance(struct coordination *transaction);
/* Ignores the answers to the transaction's open AWAITs. Call it before the workspace is freed. */
void queue_leave(struct coordination *transaction);
/* Records the transaction's place in a lock queue, from the bytes after an ANSWER_WAIT. */
void queue_note_place(struct coordination *transaction,
                      struct workspace_shard *shard,
                      struct bytes answer);

/* ---- calls.c: each sends one request, and notes its answer in the transaction ---- */

void call_for_rows(struct coordination *transaction, struct workspace_shard *shard);
/* Records an answer to call_for_rows. */
void call_take_rows(void *transaction, void *shard, const struct call_result *result);
/* Renews the locks without touching the rows, which a long script is reading. */
void call_to_renew(struct coordination *transaction, struct workspace_shard *shard);
void call_for_pages(struct coordination *transaction, struct workspace_shard *shard);
/* Copies a large collection between shards: stages one part at its destination, and reads the next.
 * A step that succeeds does not count against the request's time, so a collection may have any
 * size, and a transfer that stalls still ends in time. */
void call_to_transfer(struct coordination *transaction);
void call_for_listing(struct coordination *transaction, struct workspace_shard *shard);
void call_to_validate(struct coordination *transaction, struct workspace_shard *shard);
/* Checks WATCHed keys. Also looks up the request ids of a commit group. */
void call_to_check_watches(struct coordination *transaction, struct workspace_shard *shard);
/* Restarts the transaction if the cluster map has changed since its attempt began. */
void call_to_check_map(struct coordination *transaction);
void call_to_decide(struct coordination *transaction);
/* A successful answer drops the shard's rows from the workspace. */
void call_to_commit(struct coordination *transaction, struct workspace_shard *shard);
/* Releases the locks in a shard, without waiting for the answer. */
void call_to_release(struct coordination *transaction, const struct workspace_shard *shard);
void coordination_fail(struct coordination *transaction, const char *prefix, const char *text);
void coordination_fail_too_big(struct coordination *transaction);

#endif
