/* Tells all nodes the live bytes of the shards that this node leads, and how cold their keys are
 * (PEER_USAGE).
 *
 * Reports are not acknowledged. One is sent within milliseconds of a change that matters, with the
 * shards that have changed, and one with all shards each second. A size names its log index, so
 * late reports, deposed leaders and local followers cannot replace a newer size.
 */
#ifndef Q_NODE_RAFT_EVICTION_USAGE_REPORTS_H
#define Q_NODE_RAFT_EVICTION_USAGE_REPORTS_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

struct keyspace_usage;

/* Sends a report if one is due, and returns when the next may be. `rank` is this node's. With
 * `has_room` one is due, and resumes the writes that were sent back. */
uint64_t usage_reports_send(struct groups *groups,
                            struct keyspace_usage *keyspace,
                            uint64_t rank,
                            bool has_room);
void usage_reports_receive(struct groups *groups,
                           node_id from,
                           uint64_t incarnation,
                           struct reader *r);

#endif
