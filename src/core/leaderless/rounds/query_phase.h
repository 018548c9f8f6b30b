/* The query phase of a leaderless write: a read that finds what the key holds, and the time that
 * the write must be stamped above.
 *
 * DESIGN
 *
 * A removal, a reset or a type check is computed from the coordinator's replica, and that replica
 * may lack writes that the request must cover: those in the client's token and, at `quorum` and
 * `all`, every write acknowledged at those levels. So the coordinator first asks the other replicas
 * for the key, and merges their answers into its own.
 *
 * At `quorum` and `all` every write does so, and is stamped above the newest version of all
 * answers. This is the first phase of ABD (Attiya, Bar-Noy and Dolev 1995; Lynch and Shvartsman
 * 1997 for several writers), and makes the key a linearizable register whatever the clocks say. A
 * purged deletion is in no answer, but it is below the stable time, and every new stamp is above
 * that.
 *   WAITS --> [as many answers as the level needs] --> [they cover the token] --> DONE
 *     |                                                  no: DONE when no live replica owes an
 *     +--> UNAVAILABLE at the deadline                   answer, or at patience_until_ms
 *
 * Unlike a read (read_round.h), the phase chooses no version, writes nothing back, and does not
 * fail for an uncovered token: causal writes stay available in a partition. The write then lists
 * the missing time ranges, so that it also applies to them (cover.h).
 */
#ifndef Q_CORE_LEADERLESS_ROUNDS_QUERY_PHASE_H
#define Q_CORE_LEADERLESS_ROUNDS_QUERY_PHASE_H

#include "core/leaderless/holders.h"

/* Interval at which an unanswered question is repeated. */
#define QUERY_PHASE_RETRY_MS 50

struct query_phase {
    enum leaderless_level level;
    uint64_t patience_until_ms; /* Until then, also wait for live replicas beyond the level. */
    uint64_t deadline_ms;
    uint64_t map_version; /* Newest map version in any answer. */
    uint64_t due_at_ms;   /* When to ask the silent replicas again. */
    bool wants_values;    /* Ask for values, not only versions. */
    hlc_time newest;      /* Time of the key's newest version in any answer. */
    struct vector seen;   /* The merged version vectors (V) of all answers. */
    struct vector common; /* The writes that the V of every answer covers. */
    size_t answered_count;
    node_id answered[REPLICAS_MAX];
};

enum query_phase_outcome { QUERY_PHASE_WAITS, QUERY_PHASE_DONE, QUERY_PHASE_UNAVAILABLE };

struct query_answer {
    node_id node;
    uint64_t map_version;
    const struct vector *applied; /* V, as of when the version was read. */
    hlc_time time;                /* Time of the key's version; 0 = there is none. */
};

/* The coordinator's own replica has to answer like the others. */
void query_phase_begin(struct query_phase *round,
                       enum leaderless_level level,
                       uint64_t patience_until_ms,
                       uint64_t deadline_ms);
/* True when every live replica that has not answered is to be asked now. */
bool query_phase_is_due(struct query_phase *round, uint64_t now_ms);
/* Call when an answer has an unknown version. The remaining replicas are then asked for the value
 * too. */
void query_phase_want_values(struct query_phase *round);
bool query_phase_has(const struct query_phase *round, node_id node);
/* Records an answer. The coordinator must already have merged that replica's value, unless the
 * write replaces it. */
void query_phase_answered(struct query_phase *round, const struct query_answer *answer);
/* `is_covered`: the coordinator's V and `seen` together cover the client's token. */
enum query_phase_outcome query_phase_decide(const struct query_phase *round,
                                            const struct holders *holders,
                                            bool is_covered,
                                            uint64_t now_ms);

#endif
