/* Reads that stand between the writes of a pipeline (docs/decisions/0086-attached-reads.md).
 *
 * A held read is attached to the write behind it, which then goes out without waiting. The replica
 * on the client's node serves the read right before it applies that write's entry. The entry is
 * committed and was proposed after the read arrived, so the read is linearizable in any role.
 */
#ifndef Q_NODE_ROUTER_READ_ATTACHED_READS_H
#define Q_NODE_ROUTER_READ_ATTACHED_READS_H

#include "node/raft/replica.h"
#include "node/router/router.h"

struct attached_reads {
    struct list all;
    struct hash_table by_entry;
};

void attached_reads_init(struct router *router);
void attached_reads_deinit(struct router *router);

/* Whether it is a held read that may be attached to a write. */
bool attached_reads_accept(const struct node_request *read);
/* Whether reads may be attached to this write if it is started now. */
bool attached_reads_fit(const struct router *router, const struct node_request *write);
/* Whether this leader may take a write to which node `origin` has attached reads. */
bool attached_reads_reach(const struct replica *leader, node_id origin);

/* The write was just proposed or forwarded: attaches the held reads before it. True if there were
 * any. */
bool attached_reads_add(struct router *router, struct node_request *write);
/* This attempt of the write will never take effect: its reads are held again. Returns the first of
 * them, or NULL. */
struct node_request *attached_reads_release(struct router *router,
                                            const struct node_request *write);
/* Serves one read that waits for this entry, into the batch's replies. False: there is none. */
bool attached_reads_serve(struct router *router,
                          struct replica *replica,
                          raft_index index,
                          const struct raft_entry *entry,
                          struct buf *replies);
/* The replica will not apply the entries that its reads wait for: they fail. */
void attached_reads_fail(struct router *router, struct replica *replica);

#endif
