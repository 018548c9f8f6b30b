/* Somebody who takes backups while there are faults: asks any node for a cut of any shard and reads
 * it page by page, with pauses, while clients write on.
 *
 * What is judged: a cut holds everything that was committed when it was asked for, and its pages
 * hold exactly the keys that the state had at its index, however much later they are read.
 * Some cuts are read as an incremental backup does: the records or the digests of random ranges.
 *
 * During a reshard it cuts a shard as a source or as a target. A target must give exactly its
 * keys of the slots that earlier cuts of the sources have left out.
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
    BACKUP_CLIENT_OPENING, /* Waits for a cut. */
    BACKUP_CLIENT_HOLDING, /* Has one, and will ask for a page. */
    BACKUP_CLIENT_READING, /* Waits for the page. */
    BACKUP_CLIENT_DONE     /* Has seen all of it. */
};

struct backup_client {
    struct world *world;
    struct prng prng; /* Its own, so that others draw what they would without it. */
    enum backup_client_state state;
    node_id host;         /* Whom it asks ... */
    uint64_t incarnation; /* ... as long as this process lives. */
    struct backup_opening opening;
    struct backup_page page;
    /* The last reshard that it has met, and `passed` of each source's last cut in it. */
    uint64_t reshard;
    uint16_t passed[SIM_GROUPS_MAX];
    raft_index least; /* Committed before it asked. */
    enum backup_content content;
    struct place_range ranges[BACKUP_CLIENT_RANGES];
    size_t range_count; /* 0 = all keys. */
    /* The state when the cut was taken, as the engine showed it then. */
    uint64_t keys;
    uint64_t digest;
    uint32_t range_digests[BACKUP_CLIENT_RANGES];
    /* What the pages have shown so far. */
    struct buf bytes;
    struct record_reader reader;
    uint64_t cuts; /* Taken so far ... */
    uint64_t read; /* ... and read to the end. */
};

void backup_client_init(struct backup_client *backup, struct world *world);
void backup_client_deinit(struct backup_client *backup);
void backup_client_wake(struct backup_client *backup);

#endif
