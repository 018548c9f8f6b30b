/* One leaderless read: which replicas to ask, and which version to return.
 *
 * One replica may lack writes that the client has seen. Even the newest version in a majority is
 * not enough, because a later read could miss a write that reached only a minority. So a read
 * collects answers until they suffice for its level and cover its causal token. At `quorum` and
 * `all` it then writes the chosen version back until enough replicas hold it (read repair).
 *   begin --> Q_EUNAVAILABLE
 *     |
 *   WAITS --> [enough answers] --> [they cover the token] --> chosen --> [enough hold it] --> DONE
 *     |                               no: ask all replicas        no: write it back, and wait
 *     +--> at the deadline UNAVAILABLE, or UNSATISFIED: `missing` is a write that none had
 *
 * Replicas answer with their version vector V and the version's dot (write id), which serves as a
 * digest; one replica also sends the value. A `causal` read asks one replica, and the others only
 * if that one does not cover the token. A write-back is the same request with the version attached.
 * Answers carry the version of the cluster map, and quorums are counted by the newest map.
 *
 * The newest version is chosen, unless a replica lacks it although its V covers it. That replica
 * has purged a later tombstone, so the version is dead. For a CRDT (crdt.h), the answer that
 * includes all others is chosen. While there is none, this node merges the other answers into its
 * own replica, and then answers again itself.
 *
 * The caller owns the struct, and keeps each node's answered value until the end.
 */
#ifndef Q_CORE_LEADERLESS_ROUNDS_READ_ROUND_H
#define Q_CORE_LEADERLESS_ROUNDS_READ_ROUND_H

#include "core/leaderless/token.h"
#include "core/leaderless/version.h"

/* Interval at which a question without a sufficient answer is repeated. */
#define READ_ROUND_RETRY_MS 50

/* What to send to a replica. */
struct read_ask {
    node_id node;
    uint32_t number;   /* The answer repeats it. */
    bool wants_value;  /* If false, the dot is enough. */
    bool is_writeback; /* Attach the chosen version. The replica logs and applies it first. */
    node_id takes_in;  /* Attach this node's answer, to be merged first; or NODE_NONE. */
};

struct read_answer {
    node_id node;
    uint32_t number;
    uint64_t map_version;
    const struct vector *applied; /* V, as of when the version was read. */
    struct version version;       /* Zeroed = none. */
    const struct vector *state;   /* A CRDT's `seen` vector; NULL for a plain value. */
    bool has_value;
};

struct read_place {
    node_id node;
    uint32_t asked;       /* Number of the last question; 0 = none. */
    uint32_t answered;    /* Highest question number that was answered. */
    uint32_t sent_number; /* For the caller: the last question that it really sent. */
    uint64_t sent_at_ms;  /* When that question was sent. */
    uint64_t asked_at_ms;
    struct version version; /* The newest version that the replica has answered with. */
    struct vector state;    /* That version's `seen` vector, if it is a CRDT. */
    uint64_t taken_in_at_ms;
    bool has_value;
    bool is_plain;  /* That version is not a CRDT. */
    bool is_wanted; /* Ask the replica for the value at once. */
    bool is_told;   /* A write-back was sent. */
    bool holds;     /* The replica has the chosen version, or has had a newer one. */
};

struct read_round {
    enum leaderless_level level;
    group_id shard;
    const struct token *token; /* Borrowed until the end. */
    uint64_t deadline_ms;
    uint64_t map_version; /* Newest map version in any answer. */
    bool is_wide;         /* All replicas are asked. */
    bool is_short;        /* Questions are repeated, because the answers do not cover the token. */
    bool is_merged;       /* The value is a CRDT. */
    bool is_split;        /* No answer includes all the others. */
    bool is_chosen;
    bool is_chosen_plain; /* Some answers are CRDTs, but the chosen one is not. */
    struct version chosen;
    struct vector chosen_state; /* The chosen CRDT's `seen` vector. */
    node_id source; /* The node whose answer has the value; NODE_NONE for a tombstone or no key. */
    struct dot missing; /* A write in the token that no answer covered. */
    struct vector seen; /* V of all answers together. */
    struct vector lack; /* V of the answers that had nothing for the key. */
    size_t place_count;
    struct read_place places[REPLICAS_MAX]; /* Must be last: not initialised beyond the count. */
};

enum read_outcome { READ_WAITS, READ_DONE, READ_NEEDS_MAP, READ_UNAVAILABLE, READ_UNSATISFIED };

/* Returns Q_EUNAVAILABLE if fewer replicas are live than the level needs. Returns Q_ESTALE if
 * `holders` is from an older map than the token; the caller must then fetch the map first. */
int read_round_begin(struct read_round *round,
                     enum leaderless_level level,
                     group_id shard,
                     const struct token *token,
                     const struct holders *holders,
                     uint64_t deadline_ms);
/* Returns true and the next question that is due. After each event and tick, call it until it
 * returns false. This node is asked like any other. */
bool read_round_next(struct read_round *round,
                     const struct holders *holders,
                     uint64_t now_ms,
                     struct read_ask *out_ask);
/* Records an answer. Returns false if it is not new, or older than that replica's previous
 * answer. */
bool read_round_answered(struct read_round *round, const struct read_answer *answer);
/* Call after each event, after a new map, and at the deadline. With READ_DONE, the result is
 * `chosen`, and `source` has its value. */
enum read_outcome read_round_decide(struct read_round *round,
                                    const struct holders *holders,
                                    uint64_t now_ms);

#endif
