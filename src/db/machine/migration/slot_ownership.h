/* Tracks which keys a shard owns, so that every key has exactly one owner while a reshard migrates
 * slots. Until its keyspace is first resharded, a shard owns every key that it is asked for.
 *
 * A reshard changes the placement table, which says which shard a key belongs to
 * (core/cluster/placement). Each old shard, as *giver*, migrates the keys that it loses to their
 * *takers*, in the order of hash slots:
 *      0 ............ passed ............ frozen ............ 16384
 *         migrated             in transit            still here
 *
 * The keys are copied into the taker's log (OP_STAGE) while clients still write to them
 * (slot_copy.h), and are in transit only for their last changes. A write or read of a key in
 * transit is refused with a redirect (ELSEWHERE), in the order of the log. The copy's last part is
 * the commit point: from there on the taker owns the slots, and serves them. Then the giver
 * advances `passed` (OP_HAND_OVER), and each such entry deletes a few migrated keys. So every key
 * has one owner at any time, whatever crashes, because the two logs record the steps in this order.
 * No step is ever undone, so a part that is sent twice, or late, or by a deposed leader does no
 * harm: keys in transit do not change, and slots that have arrived are not taken again.
 *
 * In logs from before cluster version 4, OP_TAKE entries bring all rows of the slots in transit.
 * A new OP_TAKE has no rows, and only makes the taker join the reshard.
 *
 * Slots move whole, so that keys with the same {tag} are never apart. All placements migrate in the
 * order of slots, even those that do not place by slot, because keys are stored in that order.
 *
 * The ownership is part of the shard's replicated state, and stays when the reshard is over, so
 * that a request routed by an outdated map is refused.
 */
#ifndef Q_DB_MACHINE_MIGRATION_SLOT_OWNERSHIP_H
#define Q_DB_MACHINE_MIGRATION_SLOT_OWNERSHIP_H

#include "base/list.h"
#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/cluster/placement.h"
#include "db/machine/keys.h"
#include "db/machine/request_ids/id_ranges.h"

/* The placement tables before and after a reshard, built from its encoded plan. The plan is the
 * same for all shards of the keyspace, so the shards of one node can share the tables. */
struct migration_tables {
    struct list link; /* In the list of shared tables. */
    size_t uses;
    uint64_t job; /* Identifies the reshard: the map version in which it began. */
    struct placement before;
    struct placement after;
    bool has_whole_slots; /* In both tables, all keys of a hash slot are in one shard. */
    struct buf plan;      /* Owned. */
    void *memory;         /* Owned: the memory of both placements. */
};

/* Appends the plan of a keyspace that is being resharded. */
void migration_plan(struct buf *out,
                    const struct cluster_map *map,
                    const struct cluster_keyspace *keyspace);
/* Returns the tables for a plan, or NULL if it is malformed. `known` is the list of shared tables;
 * NULL = do not share. The caller releases the result. */
struct migration_tables *migration_tables_take(struct list *known, struct bytes plan);
void migration_tables_release(struct migration_tables *tables);

/* Whether the keyspace's placement equals the reshard's `after` table. */
bool migration_tables_lead_to(const struct migration_tables *tables,
                              const struct cluster_keyspace *keyspace);

/* When zeroed, the shard owns every key that it is asked for. */
struct slot_ownership {
    struct migration_tables *tables; /* Owned reference; NULL = no reshard yet. */
    uint16_t index;                  /* This shard's index in its keyspace. */
    uint16_t passed;                 /* Invariant: passed <= frozen <= SLOT_COUNT. */
    uint16_t frozen;
    /* No migrated key is still stored below this position in scan order (db/machine/keys.h). */
    uint64_t cleaned;
    /* Owned, indexed by old shard: the slots below this number have arrived from that shard. */
    uint16_t *received;
};

/* Returns the map version in which the newest reshard known to the shard began; 0 = none. */
uint64_t migration_job(const struct slot_ownership *ownership);
/* Whether the shard has finished as a giver: all keys that leave it have migrated and are
 * deleted. */
bool migration_is_done(const struct slot_ownership *ownership);
/* Whether the shard knows that the reshard is over everywhere, and so has all that the new table
 * gives it. */
bool migration_is_settled(const struct slot_ownership *ownership);
/* Whether the shard has joined a reshard, and has not had its MIGRATION_SETTLE. Unlike
 * migration_is_settled, it takes constant time. */
static inline bool migration_is_open(const struct slot_ownership *ownership)
{
    /* Only that entry makes an old shard receive from itself, or a new shard pass a slot. */
    return ownership->tables != NULL && (ownership->index < ownership->tables->before.shard_count
                                             ? ownership->received[ownership->index]
                                             : ownership->passed) == 0;
}
/* Whether no key has left or arrived yet, so that the reshard may have been cancelled. */
bool migration_is_untouched(const struct slot_ownership *ownership);
void slot_ownership_copy(struct slot_ownership *to, const struct slot_ownership *from);
void slot_ownership_deinit(struct slot_ownership *ownership);

/* Whether the shard owns the key now. A key in transit counts, because no other shard owns it
 * yet. */
bool slot_ownership_has(const struct slot_ownership *ownership, struct bytes key);
/* The first slot from `slot` on that may have keys which leave this shard; SLOT_COUNT if none. */
uint16_t slot_ownership_next_leaving(const struct slot_ownership *ownership, uint16_t slot);
/* Whether the key has migrated away from this shard in this reshard. */
bool slot_ownership_has_gone(const struct slot_ownership *ownership, struct bytes key);
/* For tables with whole slots: returns the first slot from `slot` on that this shard does not own,
 * which may be `slot` itself. */
uint16_t slot_ownership_run_end(const struct slot_ownership *ownership, uint16_t slot);

/* ---- for the giver's leader ---- */

/* Sets `out_takes[i]` for each shard i that takes keys with slots in [from, to) from this one.
 * `out_takes` has an element for each shard after the reshard. */
void migration_takers(const struct slot_ownership *ownership,
                      uint16_t from,
                      uint16_t to,
                      bool *out_takes);

/* OP_HAND_OVER: its argument is the plan; a = the shard's index, b = passed | frozen << 16. With
 * MIGRATION_SETTLE in `b` the reshard is over, and slots that have not arrived by now never will:
 * after a disaster, the surviving copy of their giver may be older than what other shards
 * remember. */
#define MIGRATION_SETTLE (INT64_C(1) << 32)
/* Cluster version 4: the entry deletes moved keys as OP_CLEAN does, with a limit on bytes. */
#define MIGRATION_BOUNDED (INT64_C(1) << 33)
/* OP_TAKE: its arguments are the plan, this head, and rows; a = the giver's timestamp, b = the
 * giver's clock offset (shard_time.h). */
struct migration_head {
    uint16_t index;           /* The taker's shard index. */
    uint16_t giver;           /* The giver's shard index. */
    uint16_t end;             /* The batch has the slots below this one. */
    bool is_last;             /* This part completes the batch. */
    uint64_t id_evicted_ms;   /* The giver may have forgotten request ids up to this time. */
    struct id_ranges evicted; /* If not empty, it forgot only these. Cluster version 2. */
};
#define MIGRATION_HEAD_SIZE     15
#define MIGRATION_HEAD_SIZE_MAX (MIGRATION_HEAD_SIZE + ID_RANGES_SIZE_MAX)
struct request;
/* The giver's shard time. */
uint64_t migration_giver_ms(const struct request *take);
void migration_head_write(struct writer *w, const struct migration_head *head);
bool migration_head_read(struct bytes in, struct migration_head *out_head);

#endif
