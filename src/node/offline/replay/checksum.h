/* Computes on a replayed shard what its replicas computed for a checksum entry. */
#ifndef Q_NODE_OFFLINE_REPLAY_CHECKSUM_H
#define Q_NODE_OFFLINE_REPLAY_CHECKSUM_H

#include "base/os/buf.h"
#include "node/offline/replay/replay.h"

struct replay_checksum {
    uint64_t hash;
    uint64_t size;      /* Of the keys and values that were hashed, without META. */
    struct bytes start; /* Where they begin, without the group. Borrowed from the entry. */
};

/* Q_OK, Q_EPROTO if the stop's entry is no checksum entry, or the engine's error. If rows were
 * hashed, `out_last` gets the last one's key without the group; it may be NULL. */
int replay_checksum_step(const struct replay_stop *stop,
                         struct replay_checksum *out_checksum,
                         struct buf *out_last);
/* Whether the entry is a checksum entry; *out_begins_round is then set. */
bool replay_checksum_is_step(const struct raft_entry *entry, bool *out_begins_round);

#endif
