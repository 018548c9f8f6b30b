/* Serves reads that stand between the writes of a pipeline, without holding those writes up
 * (docs/decisions/0040).
 *
 * A read that waits for earlier requests (a *held* read) is attached to the write behind it, which
 * then goes out without waiting. The replica on the client's node serves the read right before it
 * applies that write's entry. The entry is committed and was proposed after the read arrived, so
 * the read is linearizable, whether the replica leads or follows.
 */
#ifndef Q_NODE_ROUTER_REQUEST_ATTACHED_READS_H
#define Q_NODE_ROUTER_REQUEST_ATTACHED_READS_H

#include "node/raft/replica.h"
#include "node/router/request/node_request.h"

/* An attached read names its write's entry in `term` and `index`. For a forwarded write these are
 * not known, so `term` is TERM_OF_FORWARD and `index` is the sequence number of the write's
 * origin. */
#define TERM_OF_FORWARD 0

#define ATTACHED_READ_LOST_TEXT                                                                    \
    "this node's replica cannot serve the read at its place in the pipeline"

struct attached_reads {
    struct list all;
    struct hash_table by_entry;
};

void attached_reads_init(struct router *router);
void attached_reads_deinit(struct router *router);

/* Whether `read` is a held read that may be attached to a write. */
bool attached_reads_accept(const struct node_request *read);
/* Whether reads may be attached to this write if it is started now. */
bool attached_reads_fit(const struct router *router, const struct node_request *write);
/* Whether this leader may take a write to which node `origin` has attached reads. */
bool attached_reads_reach(const struct replica *leader, node_id origin);

/* Attaches the held reads before a write that was just proposed or forwarded. Returns true if there
 * were any. */
bool attached_reads_add(struct router *router, struct node_request *write);
/* Call it when an attempt of the write will never take effect: its reads are held again. Returns
 * the first of them, or NULL. */
struct node_request *attached_reads_release(struct router *router,
                                            const struct node_request *write);
/* Fails a read that can no longer be served at its place. */
void attached_reads_refuse(struct router *router, struct node_request *read);
/* Fails the attached reads of a replica that will not apply the entries that they wait for. */
void attached_reads_fail(struct router *router, struct replica *replica);

#endif
