/* Runs SCAN of a Raft keyspace on one snapshot of this node's engine, so that all pages show the
 * same state.
 *
 * DESIGN The node first reads each shard at the requested level, only to learn which log index such
 * a read sees. Once each local replica has applied its shard's index, one engine snapshot is recent
 * enough for all shards, whichever nodes lead them. (A backup snapshot,
 * node/control/backup/backup_snapshot.h, is instead of one shard, at its leader.) Keys expire by
 * the time that their shard had when the snapshot was taken.
 *
 * Several shards, or one with locks, show one moment only while writes are paused. So the node
 * then pauses them, waits for its replicas once more, and keeps the snapshot if the pause has held.
 *
 * A snapshot keeps the engine from discarding overwritten data. So there are few, and the node
 * releases one when its time is up, whatever its reader does.
 */
#ifndef Q_NODE_ROUTER_SCAN_SCAN_SNAPSHOT_H
#define Q_NODE_ROUTER_SCAN_SCAN_SNAPSHOT_H

#include "node/router/request/node_request.h"

/* Per node. Each snapshot may pin as much memory as the whole write-back cache. */
#define SCAN_SNAPSHOTS_MAX 4
/* The lifetime of a snapshot. */
#define SCAN_SNAPSHOT_MS 300000

struct scan_snapshot;

/* Starts a snapshot with the keyspace, level, token and timeout of `like`. scan_snapshot_read
 * reports any failure. The caller frees the result, before or after the node. */
struct scan_snapshot *scan_snapshot_new(struct router *router, const struct node_request *like);
/* Like router_submit for an OP_SCAN with a pattern, one page at a time. May also fail with BUSY or
 * NOSNAPSHOT. */
void scan_snapshot_read(struct scan_snapshot *snapshot, struct node_request *page);
/* Frees the snapshot. A page request that is waiting gets no answer. */
void scan_snapshot_free(struct scan_snapshot *snapshot);

void scan_snapshots_init(struct router *router);
void scan_snapshots_deinit(struct router *router);
void scan_snapshots_turn(struct router *router);
uint64_t scan_snapshots_deadline(const struct router *router);
void scan_snapshots_stop(struct router *router);

#endif
