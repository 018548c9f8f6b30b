/* The memory meter: counts what a command holds, and stops the command at a limit
 * (docs/decisions/0161).
 *
 * The count is a model of the command's pages, scratch memory, writes and reply. It depends only on
 * the request and the stored state, so all replicas agree on it, and its weights must not change.
 * Past the limit every read of the command fails with Q_ENOMEM, and the command is undone.
 *
 *   what runs                 its limit                          when that is exceeded
 *   a log entry               the limit in the shard's state     TOOBIG, on every replica
 *   a read                    the node's limit                   TOOBIG
 *   a script, on the leader   the limit in the shard's state     TOOBIG, before it is proposed
 *   any log entry             the node's ceiling                 the node stops
 *
 * Within its limit, a large command reserves memory from the node's ledger
 * (base/resources/ledger.h). If it has to wait for that, the command is undone in the same way, and
 * its caller runs it again later.
 */
#ifndef Q_DB_MACHINE_MEMORY_METER_H
#define Q_DB_MACHINE_MEMORY_METER_H

#include "base/err.h"
#include "base/min_max.h"
#include "base/resources/ledger.h"
#include "db/machine/layers/overlay.h"
#include "db/op.h"

struct machine;
struct request;

/* Copies of a log entry at its leader: the client's input, the entry, the log's buffer, and a
 * message to each of two followers. */
#define METER_ENTRY_COPIES 5
/* Copies without followers: there are no messages, but the entry's rows are in memory twice. */
#define METER_ENTRY_COPIES_MIN 4
/* Copies while an entry is applied: the entry, and its rows twice. */
#define METER_APPLY_COPIES 3
/* Copies of a reply: it is printed for its client, or copied into a message. */
#define METER_REPLY_COPIES 2
/* A batch of entries, or an answer between shards, takes about 1/METER_BATCH_PART of a limit. */
#define METER_BATCH_PART 16

/* Before it copies a value above this size, a command calls meter_expect. */
#define METER_COPY_MAX ((size_t)256 * 1024)

/* The result of a command that was undone, and waits for memory from the ledger. */
#define METER_WAITS Q_EPENDING

/* What a node gives to commands, in bytes. Zeroed = it has no memory budget. */
struct command_memory {
    uint64_t limit;
    uint64_t ceiling; /* For committed entries, which cannot be refused. At least `limit`. */
    struct memory_ledger *ledger; /* Borrowed; may be NULL. */
};

/* Returns the bytes to reserve for a script or transaction that cannot be undone to wait for more
 * memory. Its other limits keep it below 1 GiB, so reserving more would only evict the node's cache
 * for nothing. */
static inline uint64_t meter_whole_claim(const struct command_memory *node)
{
    return min_u64(node->limit, (uint64_t)1 << 30);
}

/* Returns the bytes to reserve for such a command once it holds `used` bytes, more than the
 * ledger's `room` (what any command may take without a reservation). Up to the ledger's `room_max`
 * it reserves only that much, so that a moderate command does not evict a full cache. Beyond it, it
 * reserves meter_whole_claim. */
static inline uint64_t meter_held_claim(const struct command_memory *node, uint64_t used)
{
    const uint64_t room_max = node->ledger->room_max;
    return min_u64(meter_whole_claim(node), used <= room_max ? room_max : UINT64_MAX);
}

struct meter {
    /* Set by the machine's owner. */
    struct command_memory *node;   /* Borrowed; may be NULL. */
    struct long_entry *long_entry; /* Borrowed while it applies an entry; else NULL. */
    uint64_t held;         /* Bytes that machine_operate's caller holds for the same request. */
    uint64_t caller_limit; /* A further limit outside entries; 0 = none. */
    ledger_claim_id claim; /* The ledger claim under which the command may wait; 0 = it cannot. */
    bool is_in_entry;
    /* The entry may call collection_spill, so it is metered even without a limit. */
    bool may_spill;

    /* Results of the last command. */
    bool is_exceeded;
    bool must_wait;  /* Implies is_exceeded. */
    uint64_t needed; /* After Q_ENOMEM from machine_apply: an estimate of a sufficient limit. */

    /* State of the running command. */
    uint64_t limit;        /* 0 = no command is being metered. */
    uint64_t shared_limit; /* The limit that may affect results: equal on all replicas. 0 = none. */
    uint64_t reply_limit;  /* Replaces `limit` for a read's large reply; 0 = not measured. */
    uint64_t check_above;
    uint64_t pages;
    uint64_t scratch;
    uint64_t written_before;
    const struct buf *reply;
    size_t reply_start;
    uint64_t reply_copies;
    int engine_err;
    uint64_t spilled_id; /* Id of the collection whose pages were spilled; 0 = none. */
    bool has_saved_spill;
};

/* Conversions between a node's memory budget, its limit for a command, and its ceiling. */
uint64_t meter_limit_of_budget(uint64_t budget);
uint64_t meter_ceiling_of_limit(uint64_t limit);
uint64_t meter_budget_of_limit(uint64_t limit);
/* Returns what a log entry may take in a shard with this limit. */
uint64_t meter_entry_limit(uint64_t limit);

/* The memory of an overlay's rows. */
uint64_t meter_written(const struct overlay *overlay);
/* What the running command holds now. */
uint64_t meter_used(const struct machine *machine);
/* For meter_fits (machine_private.h). */
bool meter_check(struct machine *machine, uint64_t extra);
/* Reserves for `extra` bytes that the command is about to allocate. They are not counted, so they
 * change no result. Returns false if the command has to wait for them, or has stopped already. */
bool meter_expect(struct machine *machine, uint64_t extra);
/* The node's ledger; NULL if `node` is NULL or has none. */
struct memory_ledger *meter_ledger(const struct command_memory *node);
/* Calls ledger_reserve, or ledger_take if `claim` is 0. `node` may be NULL. */
bool meter_reserve(const struct command_memory *node,
                   ledger_claim_id claim,
                   uint64_t bytes,
                   uint64_t allocated);
/* Takes `bytes` from the ledger for a request that the node may still refuse, and of which
 * `allocated` bytes exist already. Above the limit it succeeds only if the rest fits into memory
 * that is unused now. */
bool meter_affords(const struct command_memory *node, uint64_t bytes, uint64_t allocated);

/* meter_describe writes the text of a refusal, and meter_refuse the TOOBIG reply with that text. */
#define METER_REFUSAL_SIZE 192
void meter_describe(uint64_t limit, char out_text[METER_REFUSAL_SIZE]);
void meter_refuse(struct buf *reply, uint64_t limit);

/* Whether the request is a client's command or transaction. Other operations bound their own
 * memory. */
bool meter_may_refuse(const struct request *request);
/* For meter_may_spill. */
bool meter_command_may_spill(enum op op, uint64_t shard_limit);
/* Whether the operation builds a collection from others, and may *spill* it (write it to the engine
 * early) in a shard with this limit. The engine must then hold all earlier entries. Without a
 * limit, only large bitmaps spill. */
static inline bool meter_may_spill(enum op op, uint64_t shard_limit)
{
    return op >= OP_FIRST_COMMAND && meter_command_may_spill(op, shard_limit);
}
/* Runs an operation under the meter. Returns Q_OK, the engine's error, METER_WAITS, or Q_ENOMEM if
 * the ceiling is exceeded or the enclosing command is to be undone. */
int meter_operate(struct machine *machine,
                  int (*operation)(struct machine *, const struct request *, struct buf *),
                  const struct request *request,
                  struct buf *reply);

/* Estimates a limit within which a command would run (meter_estimate.c). The meter must be off. */
uint64_t meter_estimate(struct machine *machine, const struct request *command);

#endif
