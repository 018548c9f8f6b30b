/* Caches the replies of a replica's recent writes, so that a lost reply can be recovered after a
 * failover (docs/decisions/0064).
 *
 * Every replica computes the same reply when it applies an entry, and keeps it for a while. A node
 * that lost the answer to a write can therefore get it from the next leader. A write is identified
 * by its origin: the process that submitted it, and a sequence number. The cache is in memory only,
 * and not part of the replicated state: it is empty after a start or a snapshot, and the oldest
 * replies are dropped. A lookup reports when it cannot tell.
 *
 * The replies are kept for two request timeouts after their replica is moved away or removed.
 */
#ifndef Q_NODE_RAFT_APPLY_REPLY_CACHE_H
#define Q_NODE_RAFT_APPLY_REPLY_CACHE_H

#include "base/list.h"
#include "core/raft/log.h"
#include "node/groups/replica_parts.h"
#include "node/parts.h"

struct replica;
struct request;

/* Above this total, the replicas of a node that hold more than an equal share drop replies. */
#define REPLY_CACHE_BYTES_MAX ((size_t)8 * 1024 * 1024)
/* A larger reply would displace too many others, and is not kept. */
#define OUTCOME_REPLY_MAX (REPLY_CACHE_BYTES_MAX / 2)

enum outcome_kind {
    OUTCOME_FORGOTTEN, /* The replica cannot tell. */
    OUTCOME_ABSENT,    /* The write is not among the entries applied so far. */
    OUTCOME_APPLIED
};

/* An OP_RESOLVE is a log entry after which a write whose reply was lost can no longer commit. A
 * removed shard cannot commit one, so this value stands in for its timestamp. */
#define OUTCOME_SHARD_GONE UINT64_MAX

/* A question about one write, and its answer. */
struct reply_lookup {
    uint64_t sequence;
    hlc_time after;    /* The write's entry, if any, has a later timestamp than this. */
    hlc_time resolved; /* For reply_cache_recall: the entry's timestamp is also below this. */
    enum outcome_kind kind;
    hlc_time version;   /* If APPLIED: the timestamp of the entry. */
    struct bytes reply; /* If APPLIED: borrowed until the next entry is applied. */
};

/* Returns the lookup with that sequence, or NULL. `lookups` is sorted by sequence. */
struct reply_lookup *reply_lookup_of(uint64_t sequence, struct reply_lookup *lookups, size_t count);

void reply_cache_init(struct reply_cache *outcomes);
void reply_cache_clear(struct replica *replica);
/* Records the reply of entry `index`, which was applied to a state whose shard time was
 * `time_before`. */
void reply_cache_note(struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      hlc_time time_before,
                      struct bytes reply);
/* Answers questions about the writes of one process. `questions` is sorted by sequence. */
void reply_cache_find(const struct replica *replica,
                      uint64_t process,
                      struct reply_lookup *questions,
                      size_t count);
/* Returns the reply for a request whose entry has given `reply`. If that entry has repeated the
 * commands of a group, it is the reply of the entry that ran them, unless that is forgotten. */
struct bytes reply_cache_complete(const struct replica *replica,
                                  const struct request *request,
                                  struct bytes reply);
/* Like reply_cache_find, but uses the cache of any replica of the group that this node has or had.
 * Such a cache may end before a question's `resolved`. If the write is absent from it, `resolved`
 * is lowered to the timestamp up to which the write is known to be absent. */
void reply_cache_recall(const struct groups *groups,
                        group_id group,
                        uint64_t process,
                        struct reply_lookup *questions,
                        size_t count);

/* Call it when the replica is removed. Its replies are kept for a while, unless its state is in
 * doubt. */
void reply_cache_leave(struct replica *replica);
/* Frees the kept replies whose time is up at `now_ms`. */
void reply_cache_expire(struct groups *groups, uint64_t now_ms);
uint64_t reply_cache_deadline(const struct groups *groups);

#endif
