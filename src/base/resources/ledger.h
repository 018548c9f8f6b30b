/* The memory ledger of a node (docs/decisions/0161-memory-ledger.md). Pure, and for one thread.
 *
 * Caches, buffers and compactions each have an account. Its owner reports what it uses, and keeps
 * to the limit that the ledger gives it. The limits leave `room_min` bytes for any command.
 *
 * A larger command makes a claim. The ledger lowers the limits, and grants claims in order: when
 * one fits, or when nothing more can be freed for it. So the ledger delays, and never refuses.
 *
 * Waiting cannot deadlock. A claim waits only for flushes, compactions and slow clients, which end
 * without a claim, and for other grants. A grant lapses unless its command is running.
 */
#ifndef Q_BASE_RESOURCES_LEDGER_H
#define Q_BASE_RESOURCES_LEDGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LEDGER_TICK_MS 5
/* A claim that its owner has not polled or renewed for so many ticks is dropped. */
#define LEDGER_LAPSE_TICKS 100
#define LEDGER_CLAIMS_MAX  64

enum ledger_account_id {
    /* These shrink, the last one first. */
    LEDGER_CLIENTS,
    LEDGER_COMPACTION,
    LEDGER_BULK, /* Snapshots, transfers, reshards and backups. */
    LEDGER_LOG,
    LEDGER_WRITE_CACHE,
    /* These keep their own fixed limits. */
    LEDGER_BLOCK_CACHE,
    LEDGER_REQUESTS, /* In flight, and on their way to the log's disk. */
    LEDGER_HISTORIES,
    LEDGER_OTHER, /* Resident memory that no other account reports. */
    LEDGER_ACCOUNT_COUNT
};

struct ledger_account {
    uint64_t max;     /* From the owner: its size while memory is ample. */
    uint64_t used;    /* From the owner. */
    bool is_draining; /* From the owner: it will soon free memory for the waiting claim. */
    uint64_t limit;
};

enum ledger_claim_kind {
    CLAIM_ENTRY = 1,   /* By shard. */
    CLAIM_READ,        /* By request. */
    CLAIM_SCRIPT,      /* By request. */
    CLAIM_TRANSACTION, /* By attempt. */
    CLAIM_GATHERING,   /* The replies of several shards, by the request for the first one. */
    CLAIM_INPUT        /* By socket. */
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

/* What compactions may do. They run in another thread (store/rocks/compaction_gate.h). */
struct compaction_terms {
    uint64_t start_max;  /* One that needs more does not begin. */
    uint64_t growth_max; /* One that grows beyond this is suspended. */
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
    uint64_t compaction_wanted; /* From the host: by one that the terms hold back; 0 = none. */
    uint64_t compaction_due_ms; /* A command has overtaken it, and it is next; 0 = not so. */

    struct ledger_claim claims[LEDGER_CLAIMS_MAX]; /* Oldest first. */
    size_t claim_count;
    uint64_t taken; /* Until the next tick, by commands that cannot wait or have ended. */
    ledger_claim_id draining_for; /* The claim that only waits for accounts to drain; 0 = none. */
    uint64_t drain_number;        /* Counts such waits. */
    uint64_t drain_from_ms;       /* When the last one began. */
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

/* While memory is unused, any command may take this part of the command limit without a claim. */
#define LEDGER_ROOM_PART 4

/* What the command with this claim, which may be 0, can take without asking. */
uint64_t ledger_room(const struct memory_ledger *ledger, ledger_claim_id id);
/* Claims `bytes`, of which `allocated` exist. After false the command has no grant: it frees what
 * it can, and tries again when ledger_is_waiting turns false. */
bool ledger_reserve(struct memory_ledger *ledger,
                    ledger_claim_id id,
                    uint64_t bytes,
                    uint64_t allocated);
/* For a command that ledger_reserve has put off. Keeps its place in the queue. */
bool ledger_is_waiting(struct memory_ledger *ledger, ledger_claim_id id);
/* Keeps the grant of a command that is making progress. False: it has none. */
bool ledger_renew(struct memory_ledger *ledger, ledger_claim_id id);
/* For a command that can pause. If its grant holds a compaction back, the claim waits again, behind
 * that compaction, and the result is true. */
bool ledger_yield(struct memory_ledger *ledger, ledger_claim_id id);
/* The command writes its result to the write-back cache as it builds it, and has claimed less than
 * its limit so that the cache can keep some memory. An unknown claim is fine. */
void ledger_note_spill(struct memory_ledger *ledger, ledger_claim_id id);
/* An unknown claim is fine. */
void ledger_release(struct memory_ledger *ledger, ledger_claim_id id);
/* Frees what can go at once, for a step that cannot wait. */
void ledger_take(struct memory_ledger *ledger, uint64_t bytes);
/* Frees what can go at once, and measures the bytes that are unused then. */
uint64_t ledger_unused(struct memory_ledger *ledger);

#endif
