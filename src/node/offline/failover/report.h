/* What a node tells `quorate recover zone` about itself (docs/formats/recover.md). */
#ifndef Q_NODE_OFFLINE_FAILOVER_REPORT_H
#define Q_NODE_OFFLINE_FAILOVER_REPORT_H

#include "base/os/buf.h"
#include "core/cluster/epoch.h"

/* The silence of a peer that may be running: the node has only just started, and not heard it. */
#define FAILOVER_NEVER_HEARD UINT32_MAX

struct failover_peer {
    node_id id;
    uint32_t silent_ms;
};

/* The byte fields are borrowed. */
struct failover_report {
    node_id self;
    uint64_t nonce;
    /* The peers that its rollback check still waits for. */
    struct node_set awaited;
    size_t peer_count;
    struct failover_peer peers[CLUSTER_NODES_MAX]; /* Those that it takes to be running. */
    struct bytes map;                              /* Its cluster map, as a delta since 0. */
    /* The STOP order that it obeys, or the APPLY order that made its cluster; may be empty. */
    struct bytes order;
    struct bytes survey; /* Empty unless the node is stopped, and the leases it granted are over. */
};

void failover_report_write(const struct failover_report *report, struct buf *out);
/* Returns false if the bytes are malformed. It does not decode the byte fields. */
bool failover_report_read(struct bytes in, struct failover_report *out_report);

#endif
