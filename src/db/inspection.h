/* What a replica holds of a key, for people who look at what replicas disagree on (Q.INSPECT).
 *
 * Every node that the cluster map names for the key's shard is asked, and answers from its own
 * replica at once: without a leader, without a quorum. Nothing may be decided by it.
 */
#ifndef Q_DB_INSPECTION_H
#define Q_DB_INSPECTION_H

#include "base/os/buf.h"
#include "core/hlc/hlc.h"

struct inspection {
    const char *holds;   /* string, list, deleted, nothing. */
    uint64_t size;       /* Bytes of a string, elements of a list. */
    hlc_time time;       /* Of the write that it is from; 0 = not known. */
    uint32_t origin;     /* Of that write, in leaderless keyspaces; else 0. */
    uint64_t expires_ms; /* 0 = never. */
    struct buf has;      /* Owned. What the replica has of all writes, as text; */
    struct buf after;    /* and what this write rests on elsewhere. */
};

void inspection_deinit(struct inspection *inspection);
/* An array of names and values, one after the other. */
void inspection_print(const struct inspection *inspection, struct buf *reply);

#endif
