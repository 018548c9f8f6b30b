/* Compares the keys that a scan of a whole Raft shard has read with the count in its META row.
 *
 * Both sides count rows of the KEY space, so keys that have expired, are staged by a reshard or
 * await their deletion after one are counted alike. Leaderless shards store no count, and a shard
 * of release 0.1.0 has none until its layout migration has counted all keys (layout.h).
 */
#ifndef Q_DB_MACHINE_KEY_TALLY_H
#define Q_DB_MACHINE_KEY_TALLY_H

#include <stdbool.h>
#include <stdint.h>

struct machine;

/* Zeroed, it never differs. */
struct key_tally {
    uint64_t stored;
    uint64_t read; /* Set by whoever scans. */
    bool is_exact; /* Without this, `stored` means nothing. */
};

/* For a scan of the rows that the machine's engine holds now. */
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
 * from that of every other replica. If it is interrupted, the tally still differs. */
int key_tally_repair(struct machine *machine);

#endif
