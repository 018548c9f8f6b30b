/* Keeps the stream entries that a leader adds while blocked XREAD readers may still be
 * re-registering with it.
 *
 * A reader registers again after a reshard, an election or a lost session. It must still get an
 * entry that was added and deleted meanwhile. So for a while after such an event the leader records
 * the time at which it appends each log entry, and keeps the stream entries that each one adds.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_STREAM_HISTORY_H
#define Q_NODE_ROUTER_BLOCKING_STREAM_HISTORY_H

#include "node/router/blocking/waits.h"

/* Limit on a node's kept entries; lower under a memory budget. The oldest are dropped. */
#define STREAM_HISTORY_BYTES_MAX ((size_t)16 * 1024 * 1024)
/* The least that a memory budget leaves for the history. */
#define STREAM_HISTORY_BYTES_MIN ((size_t)512 * 1024)

/* Begins or prolongs a *recording*: the period in which this node, as the group's leader, keeps the
 * added stream entries. A new one covers the entries after `logged`, or those that
 * are still to come if that is UINT64_MAX. */
void stream_history_record(struct router *router, group_id group, raft_index logged);
/* Ends the recording of a group that this node no longer leads. */
void stream_history_end(struct router *router, group_id group);
/* Ends the recordings that are over by that time. */
void stream_history_expire(struct router *router, uint64_t now_ms);

/* Handlers for the events of blocking.h. waits->history must not be NULL. */
void stream_history_logged(struct router *router, const struct replica *replica);
void stream_history_applied(struct router *router, const struct replica *replica, raft_index index);
void stream_history_due(struct router *router,
                        struct replica *replica,
                        const struct raft_entry *next);

/* Reads a stream before `next` is applied, into an empty buffer. The read succeeds even if the key
 * is frozen by a reshard, or locked by the next transaction. */
void stream_history_capture(struct replica *replica,
                            const struct raft_entry *next,
                            const struct request *read,
                            struct buf *reply);

/* Returns a log index after which all entries were logged within the last `age_ms`, a duration that
 * another node has measured with its own clock. */
raft_index stream_history_index(struct router *router,
                                const struct replica *replica,
                                uint64_t age_ms);
/* Appends the first reply that an XREAD of the key and id in `pair` would have got after log index
 * `since`, if that is known. */
void stream_history_read(struct router *router,
                         group_id group,
                         const struct bytes pair[2],
                         raft_index since,
                         struct buf *reply);

#endif
