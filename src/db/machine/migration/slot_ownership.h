/* Which keys a shard has: all of its group's, until its keyspace is resharded for the first time.
 *
 * DESIGN
 *
 * A reshard changes the table that says which shard a key belongs to (core/cluster/placement). Each
 * shard that there was hands over what is not its own any more, in the order of hash slots:
 *
 *      0 ............ passed ............ frozen ............ 16384
 *        has gone            on its way            still here
 *
 * A write or read of a key that is on its way is refused with "not here now" (ELSEWHERE), in the
 * order of the log, so nobody can change it while it is copied. The copy goes into the log of the
 * shard that is to have it (OP_TAKE); the last part of it is the decision: from there on that shard
 * has the slots, and answers. Then `passed` follows (OP_HAND_OVER), and what has gone is deleted, a
 * few keys by each such entry. So every key has one owner at any time, whatever crashes: two logs
 * say it, in this order. Nothing ever goes back, therefore a part that is sent twice, or late, or
 * by a leader that was replaced, does no harm: what is on its way does not change, and what has
 * come already is not taken again.
 *
 * From cluster version 4 on, slots are copied before they are frozen (slot_copy.h), and OP_STAGE
 * takes the place of OP_TAKE.
 *
 * Slots move as wholes, so that keys with the same {tag} are never apart. All placements move in
 * the order of slots, also those that do not place by them: it is the order in which keys are
 * stored.
 *
 * What a shard knows of this is a part of its replicated state and stays when the reshard is over:
 * a request by somebody who has not heard of it is refused.
 */
#ifndef Q_DB_MACHINE_MIGRATION_SLOT_OWNERSHIP_H
#define Q_DB_MACHINE_MIGRATION_SLOT_OWNERSHIP_H

#include "base/list.h"
#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/cluster/placement.h"
#include "db/machine/keys.h"
#include "db/machine/request_ids/id_ranges.h"

/* Both tables of a reshard, made from its plan: the same bytes for all shards of the keyspace, so
 * that those of one node can share them. */
struct migration_tables {
    struct list link; /* In the list of those that are shared. */
    size_t uses;
    uint64_t job; /* The map's version in which the reshard began. */
    struct placement before;
    struct placement after;
    bool has_whole_slots; /* In both, all keys of a hash slot are in one shard. */
    struct buf plan;      /* Owned. */
    void *memory;         /* Owned: the placements'. */
};

/* Appends the plan of a keyspace that is being resharded. */
void migration_plan(struct buf *out,
                    const struct cluster_map *map,
                    const struct cluster_keyspace *keyspace);
/* `known`: where tables are shared; NULL = nowhere. NULL when the plan is malformed. The caller
 * releases them. */
struct migration_tables *migration_tables_take(struct list *known, struct bytes plan);
void migration_tables_release(struct migration_tables *tables);

/* Whether the keyspace is placed as the reshard was to leave it. */
bool migration_tables_lead_to(const struct migration_tables *tables,
                              const struct cluster_keyspace *keyspace);

/* A zeroed one: the shard has whatever it is asked for. */
struct slot_ownership {
    struct migration_tables *tables; /* Owned reference; NULL = no reshard yet. */
    uint16_t index;                  /* This shard's, in its keyspace. */
    uint16_t passed;                 /* Invariant: passed <= frozen <= SLOT_COUNT. */
    uint16_t frozen;
    /* No key that has gone is stored below this place (db/machine/keys). */
    uint64_t cleaned;
    /* Owned: what came from each shard that there was, by its index: slots below it. */
    uint16_t *received;
};

/* The map's version in which the newest reshard that it knows of began; 0 = none. */
uint64_t migration_job(const struct slot_ownership *ownership);
/* Nothing is left to be done here: all has gone that is to go, and is deleted. */
bool migration_is_done(const struct slot_ownership *ownership);
/* The shard knows that the reshard is over everywhere: it has all that the new table gives it. */
bool migration_is_settled(const struct slot_ownership *ownership);
/* Nothing has gone or come yet: the reshard may have been cancelled. */
bool migration_is_untouched(const struct slot_ownership *ownership);
void slot_ownership_copy(struct slot_ownership *to, const struct slot_ownership *from);
void slot_ownership_deinit(struct slot_ownership *ownership);

/* The key is this shard's now. One on its way counts: it is not anywhere else yet. */
bool slot_ownership_has(const struct slot_ownership *ownership, struct bytes key);
/* The first slot from `slot` on that may have keys which leave this shard; SLOT_COUNT if none. */
uint16_t slot_ownership_next_leaving(const struct slot_ownership *ownership, uint16_t slot);
/* It was this shard's until it was handed over in this reshard. */
bool slot_ownership_has_gone(const struct slot_ownership *ownership, struct bytes key);
/* With whole slots: the first slot from `slot` on that is not this shard's; `slot` itself, if it
 * is not. */
uint16_t slot_ownership_run_end(const struct slot_ownership *ownership, uint16_t slot);

/* ---- for the leader that hands over ---- */

/* Which shards take keys with slots in [from, to) from this one, by index: `out_takes` has as many
 * as the keyspace will have. */
void migration_takers(const struct slot_ownership *ownership,
                      uint16_t from,
                      uint16_t to,
                      bool *out_takes);

struct machine;

/* Where to go on copying; zeroed = at the beginning. */
struct migration_cursor {
    enum space space;
    struct storage_key next;
    /* Within the collection at `next`: the tree, and the rank whose pages come next. */
    uint64_t rank;
    size_t tree;
    bool is_in_key;
    bool is_at_end;
};
/* Appends rows of the slots on their way that shard `taker` is to have, until about `size_max`
 * bytes are there or `visits_max` rows were looked at. Q_OK or the engine's error. */
int migration_copy_rows(struct machine *machine,
                        uint16_t taker,
                        size_t size_max,
                        size_t visits_max,
                        struct migration_cursor *cursor,
                        struct buf *out);
/* How far to go next: the end of slots from `passed` on that hold about `size_max` bytes of keys
 * that are to go, at least one slot. Q_OK or the engine's error. */
int migration_next_batch_end(struct machine *machine,
                             size_t size_max,
                             size_t visits_max,
                             uint16_t *out_end);

/* OP_HAND_OVER: arguments plan; a = the shard's index, b = passed | frozen << 16; with
 * MIGRATION_SETTLE the reshard is over, and what has not come by now never will: all that is left
 * of its shard after a disaster is older than what others remember. */
#define MIGRATION_SETTLE (INT64_C(1) << 32)
/* Cluster version 4: the entry deletes moved keys as OP_CLEAN does, with a limit on bytes. */
#define MIGRATION_BOUNDED (INT64_C(1) << 33)
/* OP_TAKE: arguments plan, head, rows; a = the giver's stamp, b = its offset
 * (shard_time.h). */
struct migration_head {
    uint16_t index;           /* Of the taker. */
    uint16_t giver;           /* Of the one that hands over. */
    uint16_t end;             /* Slots below it have come ... */
    bool is_last;             /* ... with this part. */
    uint64_t id_evicted_ms;   /* The giver may have forgotten request ids up to this time, ... */
    struct id_ranges evicted; /* ... or only these, if it has any. Cluster version 2. */
};
#define MIGRATION_HEAD_SIZE     15
#define MIGRATION_HEAD_SIZE_MAX (MIGRATION_HEAD_SIZE + ID_RANGES_SIZE_MAX)
struct request;
/* The giver's shard time. */
uint64_t migration_giver_ms(const struct request *take);
void migration_head_write(struct writer *w, const struct migration_head *head);
bool migration_head_read(struct bytes in, struct migration_head *out_head);

#endif
