/* Recomputes, on a shard replayed from archived logs, the hash that its replicas computed for a
 * checksum entry. */
#ifndef Q_NODE_OFFLINE_REPLAY_CHECKSUM_H
#define Q_NODE_OFFLINE_REPLAY_CHECKSUM_H

#include "base/os/buf.h"
#include "node/offline/replay/replay.h"

struct replay_checksum {
    uint64_t hash;
    uint64_t size;      /* Bytes of the hashed keys and values, without SPACE_META rows. */
    struct bytes start; /* Key where hashing began, without the group. Borrowed from the entry. */
};

/* Returns Q_OK, Q_EPROTO if the stop's entry is not a checksum entry, or the engine's error. If
 * rows were hashed, `out_last` gets the last one's key without the group; `out_last` may be
 * NULL. */
int replay_checksum_step(const struct replay_stop *stop,
                         struct replay_checksum *out_checksum,
                         struct buf *out_last);
/* Whether the entry is a checksum entry. If so, *out_begins_round tells whether it starts at the
 * shard's first key. */
bool replay_checksum_is_step(const struct raft_entry *entry, bool *out_begins_round);

#endif
