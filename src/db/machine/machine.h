/* The state machine of one shard: applies log entries to the storage engine and answers reads.
 *
 * It is deterministic: the state after entry i depends on entries 1..i alone, so every replica
 * holds the same. Entries are applied into the *overlay*, a batch of pending writes in memory.
 * machine_commit writes the overlay as one engine batch together with the applied index, so that a
 * crash leaves a consistent prefix. Reads (machine_read) are answered from committed state only.
 *
 * *Shard time* is the clock that the timestamps of applied entries advance (shard_time.h).
 *
 * Exactly once: a request with a request id leaves a row that maps the id to the first reply,
 * written together with its effect. Those rows expire by shard time, never by a local clock.
 *
 * Expiry: a key whose expiry time is not after shard time is gone, for reads and writes alike,
 * whether its bytes are still stored or not. The bytes are removed while entries are applied: by
 * the operation that meets the key, and a few more by each entry, which finds them in the expiry
 * index (expiry.c).
 */
#ifndef Q_DB_MACHINE_MACHINE_H
#define Q_DB_MACHINE_MACHINE_H

#include "core/cluster/map.h"
#include "core/leaderless/token.h"
#include "core/raft/configuration.h"
#include "db/machine/keys.h"
#include "db/machine/layers/overlay.h"
#include "db/machine/layout.h"
#include "db/machine/machine_limits.h"
#include "db/machine/memory/meter.h"
#include "db/machine/message_stamp.h"
#include "db/machine/migration/slot_ownership.h"
#include "db/machine/request_ids/id_store.h"
#include "db/machine/shard_meta.h"
#include "db/machine/shard_time.h"
#include "db/machine/slice.h"
#include "db/machine/slowest_command.h"
#include "db/reply.h"
#include "db/request.h"

/* A key with its key_place. */
struct placed_key {
    struct bytes key;
    uint64_t place; /* 0 = not computed. */
};

/* The key that the running command has read last. */
struct met_key {
    struct bytes key; /* Only its address and size are used. */
    uint64_t place;
    bool is_known;
    bool is_stored;
};

/* The node's memory of recent changes. Only reads may use it: it differs between replicas. */
struct key_history {
    /* Whether one of `keys` has changed in an entry after the index given for it, or too little is
     * remembered to tell. Each key is preceded by that index u64 and its size u32. */
    bool (*may_have_changed)(void *context, group_id group, struct bytes keys, bool counts_flush);
    void *context;
    /* For statistics: the key has delayed or failed a request. If that happened in a log entry,
     * every replica reports it. May be NULL. */
    void (*note_conflict)(void *context, group_id group, struct bytes key, bool is_in_entry);
};

/* What machines of one thread share. */
struct machine_shared {
    struct bytes *args; /* Scratch for REQUEST_ARGS_MAX arguments; not kept between calls. */
    struct list tables; /* Placement tables of reshards: struct migration_tables. */
    const struct key_history *history; /* Borrowed; may be NULL. */
    struct command_memory memory;
    struct machine_caches *caches; /* Borrowed; may be NULL. */
    struct slice_plan first_slice; /* For a command's first try, which is not on a fiber. */
    uint32_t work_max;             /* For machine.work_max. */
};

/* The first rows of ID_ORDER, read ahead (ids_evict.c). */
struct oldest_ids {
    struct buf rows; /* Owned. Per row: id count u32, id bytes u32, key size u32, key. */
    size_t count;
    uint64_t last_ms; /* The time of the last row. */
    bool is_stale;    /* The next entry must reread them: these may not be the first rows. */
};

struct entry_state {
#include "db/machine/entry_state.def"
};

struct machine {
    /* Commands use the fields of `entry` by their own names, as in machine->overlay. */
    union {
        struct entry_state entry;
        struct {
#include "db/machine/entry_state.def"
        };
    };
    /* A command that can give way (slice.h) changes none of the following before it has ended. */
    struct engine *engine; /* Borrowed. */
    /* A reference (db/eviction/accesses.h); NULL = accesses to keys are not recorded. */
    struct accesses *accesses;
    struct computed *computed; /* Borrowed (db/script/computed.h); may be NULL. */
    group_id group;
    bool is_speculative;       /* Another machine will apply the same entries. */
    bool defers_own_rows;      /* Commits omit the rows of `meta`, `dependencies` and `time`. */
    bool has_new_dependencies; /* `dependencies` has changed since it was stored. */
    bool owns_args;            /* Owns `args` and `caches`; else both are borrowed. */
    struct shard_time time;
    struct message_stamp message_stamp;
    struct id_store ids;
    struct oldest_ids oldest_ids;
    struct machine_caches *caches; /* May be NULL. */
    struct list *tables; /* Borrowed: the shared placement tables of reshards; may be NULL. */
    struct slot_ownership ownership; /* Which keys the shard owns. */
    struct token *dependencies; /* Owned: the causal dependencies of its values; NULL = none. */
    /* Owned: the cluster map as of the last entry applied; NULL except in group 0. Its version is 0
     * until the first entry that sets it. */
    struct cluster_map *map;
    /* For tests: lowers the limits on the keys that one entry removes (expired or migrated) and on
     * the rows of background work, and makes pages tiny; 0 = the usual limits. The state depends on
     * it. Set it after machine_init. */
    uint32_t purge_max;
    /* For tests: a lower work limit (db/types/work.h); 0 = none. The state depends on it. */
    uint32_t work_max;
    bool has_locks; /* A transaction holds locks, or is about to be granted some. */
    /* Transactions across shards (db/cross_shard/locks.h). */
    struct lock_table *locks;   /* Owned; NULL until the shard takes part in one. */
    raft_index last_lock_index; /* Index of the last lock entry that this replica has proposed. */
    const struct key_history *history; /* Borrowed; may be NULL. */
    /* Borrowed: is notified of every batch (slot_copy.h); NULL = no slots are being copied. */
    struct slot_copy *slot_copy;
    hlc_time newest_victim; /* The highest version that this machine has evicted; 0 = none. */
    /* Caches the result of machine_next_expiry for one applied index. */
    raft_index next_expiry_index;
    uint64_t next_expiry_ms;
};

/* Returns the number of stored keys that have an expiry time. */
static inline uint64_t machine_expiring_keys(const struct machine *machine)
{
    return machine->meta.expiring_count - machine->meta.layout.field_expiry_rows;
}

/* Whether new collections are trees. */
static inline bool machine_has_trees(const struct machine *machine)
{
    return machine->meta.layout.is_on;
}

/* Returns the work counted so far, in units of about the time to copy one byte. Only differences
 * are meaningful. */
static inline int64_t machine_work(const struct machine *machine)
{
    return (int64_t)(16 * machine->work_steps + 1024 * machine->rows_read + machine->overlay.bytes);
}

/* Loads the shard's state from the engine. Returns Q_OK or the engine's error. */
int machine_init(struct machine *machine, struct engine *engine, group_id group);
/* As machine_init, but uses `shared`, which is borrowed until machine_deinit. */
int machine_init_with(struct machine *machine,
                      struct engine *engine,
                      group_id group,
                      struct machine_shared *shared);
void machine_deinit(struct machine *machine);
/* Sets the members that the group began with, unless the state already has members. They become
 * part of the state, so every replica of a group must be given the same. */
void machine_set_members(struct machine *machine, const struct raft_configuration *members);

/* Memory for applying, which machines may share. Zeroed at first, and empty between batches. */
struct machine_scratch {
    struct overlay overlay;
    struct buf value;
};
/* machine_borrow takes the scratch memory for a batch, before the first machine_apply.
 * machine_give_back returns it after machine_commit. */
void machine_borrow(struct machine *machine, struct machine_scratch *scratch);
void machine_give_back(struct machine *machine, struct machine_scratch *scratch);
void machine_scratch_deinit(struct machine_scratch *scratch);

/* Applies one entry into the overlay, and appends its reply to `reply`. Returns:
 * - Q_OK;
 * - Q_EPROTO if this release cannot decode the entry: nothing has changed, and no later entry may
 *   be applied;
 * - Q_ENOMEM (meter.h), SLICE_INTERRUPTED or the engine's error, after which the state is not to be
 *   trusted. */
int machine_apply(struct machine *machine,
                  raft_index index,
                  const struct raft_entry *entry,
                  struct buf *reply);
/* What the entry that was applied last has done to a key. Available until its batch is
 * committed. */
struct machine_change {
    struct bytes key; /* Borrowed until the batch is committed. */
    enum op op;       /* The operation that changed the key; OP_TICK = it expired. */
    bool is_gone;
};
/* Whether an operation writes rows of keys without changing what clients see of them. */
static inline bool op_only_moves_keys(uint16_t op)
{
    return op == OP_TAKE || op == OP_HAND_OVER || op == OP_MAINTAIN || op == OP_STAGE ||
           op == OP_CLEAN;
}
/* Whether an entry brings rows of another shard, with that shard's time in `a` and `b`. */
static inline bool op_takes_keys(enum op op)
{
    return op == OP_TAKE || op == OP_STAGE;
}
/* Iterates over the last entry's changes; start with *at = 0. Returns false when none is left. Each
 * key comes once. Keys that migrate to or from other shards do not count as changed. */
bool machine_next_change(const struct machine *machine,
                         size_t *at,
                         struct machine_change *out_change);
/* Writes what was applied as one batch. */
int machine_commit(struct machine *machine);

/* Whether the shard owns the keys of the request. If not, a redirect is appended to `reply`
 * (db/reply.h). */
bool machine_has_keys(const struct machine *machine,
                      const struct request *request,
                      struct buf *reply);
/* As machine_has_keys, and also checks that no transaction has locked the keys. */
bool machine_admits(const struct machine *machine,
                    const struct request *request,
                    struct buf *reply);

/* Answers a read from committed state; an engine error becomes an error reply, and is returned. Not
 * OP_DBSIZE or OP_SLOT_COUNT. */
int machine_read(struct machine *machine, const struct request *request, struct buf *reply);
/* As machine_read, for a leader whose clock says `now_ms`. *out_due_ms is the latest expiry time,
 * among the keys read, that this clock has passed and shard time has not; 0 = none. If it is not 0,
 * the reply shows a key that should be gone: read again once shard time has reached it. Remaining
 * lifetimes are computed from `now_ms`. */
int machine_read_at(struct machine *machine,
                    const struct request *request,
                    uint64_t now_ms,
                    struct buf *reply,
                    uint64_t *out_due_ms);
/* As machine_read at the time of the entry that is applied next. */
int machine_read_before(struct machine *machine,
                        const struct raft_entry *entry,
                        const struct request *request,
                        struct buf *reply);
/* Runs OP_SCAN on an engine snapshot that was taken at `shard_time`, with no reshard since. Returns
 * Q_OK, or the engine's error, in which case the reply is unusable. */
int machine_scan_snapshot(const struct machine *machine,
                          struct engine_snapshot *snapshot,
                          hlc_time shard_time,
                          const struct request *request,
                          struct buf *reply);
/* Shard time in ms since 1970. */
uint64_t machine_ms(const struct machine *machine);
/* The time up to which keys have expired: shard time, unless Q.HOLDEXPIRY has stopped it. */
uint64_t machine_expiry_ms(const struct machine *machine);
/* Finds a time in (shard time, now_ms] that shard time must reach for all keys to be gone that have
 * expired by `now_ms`; 0 = there is no such key. Reads committed state. Returns Q_OK or the
 * engine's error. */
int machine_last_due(struct machine *machine, uint64_t now_ms, uint64_t *out_due_ms);
/* Finds the earliest expiry time of a stored key; UINT64_MAX = none. Behind many deleted rows of
 * the index it finds only a lower bound. Reads committed state. Returns Q_OK or the engine's error.
 */
int machine_next_expiry(struct machine *machine, uint64_t *out_ms);

/* The storage keys [from, to) of a hash slot. */
void slot_range(group_id group,
                uint16_t slot,
                struct storage_key *out_from,
                struct storage_key *out_to);

/* Reads the applied index that would be found after a crash now. */
int machine_persisted(struct machine *machine, uint64_t *out_index);

/* Hash over everything the shard holds, META included. O(n). */
uint64_t machine_hash(struct machine *machine);

#endif
