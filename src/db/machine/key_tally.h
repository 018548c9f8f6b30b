/* Compares the keys that a scan of a whole Raft shard has read with the count in its META row.
 *
 * Both numbers count stored key rows. So both include keys that clients do not see: expired keys,
 * keys that a reshard is copying here, and migrated keys that await deletion. Leaderless shards
 * store no count, and a shard of release 0.1.0 has none until its layout migration has counted all
 * keys (layout.h).
 */
#ifndef Q_DB_MACHINE_KEY_TALLY_H
#define Q_DB_MACHINE_KEY_TALLY_H

#include <stdbool.h>
#include <stdint.h>

struct machine;

/* The two counts. key_tally_differs is false for a zeroed struct. */
struct key_tally {
    uint64_t stored;
    uint64_t read; /* Number of keys read; set by the code that scans. */
    bool is_exact; /* The stored count is complete; if false, `stored` means nothing. */
};

/* Returns a tally with the shard's stored count, for a scan of the rows that the machine's engine
 * holds now. */
struct key_tally key_tally_begin(const struct machine *machine);

static inline bool key_tally_differs(const struct key_tally *tally)
{
    return tally->is_exact && tally->read != tally->stored;
}

/* These two block while they read all keys, and are for offline tools. Q_OK or the engine's error.
 */

/* Reads nothing if the count is not exact. */
int key_tally_scan(const struct machine *machine, struct key_tally *out_tally);
/* Makes the shard's counts and its expiry index match the keys that it has. The state then differs
 * from that of every other replica. If the repair is interrupted, the next scan still finds that
 * the counts differ. */
int key_tally_repair(struct machine *machine);

#endif
