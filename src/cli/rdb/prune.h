/* `quorate import rdb --prune`: finds and deletes the keys that an RDB file lacks.
 *
 * The file's keys are remembered as 64-bit hashes. A collision can only spare a key.
 *
 * The file of a Redis Cluster master lacks the keys of the other masters, and does not list its own
 * slots. Unless the request names the slots, a key is therefore deleted only if its slot is known
 * to be the file's: either the file has keys in that slot, or the slot is in a run of slots without
 * keys that is so short that it is probably empty by chance, and not another master's.
 */
#ifndef Q_CLI_RDB_PRUNE_H
#define Q_CLI_RDB_PRUNE_H

#include "base/os/buf.h"
#include "cli/rdb/import.h"
#include "core/cluster/slot.h"

/* Hashes are sorted bucket by bucket, so that sorting needs little more memory. */
#define RDB_KEYS_BUCKETS 256

/* The set of a file's keys. Must be zeroed at first. */
struct rdb_keys {
    struct buf buckets[RDB_KEYS_BUCKETS];
    uint64_t count;
    bool slots[SLOT_COUNT]; /* Whether each slot has a key. */
};

void rdb_keys_add(struct rdb_keys *keys, uint64_t database, struct bytes key);
/* Releases the memory. `keys` can be used again. */
void rdb_keys_clear(struct rdb_keys *keys);

struct rdb_pruning {
    const struct rdb_import_request *request;
    uint16_t first_number;   /* The number of request->keyspace. */
    const json_t *databases; /* The numbers of the file's databases. */
    struct rdb_keys keys;
    bool is_of_cluster;     /* The file says that it is from a Redis Cluster node. */
    uint64_t pruned;        /* Output: keys deleted. */
    bool has_announced;     /* Private: a dry run has printed what will be deleted. */
    bool slots[SLOT_COUNT]; /* Private: the slots to prune. */
};

/* Prunes each keyspace that the import covers. A dry run deletes nothing. Returns
 * CLI_CONDITION_FAILED if keys may belong to other masters, or if a dry run finds that most of a
 * keyspace would be deleted. Errors are printed. */
enum cli_exit rdb_prune(struct rdb_pruning *pruning, bool is_dry);

#endif
