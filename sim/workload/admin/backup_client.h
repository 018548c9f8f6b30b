/* A client that takes backups during the faults: it asks any node for a backup snapshot (a "cut")
 * of any shard, and reads it page by page, with pauses, while other clients keep writing.
 *
 * The snapshot must hold everything that was committed when it was requested. Its pages must hold
 * exactly the keys that the state had at its index, however much later they are read. Some
 * snapshots are read as an incremental backup does: the records or the digests of random ranges.
 *
 * During a reshard, the client requests a shard either as a source or as a target. A target must
 * give exactly its keys in the slots that earlier snapshots of the sources have left out.
 */
#ifndef Q_SIM_WORKLOAD_ADMIN_BACKUP_CLIENT_H
#define Q_SIM_WORKLOAD_ADMIN_BACKUP_CLIENT_H

#include "base/backup/record.h"
#include "base/prng.h"
#include "node/control/backup/backup_snapshot.h"
#include "sim/world/limits.h"

#define BACKUP_CLIENT_RANGES 12

struct world;

enum backup_client_state {
    BACKUP_CLIENT_IDLE,
    BACKUP_CLIENT_OPENING, /* Waits for a snapshot. */
    BACKUP_CLIENT_HOLDING, /* Has a snapshot, and will ask for a page. */
    BACKUP_CLIENT_READING, /* Waits for the page. */
    BACKUP_CLIENT_DONE     /* Has read the whole snapshot. */
};

struct backup_client {
    struct world *world;
    struct prng prng; /* Separate, so that the client does not change other draws. */
    enum backup_client_state state;
    node_id host;         /* The node that the client asks. */
    uint64_t incarnation; /* That node's process; the snapshot is lost with it. */
    struct backup_opening opening;
    struct backup_page page;
    /* The last reshard that the client has met, and the migration progress (`passed`) in each
     * source shard's last snapshot. */
    uint64_t reshard;
    uint16_t passed[SIM_GROUPS_MAX];
    raft_index least; /* The commit index when the snapshot was requested. */
    enum backup_content content;
    struct place_range ranges[BACKUP_CLIENT_RANGES];
    size_t range_count; /* 0 = all keys. */
    /* The state when the snapshot was taken, read directly from the engine. */
    uint64_t keys;
    uint64_t digest;
    uint32_t range_digests[BACKUP_CLIENT_RANGES];
    /* What the pages have shown so far. */
    struct buf bytes;
    struct record_reader reader;
    uint64_t cuts; /* Snapshots taken so far. */
    uint64_t read; /* Snapshots read to the end. */
};

void backup_client_init(struct backup_client *backup, struct world *world);
void backup_client_deinit(struct backup_client *backup);
void backup_client_wake(struct backup_client *backup);

#endif
