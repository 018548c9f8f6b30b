/* Shows what this node stores of one leaderless key: its replica's version, and its hints for other
 * replicas. No other node is asked, and nothing is repaired. */
#ifndef Q_NODE_LEADERLESS_INSPECT_KEY_COPY_H
#define Q_NODE_LEADERLESS_INSPECT_KEY_COPY_H

#include "core/leaderless/record.h"
#include "node/parts.h"

/* Only this many of a queue's newest hints are searched, to keep the event loop responsive. */
#define KEY_COPY_HINTS_MAX 10000

/* One stored version of a key. Its bytes are valid only until the visitor returns. */
struct key_copy {
    node_id target; /* The node that a hint is for; NODE_NONE for the replica's own version. */
    struct dot dot; /* The write's id; zero if nothing is stored. */
    uint64_t written_ms;
    uint64_t digest; /* Equal on replicas whose reads are equal; 0 if the key does not exist. */
    struct crdt_view view;
    struct crdt_parts parts;
};

typedef void (*key_copy_fn)(void *context, const struct key_copy *copy);

/* Visits the local replica's version, if there is a replica. Returns Q_OK or a storage error. */
int key_copy_visit_stored(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context);
/* Visits the latest hint for each target. Returns false if a search ended at its limit. */
bool key_copy_visit_hints(struct leaderless_shards *shards,
                          group_id group,
                          struct bytes key,
                          key_copy_fn visit,
                          void *context);

#endif
