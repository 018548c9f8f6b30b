/* Describes what one replica stores for a key, so that operators can see where replicas disagree
 * (Q.INSPECT).
 *
 * Every node that the cluster map names for the key's shard is asked, and answers at once from its
 * own replica, without a leader or a quorum. The result is for diagnosis only: no decision may rely
 * on it.
 */
#ifndef Q_DB_INSPECTION_H
#define Q_DB_INSPECTION_H

#include "base/os/buf.h"
#include "core/hlc/hlc.h"

struct inspection {
    const char *holds;   /* "string", "list", "deleted" or "nothing". */
    uint64_t size;       /* Bytes of a string, elements of a list. */
    hlc_time time;       /* Timestamp of the write that stored the value; 0 = unknown. */
    uint32_t origin;     /* Origin of that write in a leaderless keyspace; else 0. */
    uint64_t expires_ms; /* 0 = never. */
    struct buf has;      /* Owned text: which writes the replica has received. */
    struct buf after;    /* Owned text: the causal dependencies of this write. */
};

void inspection_deinit(struct inspection *inspection);
/* Appends a flat array of alternating names and values. */
void inspection_print(const struct inspection *inspection, struct buf *reply);

#endif
