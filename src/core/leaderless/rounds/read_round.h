/* One read: which replicas to ask, and which version to return.
 *
 * One replica may lack writes that the client has seen. Even the newest version in a majority is
 * not enough, because a later read could miss a write that reached only a minority. So a read
 * collects answers until they suffice for its level and cover its token. At `quorum` and `all` it
 * then writes the chosen version back until enough replicas hold it (read repair).
 *
 *   begin ──> Q_EUNAVAILABLE
 *     │
 *   WAITS ──> [enough answers] ──> [they cover the token] ──> chosen ──> [enough hold it] ──> DONE
 *     │                               no: ask all replicas        no: write it back, and wait
 *     └──> at the deadline UNAVAILABLE, or UNSATISFIED: `missing` is a write that none had
 *
 * Replicas answer with V and the version's dot, which serves as a digest; one also sends the value.
 * A `causal` read asks one replica, and the others only if that one does not cover the token. A
 * write-back is the same request with the version attached. Answers carry the version of the
 * cluster map, and quorums are counted by the newest.
 *
 * The newest version is chosen, unless a replica lacks it although its V covers it. That replica
 * has purged a later tombstone, so the version is dead. For a CRDT (crdt.h), the answer that
 * includes all others is chosen. While there is none, this node merges the others' answers and is
 * asked again.
 *
 * The caller owns the struct, and keeps each node's answered value until the end.
 */
#ifndef Q_CORE_LEADERLESS_ROUNDS_READ_ROUND_H
#define Q_CORE_LEADERLESS_ROUNDS_READ_ROUND_H

#include "core/leaderless/token.h"
#include "core/leaderless/version.h"

/* A question without an answer, or with one that is not enough, is asked again. */
#define READ_ROUND_RETRY_MS 50

/* What to send to a replica. */
struct read_ask {
    node_id node;
    uint32_t number;   /* The answer repeats it. */
    bool wants_value;  /* Or the dot is enough. */
    bool is_writeback; /* The chosen version comes with it: log, apply, then answer. */
    node_id takes_in;  /* NODE_NONE, or whose answer comes with it, likewise. */
};

struct read_answer {
    node_id node;
    uint32_t number;
    uint64_t map_version;
    const struct vector *applied; /* V, as of when the version was read. */
    struct version version;       /* Zeroed = none. */
    const struct vector *state;   /* The writes in a value that merges; NULL = it does not. */
    bool has_value;
};

struct read_place {
    node_id node;
    uint32_t asked;       /* Number of the last question; 0 = none. */
    uint32_t answered;    /* The largest that was answered. */
    uint32_t sent_number; /* The caller's: the last question that it did not hold back. */
    uint64_t sent_at_ms;  /* The time of that question. */
    uint64_t asked_at_ms;
    struct version version; /* The newest that it has answered with, ... */
    struct vector state;    /* ... and the writes that are in it. */
    uint64_t taken_in_at_ms;
    bool has_value;
    bool is_wanted; /* Ask it at once for the value. */
    bool is_told;   /* A write-back was sent. */
    bool holds;     /* The chosen version, or has had a newer one. */
};

struct read_round {
    enum leaderless_level level;
    group_id shard;
    const struct token *token; /* Borrowed until the end. */
    uint64_t deadline_ms;
    uint64_t map_version; /* Newest that was heard of. */
    bool is_wide;         /* All replicas are asked ... */
    bool is_short;        /* ... and again, because the answers do not cover the token. */
    bool is_merged;       /* The value is one that merges ... */
    bool is_split;        /* ... and no answer has everything. */
    bool is_chosen;
    struct version chosen;
    struct vector chosen_state; /* When it merges: the writes that are in it. */
    node_id source;     /* Whose answer has the value; NODE_NONE for a tombstone or nothing. */
    struct dot missing; /* What no answer covered. */
    struct vector seen; /* V of all answers together. */
    struct vector lack; /* V of the answers that had nothing for the key. */
    size_t place_count;
    struct read_place places[REPLICAS_MAX]; /* Last: not initialised beyond the count. */
};

enum read_outcome { READ_WAITS, READ_DONE, READ_NEEDS_MAP, READ_UNAVAILABLE, READ_UNSATISFIED };

/* Q_OK, Q_EUNAVAILABLE when fewer replicas are live than the level needs, Q_ESTALE when the holders
 * are from an older map than the token: fetch it first. */
int read_round_begin(struct read_round *round,
                     enum leaderless_level level,
                     group_id shard,
                     const struct token *token,
                     const struct holders *holders,
                     uint64_t deadline_ms);
/* The next question that is due, or false. Call it until then, after each event and when time has
 * moved. This node is asked like any other. */
bool read_round_next(struct read_round *round,
                     const struct holders *holders,
                     uint64_t now_ms,
                     struct read_ask *out_ask);
/* False: nothing new, or less than that replica has answered before. */
bool read_round_answered(struct read_round *round, const struct read_answer *answer);
/* After each event, a new map and at the deadline. DONE: `chosen`, from `source`. */
enum read_outcome read_round_decide(struct read_round *round,
                                    const struct holders *holders,
                                    uint64_t now_ms);

#endif
