/* Causal tokens: the writes that a client, or a stored version, depends on, in bounded space.
 *
 * DESIGN
 *
 * A client that presents its token never reads anything older than the writes that the token names.
 * No write ever waits for another shard; instead, a read waits if its replica lacks a dependency
 * (Occult, Mehdi et al. 2017; POCC, Spirovska et al. 2017). A write is named by its origin (the
 * replica that accepted it) and its time. A token has:
 *   floor    all writes of all origins up to this time
 *   exact    writes of one origin to one shard, up to a time: at most 16
 *   others   writes of one origin to any shard, up to a time: at most 16
 *   seen     the newest time that the client has seen; used for expiry, never waited for
 *
 * Exact tokens cannot be bounded (Attiya, Ellen and Morrison 2015), so a token may name more writes
 * than the client saw, but never fewer. When `exact` is full, its oldest entry moves to `others`,
 * and from there into the floor. Each reply raises the floor to the stable time (stable_time.h),
 * and entries below the floor are dropped: healthy clusters need 1 to 3 entries.
 *
 * A Raft group counts as the single origin of its shard: (its group, ORIGIN_RAFT) in `exact`. In
 * `others`, all Raft groups share ORIGIN_RAFT. Their times are those of their log entries and come
 * from a separate clock, so they are never compared with `floor` and `seen`, and have no stable
 * time.
 *
 * In `others`, ORIGIN_MERGED holds the time of the newest write to a CRDT (counter, set, hash or
 * siblings) that the client depends on. No replica has that origin, so nothing waits for it. If a
 * token has no such entry, the client has seen only plain strings, and any newer string replaces
 * those. Its plain SET then need not ask other replicas first for CRDT entries to remove.
 *
 * BYTES, little endian
 *   u8 1 (format) | u8 exact count | u8 others count | u64 map version | u64 floor | u64 seen
 *   exact:  u32 shard, u32 origin, u64 hlc     ascending by shard, origin
 *   others: u32 origin, u64 hlc                ascending by origin
 *
 * The text form is these bytes and their 64-bit hash, seeded with a key of the cluster, in base64
 * of [A-Za-z0-9_-] without padding. The hash detects mangled tokens and tokens of other clusters,
 * but anyone with the key can forge one. The empty text is the empty token.
 */
#ifndef Q_CORE_LEADERLESS_TOKEN_H
#define Q_CORE_LEADERLESS_TOKEN_H

#include "base/cursor.h"
#include "core/leaderless/holders.h"

/* Replies carry the token, so it is kept small. In a healthy cluster, 16 entries hold what a
 * session touches between two advances of the stable time. */
#define TOKEN_EXACT_MAX  16
#define TOKEN_OTHERS_MAX 16

#define ORIGIN_MERGED ((origin_id)UINT32_MAX)

struct token_exact {
    group_id shard;
    struct dot dot;
};

/* A zeroed token depends on nothing. Invariant: the entries ascend, and all except those of Raft
 * shards are above the floor. */
struct token {
    /* Newest cluster map seen. A node with an older map cannot check the token. */
    uint64_t map_version;
    hlc_time floor;
    hlc_time seen;
    uint8_t exact_count;
    uint8_t others_count;
    /* The client has asked for causality, so its writes also record dependencies on Raft shards.
     * Not encoded, because presenting a token implies it. */
    bool is_bound;
    struct token_exact exact[TOKEN_EXACT_MAX];
    struct dot others[TOKEN_OTHERS_MAX];
};

/* Adds a dependency on the write `dot` to `shard`. */
void token_need(struct token *token, group_id shard, struct dot dot);
/* Adds all dependencies of `other`. */
void token_merge(struct token *token, const struct token *other);
/* Notes that the token depends on a write to a CRDT at that time. */
void token_need_merged(struct token *token, hlc_time time);
/* Returns an upper bound on the time of the CRDT writes that the token depends on; 0 = all of them
 * are stable. */
hlc_time token_merged_time(const struct token *token);
/* Adds a version that the client has read: its dot, and `deps`, its writer's token. `deps` is NULL
 * once the version is stable. */
void token_saw(struct token *token, group_id shard, struct dot dot, const struct token *deps);
/* Raises the floor to the stable time, and drops the entries at or below it. */
void token_drop_stable(struct token *token, hlc_time stable);
/* Whether the token still names writes that may not be stable. Call after token_drop_stable. */
bool token_is_kept(const struct token *token, hlc_time stable);
/* token_drop_raft drops the exact dependency on one Raft shard or, with TOKEN_ALL_SHARDS, all Raft
 * dependencies. */
#define TOKEN_ALL_SHARDS ((group_id)UINT32_MAX)
void token_drop_raft(struct token *token, group_id shard);
/* Drops the dependencies on `origin`: its exact entry for `shard`, and its entry in `others`. */
void token_drop_origin(struct token *token, group_id shard, origin_id origin);
/* The time that a replica of this raft shard must have reached; 0 = any. */
hlc_time token_raft_time(const struct token *token, group_id shard);
/* Whether the token names that write, possibly only by over-approximation. */
bool token_has(const struct token *token, group_id shard, struct dot dot);
/* Returns the largest time in the token. The client's next write must be stamped above it: the last
 * writer wins, and a cause must not win over its effect. */
hlc_time token_newest(const struct token *token);

/* Whether the version vector `applied`, of one replica of `shard` or of several together, covers
 * the token's dependencies in that shard. If not, sets `out_missing` to one missing write, for the
 * error text and for choosing a replica to ask. */
bool token_is_covered(const struct token *token,
                      group_id shard,
                      const struct holders *holders,
                      const struct vector *applied,
                      struct dot *out_missing);

/* Finds, by origin, all of the token's dependencies in `shard` that `applied` does not cover. Times
 * later than `limit` are lowered to it. */
void token_find_missing(const struct token *token,
                        group_id shard,
                        const struct holders *holders,
                        const struct vector *applied,
                        hlc_time limit,
                        struct vector *out_missing);

/* Whether the entries ascend, and those of leaderless shards are in (floor, seen]. */
bool token_is_valid(const struct token *token);

#define TOKEN_SIZE(exact_count, others_count) (27 + 16 * (exact_count) + 12 * (others_count))
#define TOKEN_SIZE_MAX                        TOKEN_SIZE(TOKEN_EXACT_MAX, TOKEN_OTHERS_MAX)
void token_encode(const struct token *token, struct writer *w);
/* Sets r->failed on anything but what token_encode writes. */
void token_decode(struct reader *r, struct token *out_token);

/* Characters, without a terminator: four for three bytes. */
#define TOKEN_TEXT_MAX (((TOKEN_SIZE_MAX + 8) * 4 + 2) / 3)
size_t token_print(const struct token *token, uint64_t key, char out[TOKEN_TEXT_MAX]);
/* Returns Q_EPROTO unless token_print made the text with this key. The caller must also refuse
 * tokens from the future, by passing token_newest to origin_clock_take. */
int token_parse(struct bytes text, uint64_t key, struct token *out_token);

#endif
