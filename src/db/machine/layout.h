/* Switches a shard to the storage layout of cluster version 2, which has collections as trees and a
 * count of keys.
 *
 * The layout is switched on by the first log entry that has REQUEST_USE_TREES. Earlier entries do
 * what they did in release 0.1.0. The data stored by then is counted and converted by OP_MAINTAIN
 * entries, which the leader proposes one at a time, and which also delete the pages of removed
 * collections and count live bytes (live_bytes.h). Each does a bounded amount of work, and keeps
 * its progress in the state. A *place* is a key's position in scan order (keys.h).
 */
#ifndef Q_DB_MACHINE_LAYOUT_H
#define Q_DB_MACHINE_LAYOUT_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "db/machine/live_bytes.h"

/* SWEEP_PER_ENTRY is the number of rows of removed collections that any entry deletes on the side.
 * The other two limit the rows and bytes that one OP_MAINTAIN works on. */
#define SWEEP_PER_ENTRY 32
#define MAINTAIN_ROWS   1024
#define MAINTAIN_BYTES  ((size_t)1024 * 1024)

/* Stored in the shard's META row once the layout is on. */
struct layout {
    uint64_t key_count;     /* Stored keys below `counted_to`, expired or not. */
    uint64_t counted_to;    /* Keys below this place are counted; KEY_PLACE_END = all. */
    uint64_t last_id;       /* The last collection id given out. */
    uint64_t garbage_rows;  /* Depth of the stack of pages to delete (db/collection/garbage.c). */
    uint64_t convert_place; /* Where the search for keys in the old layout continues. */
    uint64_t taken_job;     /* The last reshard from which rows have arrived. */
    uint64_t field_expiry_rows; /* Number of EXPIRY rows that are for the fields of a hash. */
    uint64_t expiry_held_ms; /* Q.HOLDEXPIRY: keys with a later time do not expire; 0 = no hold. */
    /* The next three are for cross-shard transactions (db/cross_shard/lock_table.h). */
    uint64_t lock_rows;
    uint64_t aborted_to;   /* No attempt with a number up to this one can begin here. */
    uint64_t forgotten_to; /* An attempt up to this number may have committed and left no row. */
    uint64_t
        memory_limit; /* For one entry (db/machine/memory/meter.h); 0 = none. Cluster version 4. */
    /* The next three are for eviction (eviction.h). Cluster version 6. */
    uint64_t eviction_map_version;
    struct live_bytes live;
    uint8_t eviction_policy; /* An enum eviction_policy. */
    bool counts_moves;       /* `live.moved` is counted. Cluster version 7. */
    bool is_converting;      /* A key at `convert_place` is partly converted. */
    bool is_on;
};

#define LAYOUT_SIZE (18 * 8 + 3)

struct machine;
struct request;

/* layout_write writes nothing while the layout is off, and layout_read takes an exhausted reader to
 * mean off. */
void layout_write(const struct layout *layout, struct writer *w);
void layout_read(struct reader *r, struct layout *out_layout);

/* Switches the layout on. The engine must hold the rows of all earlier entries. Returns Q_OK or the
 * engine's error. */
int layout_begin(struct machine *machine);
/* Whether an OP_MAINTAIN would find work. */
bool machine_needs_maintenance(const struct machine *machine);
/* Q_OK if the engine holds a key of the shard, Q_ENOTFOUND if none, or the engine's error. */
int machine_find_any_key(const struct machine *machine);
/* Counts the unexpired keys of the committed state, and how many of them have an expiry time.
 * Returns false if that would take a scan: the count is not complete, a reshard is under way, or
 * many expired keys await removal. */
bool machine_count_keys(struct machine *machine, uint64_t *out_keys, uint64_t *out_expiring);

/* Whether the shard stores exactly the keys that it owns, and none of them is frozen for
 * migration. */
bool machine_keys_are_in_place(const struct machine *machine);
void machine_remove_all_keys(struct machine *machine);
/* The operation function of a flush. Removes all keys in constant time; request ids stay. Replies
 * OK, or TRYAGAIN while keys move between shards or are locked. */
int machine_flush(struct machine *machine, const struct request *request, struct buf *reply);
/* Whether the entry that was applied last has removed all keys. Call it before that entry's batch
 * is committed. */
bool machine_has_flushed(const struct machine *machine);

#endif
