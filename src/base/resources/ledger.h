/* The memory ledger divides a node's memory budget among its consumers
 * (docs/decisions/0161). It does no I/O and is used by one thread.
 *
 * Caches, buffers and compactions each have an account. The account's owner reports its use, and
 * keeps to the limit that the ledger sets. The limits leave `room_min` bytes free for any command.
 * A command that needs more makes a *claim*. The ledger then lowers the limits, and waits for the
 * accounts to drain. It *grants* claims in order: when one fits, or when nothing more can be freed
 * for it. So the ledger delays commands, but never refuses one.
 *
 * Waiting cannot deadlock. A claim waits for flushes, compactions and slow clients, none of which
 * needs a claim to finish. It also waits for commands that have a grant, and a grant expires unless
 * its command keeps running, or waits for a log entry that does (node/raft/apply/apply.c).
 */
#ifndef Q_BASE_RESOURCES_LEDGER_H
#define Q_BASE_RESOURCES_LEDGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEDGER_TICK_MS 5
/* A claim is dropped if its owner has not polled or renewed it for this many ticks. */
#define LEDGER_LAPSE_TICKS 100
#define LEDGER_CLAIMS_MAX  64

enum ledger_account_id {
    /* These accounts shrink under memory pressure, the last one first. */
    LEDGER_CLIENTS,
    LEDGER_COMPACTION,
    LEDGER_BULK, /* Snapshots, transfers, reshards and backups. */
    LEDGER_LOG,
    LEDGER_WRITE_CACHE,
    /* These accounts have fixed limits of their own. */
    LEDGER_BLOCK_CACHE,
    LEDGER_REQUESTS, /* Requests in flight, and records not yet written to the log. */
    LEDGER_HISTORIES,
    LEDGER_OTHER, /* Resident memory that no other account reports. */
    LEDGER_ACCOUNT_COUNT
};

struct ledger_account {
    uint64_t max;     /* Set by the owner: the size while memory is ample. */
    uint64_t used;    /* Set by the owner. */
    bool is_draining; /* Set by the owner: it will soon free memory for the waiting claim. */
    uint64_t limit;
};

enum ledger_claim_kind {
    CLAIM_ENTRY = 1,   /* Numbered by shard. */
    CLAIM_READ,        /* Numbered by request. */
    CLAIM_SCRIPT,      /* Numbered by request. */
    CLAIM_TRANSACTION, /* Numbered by attempt. */
    CLAIM_GATHERING,   /* Replies of several shards; numbered by the first shard's request. */
    CLAIM_INPUT        /* Numbered by socket. */
};

typedef uint64_t ledger_claim_id; /* 0 = none. */

static inline ledger_claim_id ledger_claim_of(enum ledger_claim_kind kind, uint64_t number)
{
    return number << 3 | (uint64_t)kind;
}

struct ledger_claim {
    ledger_claim_id id;
    uint64_t bytes;
    uint32_t idle_ticks;
    bool is_granted;
    bool spills; /* See ledger_note_spill. */
};

/* Memory limits for compactions, which run in another thread (store/rocks/compaction_gate.h). */
struct compaction_terms {
    uint64_t start_max;  /* A compaction that needs more does not start. */
    uint64_t growth_max; /* A compaction that grows beyond this is suspended. */
    bool is_urgent;      /* A command wants memory, and may depend on a flush or a compaction. */
};
#define COMPACTION_UNLIMITED ((struct compaction_terms){UINT64_MAX, UINT64_MAX, false})

/* Both functions may be called in the middle of a command, and must not wait. */
struct ledger_host {
    void *context;
    /* Puts the limits and terms into effect, frees what can go at once, and reports the use. */
    void (*sync)(void *context);
    /* Measures the node's resident bytes. May be NULL. */
    uint64_t (*resident)(void *context);
};

/* Zeroed = there is no budget, and every claim is granted. */
struct memory_ledger {
    uint64_t capacity;
    uint64_t room; /* What any command may take now, from `room_min` to `room_max`. */
    uint64_t room_min;
    uint64_t room_max;
    struct ledger_host host;
    struct ledger_account accounts[LEDGER_ACCOUNT_COUNT];
    struct compaction_terms terms;
    uint64_t compaction_wanted; /* Set by the host: bytes a held-back compaction needs, or 0. */
    /* When a compaction held back for a command may start; 0 = none is. */
    uint64_t compaction_due_ms;

    struct ledger_claim claims[LEDGER_CLAIMS_MAX]; /* Oldest first. */
    size_t claim_count;
    uint64_t taken; /* Bytes held until the next tick by commands that cannot wait or have ended. */
    uint64_t urgent; /* Of those, what a command that cannot wait needs evicted at once. */
    ledger_claim_id draining_for; /* The claim that only waits for accounts to drain; 0 = none. */
    uint64_t drain_number;        /* Counts the waits for accounts to drain. */
    uint64_t drain_from_ms;       /* When the last such wait began. */
    uint64_t tick_at_ms;
    uint64_t measure_at_ms;
    uint64_t waits_total;
};

/* `command_max` is the most that a command may take. The caller then sets each account's `max`, and
 * may lower `room_min`. */
void ledger_open(struct memory_ledger *ledger,
                 uint64_t capacity,
                 uint64_t command_max,
                 struct ledger_host host);
/* Sets the limits, grants a claim, and drops those that have lapsed. Due at `tick_at_ms`. */
void ledger_tick(struct memory_ledger *ledger, uint64_t now_ms);
/* UINT64_MAX if an idle node needs no tick. */
uint64_t ledger_deadline(const struct memory_ledger *ledger);
/* What an account may hold now, at most `usual`. */
uint64_t ledger_limit(const struct memory_ledger *ledger,
                      enum ledger_account_id id,
                      uint64_t usual);
const char *ledger_account_name(enum ledger_account_id id);

/* While enough memory is unused, any command may take 1/LEDGER_ROOM_PART of `command_max` without a
 * claim. */
#define LEDGER_ROOM_PART 4

/* Returns the bytes that the command with claim `id`, which may be 0, can use without a further
 * reservation. */
uint64_t ledger_room(const struct memory_ledger *ledger, ledger_claim_id id);
/* Claims `bytes`, of which the command has already allocated `allocated`. After false the command
 * has no grant: it frees what it can, and tries again when ledger_is_waiting returns false. */
bool ledger_reserve(struct memory_ledger *ledger,
                    ledger_claim_id id,
                    uint64_t bytes,
                    uint64_t allocated);
/* Polls a claim for which ledger_reserve returned false. Polling keeps the claim's place in the
 * queue. */
bool ledger_is_waiting(struct memory_ledger *ledger, ledger_claim_id id);
/* Renews the grant of a command that is making progress. Returns false if it has no grant. */
bool ledger_renew(struct memory_ledger *ledger, ledger_claim_id id);
/* Lets a command that can pause give way to a compaction. If a compaction is waiting for memory,
 * the command loses its grant and waits again, behind that compaction. Returns true in that
 * case. */
bool ledger_yield(struct memory_ledger *ledger, ledger_claim_id id);
/* Notes that the command "spills": it writes its result to the write-back cache while building it.
 * The ledger then leaves that cache more memory during the grant. Does nothing for an unknown
 * claim. */
void ledger_note_spill(struct memory_ledger *ledger, ledger_claim_id id);
/* Ends the claim. Does nothing for an unknown claim. */
void ledger_release(struct memory_ledger *ledger, ledger_claim_id id);
/* Frees whatever memory can be freed immediately, for a step that needs `bytes` and cannot wait. */
void ledger_take(struct memory_ledger *ledger, uint64_t bytes);
/* Frees memory immediately until `wanted` bytes of the capacity are unused, and returns how many
 * are. The work depends on `wanted`, not on the size of the caches. They keep their contents if
 * emptying them would not be enough. */
uint64_t ledger_unused(struct memory_ledger *ledger, uint64_t wanted);

#endif
