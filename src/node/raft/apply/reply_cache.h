/* The replies of a replica's recent writes, by origin (docs/decisions/0064).
 *
 * Every replica computes the same reply when it applies an entry, and keeps it for a while. A node
 * that lost the answer to a write can therefore get it from the next leader. This is memory only,
 * and no part of the replicated state: it begins anew at a start and after a snapshot, and the
 * oldest replies are dropped. A lookup says so when it cannot tell.
 *
 * The replies outlive a replica that is moved away or removed by two request timeouts.
 */
#ifndef Q_NODE_RAFT_APPLY_REPLY_CACHE_H
#define Q_NODE_RAFT_APPLY_REPLY_CACHE_H

#include "base/list.h"
#include "core/raft/log.h"
#include "node/parts.h"

struct replica;

/* Above this total, the replicas of a node that hold more than an equal share drop replies. */
#define REPLY_CACHE_BYTES_MAX ((size_t)8 * 1024 * 1024)
/* A larger reply would displace too many others, and is not kept. */
#define OUTCOME_REPLY_MAX (REPLY_CACHE_BYTES_MAX / 2)

struct reply_cache {
    struct list blocks; /* Owned; the oldest first. */
    size_t bytes;
    raft_index last;         /* The entry noted last; 0 = none. */
    hlc_time complete_after; /* It has every write that was stamped later than this. */
};

enum outcome_kind {
    OUTCOME_FORGOTTEN, /* The replica cannot tell. */
    OUTCOME_ABSENT,    /* It is not among the entries applied so far. */
    OUTCOME_APPLIED
};

/* In place of the stamp of an OP_RESOLVE, which a shard that was removed cannot commit. */
#define OUTCOME_SHARD_GONE UINT64_MAX

/* A question about one write, and its answer. */
struct reply_lookup {
    uint64_t sequence;
    hlc_time after;    /* Its entry, if it has one, was stamped later than this. */
    hlc_time resolved; /* reply_cache_recall: and earlier than this. */
    enum outcome_kind kind;
    hlc_time version;   /* APPLIED: the stamp of its entry. */
    struct bytes reply; /* APPLIED: borrowed until the next entry is applied. */
};

/* The one of that sequence among lookups that are sorted by it; NULL = none. */
struct reply_lookup *reply_lookup_of(uint64_t sequence, struct reply_lookup *lookups, size_t count);

void reply_cache_init(struct reply_cache *outcomes);
void reply_cache_clear(struct replica *replica);
/* Entry `index` was applied with that reply, to a state whose shard time was `time_before`. */
void reply_cache_note(struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      hlc_time time_before,
                      struct bytes reply);
/* Answers questions about writes of one process, which are sorted by sequence. */
void reply_cache_find(const struct replica *replica,
                      uint64_t process,
                      struct reply_lookup *questions,
                      size_t count);
/* As reply_cache_find, from any replica that this node has or had of the group. If that knows only
 * that the write is absent up to an earlier stamp, it lowers `resolved` to that stamp. */
void reply_cache_recall(const struct groups *groups,
                        group_id group,
                        uint64_t process,
                        struct reply_lookup *questions,
                        size_t count);

/* The replica goes. Its replies are kept unless its state is in doubt. */
void reply_cache_leave(struct replica *replica);
/* Frees the kept replies whose time is up at `now_ms`. */
void reply_cache_expire(struct groups *groups, uint64_t now_ms);
uint64_t reply_cache_deadline(const struct groups *groups);

#endif
