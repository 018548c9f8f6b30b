/* `quorate import rdb --prune`: finds and deletes the keys that a file lacks.
 *
 * The file's keys are remembered as 64-bit hashes. A collision can only spare a key.
 *
 * The file of a cluster's master lacks the keys of the other masters, and does not list its own
 * slots. Unless the request names them, a key is therefore deleted only if its slot is known to be
 * the file's: the file has keys in it, or it is in a gap that keys leave by chance.
 */
#ifndef Q_CLI_RDB_PRUNE_H
#define Q_CLI_RDB_PRUNE_H

#include "base/os/buf.h"
#include "cli/rdb/import.h"
#include "core/cluster/slot.h"

/* Hashes are sorted bucket by bucket, so that sorting needs little more memory. */
#define RDB_KEYS_BUCKETS 256

/* Begins all zero. */
struct rdb_keys {
    struct buf buckets[RDB_KEYS_BUCKETS];
    uint64_t count;
    bool slots[SLOT_COUNT]; /* Those that have a key. */
};

void rdb_keys_add(struct rdb_keys *keys, uint64_t database, struct bytes key);
/* Releases its memory; it is usable again. */
void rdb_keys_clear(struct rdb_keys *keys);

struct rdb_pruning {
    const struct rdb_import_request *request;
    uint16_t first_number;   /* Of request->keyspace. */
    const json_t *databases; /* The numbers of those in the file. */
    struct rdb_keys keys;
    bool is_of_cluster;     /* The file says so. */
    uint64_t pruned;        /* Out. */
    bool has_announced;     /* Private: a dry run has said what will be deleted. */
    bool slots[SLOT_COUNT]; /* Private: those that are pruned. */
};

/* Scans each keyspace that the import covers. A dry run deletes nothing. CLI_CONDITION_FAILED:
 * keys may belong to other masters, or a dry run finds that most of a keyspace would go. Errors are
 * printed. */
enum cli_exit rdb_prune(struct rdb_pruning *pruning, bool is_dry);

#endif
