/* The state machine of one shard: applies log entries to the storage engine and answers reads.
 *
 * Deterministic: state after entry i depends on entries 1..i alone, so every replica holds the
 * same. Entries are applied into an overlay; machine_commit writes it as one engine batch together
 * with the applied index, so that a crash leaves a consistent prefix. Reads (machine_read) are
 * answered from committed state only.
 *
 * Exactly once: a request with an idempotency id leaves a row id -> first reply, written with its
 * effect. Rows expire by shard time (shard_time.h), never by a local clock.
 *
 * Expiry: a key whose time is not after shard time is gone, for reads and writes alike, whether its
 * bytes are still there or not. They are removed while entries are applied: by the operation that
 * meets them, and by each entry a few more, found by the index in order of time (expiry.c).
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
    /* Whether one of the keys, each behind an index u64 and with a size u32, has changed in a later
     * entry, or too little is remembered to tell. */
    bool (*may_have_changed)(void *context, group_id group, struct bytes keys, bool counts_flush);
    void *context;
    /* For statistics: the key has held up or failed a request. If that happened in a log entry,
     * every replica says so. May be NULL. */
    void (*note_conflict)(void *context, group_id group, struct bytes key, bool is_in_entry);
};

/* What machines of one thread share. */
struct machine_shared {
    struct bytes *args; /* REQUEST_ARGS_MAX, for decoding: holds nothing between two calls. */
    struct list tables; /* Of reshards: struct migration_tables. */
    const struct key_history *history; /* Borrowed; may be NULL. */
    struct command_memory memory;
    struct machine_caches *caches; /* Borrowed; may be NULL. */
};

/* The first rows of ID_ORDER, read ahead (ids_evict.c). */
struct oldest_ids {
    struct buf rows; /* Owned: of each its ids u32, their bytes u32, its key with a size u32. */
    size_t count;
    uint64_t last_ms; /* The time of the last one. */
    bool is_stale;    /* For the next entry: these may not be the first ones any more. */
};

struct machine {
    struct engine *engine;               /* Borrowed. */
    struct notifications *notifications; /* Borrowed (notify.h); NULL = none are collected. */
    struct computed *computed;           /* Borrowed (db/script/computed.h); may be NULL. */
    group_id group;
    bool is_speculative;       /* Another machine will apply the same entries. */
    bool defers_own_rows;      /* Commits omit the rows of `meta`, `past` and `time`. */
    bool overlay_has_ids;      /* Rows of request ids are among what is not committed yet. */
    bool has_new_dependencies; /* ... and `past` is not, since it was stored. */
    bool owns_args;            /* And `caches`; else both are borrowed. */
    struct shard_meta meta;
    struct shard_time time;
    struct message_stamp message_stamp;
    struct id_store ids;
    struct oldest_ids oldest_ids;
    struct overlay overlay;
    struct machine_caches *caches; /* May be NULL. */
    struct bytes *args;            /* Scratch of REQUEST_ARGS_MAX for decoding. */
    struct list *tables; /* Borrowed: where tables of reshards are shared; NULL = nowhere. */
    struct slot_ownership ownership; /* Which keys it has. */
    struct token *dependencies; /* Owned: what its values rest on elsewhere; NULL = on nothing. */
    struct buf value;           /* Scratch for values under construction. */
    hlc_time entry_hlc;         /* Of the entry being applied, ... */
    size_t entry_start;         /* ... and how many operations the overlay had before it. */
    hlc_time met_hlc;           /* Of the value that was read last; 0 = there was none. */
    struct met_key met_key;
    /* The running request's first key and its place, from machine_prefetch. It is matched by
     * address, so the caller clears it after the request. */
    struct placed_key placed;
    uint64_t rows_read;             /* By point gets; only grows. */
    uint64_t work_steps;            /* Only grows: see db/types/work.h. */
    size_t rows_deleted;            /* Element rows, by the entry being applied. */
    int failure;                    /* An error of that entry, from a function that returns none. */
    struct slowest_command slowest; /* Of the transaction that ran last. */
    /* Owned: the cluster map as of the last entry applied; group 0 only, else NULL. Version 0 until
     * the first entry that says something of it. */
    struct cluster_map *map;
    /* Rows of EXPIRY are among what is not committed yet. */
    bool overlay_has_expiry;
    /* For tests: keys removed by one entry, a tick or not, or because they have gone to another
     * shard, and rows of background work; 0 = as above. Pages are tiny, too. The state depends on
     * it. Set it after machine_init. */
    uint32_t purge_max;
    bool is_applying;       /* What is met beyond its time is removed. */
    bool follows_version_3; /* Of the request that is being served. */
    bool follows_version_4; /* Likewise. */
    bool has_locks;         /* A transaction holds some, or is to be granted them. */
    uint64_t read_now_ms;   /* Of machine_read_at; 0 = none. */
    uint64_t read_due_ms;
    /* Transactions across shards (db/cross_shard/locks.h). */
    struct lock_table *locks;          /* Owned; NULL until the shard takes part in one. */
    raft_index last_lock_index;        /* That this replica has proposed. */
    const struct key_history *history; /* Borrowed; may be NULL. */
    /* Borrowed: is told of every batch (slot_copy.h); NULL = no slots are being copied. */
    struct slot_copy *slot_copy;
    /* Cache of machine_next_expiry, good for one applied index. */
    raft_index next_expiry_index;
    uint64_t next_expiry_ms;
    struct meter meter;
};

/* The stored keys that expire. */
static inline uint64_t machine_expiring_keys(const struct machine *machine)
{
    return machine->meta.expiring_count - machine->meta.layout.field_expiry_rows;
}

/* Whether new collections are trees. */
static inline bool machine_has_trees(const struct machine *machine)
{
    return machine->meta.layout.is_on;
}

/* Counted work, in about the time to copy so many bytes. Only differences have a meaning. */
static inline int64_t machine_work(const struct machine *machine)
{
    return (int64_t)(16 * machine->work_steps + 1024 * machine->rows_read + machine->overlay.bytes);
}

/* Reads META. Q_OK or the engine's error. */
int machine_init(struct machine *machine, struct engine *engine, group_id group);
/* As machine_init, with what machines may share. Borrowed until machine_deinit. */
int machine_init_with(struct machine *machine,
                      struct engine *engine,
                      group_id group,
                      struct machine_shared *shared);
void machine_deinit(struct machine *machine);
/* The members that the group began with: kept unless the state knows its members itself. From then
 * on they are part of it, so every replica of a group must be told the same. */
void machine_set_members(struct machine *machine, const struct raft_configuration *members);

/* Memory for applying, which machines may share. Zeroed at first, and empty between batches. */
struct machine_scratch {
    struct overlay overlay;
    struct buf value;
};
/* Takes it for a batch, before the first machine_apply, and gives it back after machine_commit. */
void machine_borrow(struct machine *machine, struct machine_scratch *scratch);
void machine_give_back(struct machine *machine, struct machine_scratch *scratch);
void machine_scratch_deinit(struct machine_scratch *scratch);

/* Applies one entry into the overlay; the reply is appended to `reply`. Returns Q_OK;
 * Q_EPROTO when this program cannot decode the entry: nothing has changed, and no later entry may
 * be applied; Q_ENOMEM (meter.h) or the engine's error, after which the state is not to be trusted.
 */
int machine_apply(struct machine *machine,
                  raft_index index,
                  const struct raft_entry *entry,
                  struct buf *reply);
/* What the entry that was applied last has done to a key; its batch is not committed. */
struct machine_change {
    struct bytes key; /* Borrowed until then. */
    enum op op;       /* That did it; OP_TICK: the key's time had come. */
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
/* One after the other, from *at 0 on; false when there is none left. Each key comes once. Keys that
 * go to other shards, or come from there, have not changed. */
bool machine_next_change(const struct machine *machine,
                         size_t *at,
                         struct machine_change *out_change);
/* Writes what was applied as one batch. */
int machine_commit(struct machine *machine);

/* True when the shard has the keys that the request is about. Else it was answered that they are
 * elsewhere (db/reply.h). */
bool machine_has_keys(const struct machine *machine,
                      const struct request *request,
                      struct buf *reply);
/* The same, and no transaction has locked them. */
bool machine_admits(const struct machine *machine,
                    const struct request *request,
                    struct buf *reply);

/* Answers a read from committed state; an engine error becomes an error reply, and is returned. Not
 * OP_DBSIZE or OP_SLOT_COUNT. */
int machine_read(struct machine *machine, const struct request *request, struct buf *reply);
/* As machine_read for a leader whose clock says `now_ms`: *out_due_ms is the latest time, of the
 * keys met, that this clock has passed and shard time has not; 0 = none. The reply then shows a key
 * that should be gone: read again when shard time has got there. Remaining times are by `now_ms`.
 */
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
/* OP_SCAN in a snapshot that was taken at that shard time, with no reshard since. Q_OK, or the
 * engine's error and a reply of no use. */
int machine_scan_snapshot(const struct machine *machine,
                          struct engine_snapshot *snapshot,
                          hlc_time shard_time,
                          const struct request *request,
                          struct buf *reply);
/* Shard time in ms since 1970. */
uint64_t machine_ms(const struct machine *machine);
/* The time up to which keys have expired: shard time, unless Q.HOLDEXPIRY has stopped it. */
uint64_t machine_expiry_ms(const struct machine *machine);
/* A time in (shard time, now_ms] by which all keys are gone that `now_ms` has passed; 0 = there is
 * none of them. Of committed state. Q_OK or the engine's error. */
int machine_last_due(struct machine *machine, uint64_t now_ms, uint64_t *out_due_ms);
/* The earliest time at which a key that is stored goes, UINT64_MAX when none does; of committed
 * state. Q_OK or the engine's error. */
int machine_next_expiry(struct machine *machine, uint64_t *out_ms);

/* The storage keys [from, to) of a hash slot. */
void slot_range(group_id group,
                uint16_t slot,
                struct storage_key *out_from,
                struct storage_key *out_to);

/* Applied index that would be found after a crash now. */
int machine_persisted(struct machine *machine, uint64_t *out_index);

/* Hash over everything the shard holds, META included. O(n). */
uint64_t machine_hash(struct machine *machine);

#endif
