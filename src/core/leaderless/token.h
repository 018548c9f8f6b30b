/* Causal tokens: what a client, or a stored version, depends on, in bounded space.
 *
 * DESIGN
 *
 * A client that shows its token is answered by nothing older than what the token names. No write
 * ever waits for another shard; the price is paid by a read that arrives where something is
 * missing (Occult, Mehdi et al. 2017; POCC, Spirovska et al. 2017).
 *
 *   floor    every write of every origin up to this time
 *   exact    writes of one origin to one shard, up to a time: at most 16
 *   others   writes of one origin to any shard, up to a time: at most 16
 *   seen     the newest time that the client has met; expiry goes by it, nothing waits for it
 *
 * Exact bounded tokens are impossible (Attiya, Ellen and Morrison 2015), so this one errs, always
 * to the same side: it may ask for more than was seen and never for less. When `exact` is full the
 * smallest entry moves to `others`, and from there into the floor. Each reply raises the floor to
 * the stable time (stable_time.h), and what is below it is dropped: healthy clusters need 1 to 3
 * entries.
 *
 * A raft group is one writer to its own shard: (its group, ORIGIN_RAFT) among the exact, and all of
 * them share ORIGIN_RAFT among the others. Its times are those of its log's entries, by a clock of
 * its own: they are never compared with floor and seen, and they have no stable time.
 *
 * Among the others, ORIGIN_MERGED holds the time of the newest write to a counter, set, hash or
 * siblings that the client depends on. No replica has that origin, so nothing waits for it. A plain
 * SET of a client without it cannot have missed anything that a newer string does not replace.
 *
 * BYTES, little endian
 *
 *   u8 1 (format) | u8 exact count | u8 others count | u64 map version | u64 floor | u64 seen
 *   exact:  u32 shard, u32 origin, u64 hlc     ascending by shard, origin
 *   others: u32 origin, u64 hlc                ascending by origin
 *
 * As text: these bytes and their 64-bit hash, seeded with a key of the cluster, in base64 of
 * [A-Za-z0-9_-] without padding. The hash finds mangled tokens and those of other clusters; with
 * the key, one can be forged. The empty text is the empty token.
 */
#ifndef Q_CORE_LEADERLESS_TOKEN_H
#define Q_CORE_LEADERLESS_TOKEN_H

#include "base/cursor.h"
#include "core/leaderless/holders.h"

/* Replies carry it: 16 entries are what a session meets between two advances of the stable time
 * when all is well. */
#define TOKEN_EXACT_MAX  16
#define TOKEN_OTHERS_MAX 16

#define ORIGIN_MERGED ((origin_id)UINT32_MAX)

struct token_exact {
    group_id shard;
    struct dot dot;
};

/* Zeroed: depends on nothing. Invariant: entries ascend, and are above the floor but for
 * those of raft shards. */
struct token {
    uint64_t map_version; /* Newest map met: older ones cannot judge this token. */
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

/* From now on it depends on this write to this shard. */
void token_need(struct token *token, group_id shard, struct dot dot);
/* ... and on all that the other one depends on. */
void token_merge(struct token *token, const struct token *other);
/* Notes that the token depends on a write to a CRDT at that time. */
void token_need_merged(struct token *token, hlc_time time);
/* No such write is later; 0 = all of them are stable. */
hlc_time token_merged_time(const struct token *token);
/* Adds a version that the client has read: its dot, and its writer's token. That token is NULL once
 * the version is stable. */
void token_saw(struct token *token, group_id shard, struct dot dot, const struct token *deps);
/* Everything up to `stable` is everywhere: entries below it go. */
void token_drop_stable(struct token *token, hlc_time stable);
/* Something is left of it though everything up to `stable` is everywhere; it was settled so. */
bool token_is_kept(const struct token *token, hlc_time stable);
/* Forgets what it asks of this raft shard alone; TOKEN_ALL_SHARDS: of all. */
#define TOKEN_ALL_SHARDS ((group_id)UINT32_MAX)
void token_drop_raft(struct token *token, group_id shard);
/* Forgets what it asks of that origin in this shard. */
void token_drop_origin(struct token *token, group_id shard, origin_id origin);
/* The time that a replica of this raft shard must have reached; 0 = any. */
hlc_time token_raft_time(const struct token *token, group_id shard);
/* It depends on that write, maybe by way of asking for more than was seen. */
bool token_has(const struct token *token, group_id shard, struct dot dot);
/* Largest time in it. A write of this client must be above: the last writer wins, and the cause
 * must not win over its effect. */
hlc_time token_newest(const struct token *token);

/* True when a replica of `shard`, or several together, with the vector `applied` has all that the
 * token depends on there. Otherwise says what is missing, for the error text and for whom to ask.
 */
bool token_is_covered(const struct token *token,
                      group_id shard,
                      const struct holders *holders,
                      const struct vector *applied,
                      struct dot *out_missing);

/* All that is missing there, by origin, leaving out what is later than `limit`. */
void token_find_missing(const struct token *token,
                        group_id shard,
                        const struct holders *holders,
                        const struct vector *applied,
                        hlc_time limit,
                        struct vector *out_missing);

#define TOKEN_SIZE_MAX (27 + 16 * TOKEN_EXACT_MAX + 12 * TOKEN_OTHERS_MAX)
void token_encode(const struct token *token, struct writer *w);
/* Sets r->failed on anything but what token_encode writes. */
void token_decode(struct reader *r, struct token *out_token);

/* Characters, without a terminator: four for three bytes. */
#define TOKEN_TEXT_MAX (((TOKEN_SIZE_MAX + 8) * 4 + 2) / 3)
size_t token_print(const struct token *token, uint64_t key, char out[TOKEN_TEXT_MAX]);
/* Q_OK, or Q_EPROTO when the text was not made by token_print with this key. The caller refuses a
 * token from the future as well: origin_clock_take with token_newest. */
int token_parse(struct bytes text, uint64_t key, struct token *out_token);

#endif
