/* The storage layout of cluster version 2: collections as trees, and a count of keys.
 *
 * A shard's log switches it on, with the first entry that has REQUEST_USE_TREES. Earlier entries
 * do what they did in 0.1.0. What was stored by then is counted and converted by OP_MAINTAIN
 * entries, which the leader proposes one at a time, and which also delete the pages of removed
 * collections. Each does a bounded amount of work, and keeps its progress in the state.
 */
#ifndef Q_DB_MACHINE_LAYOUT_H
#define Q_DB_MACHINE_LAYOUT_H

#include "base/cursor.h"
#include "base/os/buf.h"

/* Rows that one entry deletes in passing, and that one OP_MAINTAIN works on. */
#define SWEEP_PER_ENTRY 32
#define MAINTAIN_ROWS   1024
#define MAINTAIN_BYTES  ((size_t)1024 * 1024)

/* Part of META, once it is on. */
struct layout {
    uint64_t key_count;         /* Of stored keys, expired or not, ... */
    uint64_t counted_to;        /* ... below this place; KEY_PLACE_END = all. */
    uint64_t last_id;           /* Of a collection. */
    uint64_t garbage_rows;      /* The depth of the stack (db/collection/garbage.c). */
    uint64_t convert_place;     /* Where the search for keys in the old layout goes on. */
    uint64_t taken_job;         /* The last reshard of which rows have arrived. */
    uint64_t field_expiry_rows; /* Of the rows of EXPIRY, those for the fields of a hash. */
    uint64_t expiry_held_ms;    /* Keys with a later time do not expire; 0 = there is no hold. */
    /* Of transactions across shards (db/cross_shard/lock_table.h). */
    uint64_t lock_rows;
    uint64_t aborted_to;   /* No attempt with a number up to this one can begin here. */
    uint64_t forgotten_to; /* Up to this number, one may have committed though it has no row. */
    uint64_t
        memory_limit;   /* Of one entry (db/machine/memory/meter.h); 0 = none. Cluster version 4. */
    bool is_converting; /* A key at that place is partly converted. */
    bool is_on;
};

#define LAYOUT_SIZE (12 * 8 + 1)

struct machine;
struct request;

/* Nothing is written while it is off, and nothing left to read means off. */
void layout_write(const struct layout *layout, struct writer *w);
void layout_read(struct reader *r, struct layout *out_layout);

/* Switches it on. The engine must hold the rows of all earlier entries. Q_OK or its error. */
int layout_begin(struct machine *machine);
/* Whether an OP_MAINTAIN would find work. */
bool machine_needs_maintenance(const struct machine *machine);
/* Q_OK if the engine holds a key of the shard, Q_ENOTFOUND if none, or the engine's error. */
int machine_find_any_key(const struct machine *machine);
/* The keys of the committed state that have not expired, and how many of them will. False when that
 * takes a scan: the count is not complete, a reshard is under way, or many keys await their purge.
 */
bool machine_count_keys(struct machine *machine, uint64_t *out_keys, uint64_t *out_expiring);

/* The shard stores exactly the keys that it has, and none of them is frozen. */
bool machine_keys_are_in_place(const struct machine *machine);
void machine_remove_all_keys(struct machine *machine);
/* An operation function. Removes all keys in constant time; request ids stay. Replies OK, or
 * TRYAGAIN while keys move between shards or are locked. */
int machine_flush(struct machine *machine, const struct request *request, struct buf *reply);
/* Whether the entry that was applied last has done that. Its batch is not committed. */
bool machine_has_flushed(const struct machine *machine);

#endif
