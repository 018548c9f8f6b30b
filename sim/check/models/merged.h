/* The judge of values that merge, in leaderless keyspaces: a counter to which ones are added, and a
 * set of members that are put in once each, and taken out at most once. Siblings are such a set:
 * who writes one takes out those that it has read. So are the fields of a hash; who adds "m7" there
 * sets the field "last" to "w7" with it.
 *
 * Demanded:
 * - a quorum read finds all that a quorum had taken before it was asked for, and is never below
 *   what another one had shown
 * - a bound read (`causal` and above) finds what its client has done, and counts no less than it
 * has seen and added
 * - "last" is of no older write than any other field that is read with it
 * - in the end everything is there that was acknowledged, and nothing that was not asked for
 */
#ifndef Q_SIM_CHECK_MODELS_MERGED_H
#define Q_SIM_CHECK_MODELS_MERGED_H

#include "base/bytes.h"
#include "sim/check/models/causal.h"

#define MERGED_MEMBERS_MAX 512
#define MERGED_NODES_MAX   64

/* Siblings that one write replaces. */
#define MERGED_REPLACED_MAX 64

enum merged_op { MERGED_INCR, MERGED_GET, MERGED_SADD, MERGED_SREM, MERGED_SMEMBERS };

/* An acknowledged change. */
struct merged_change {
    bool is_done;
    bool is_on_many; /* ... by a quorum. */
    uint32_t node;   /* Who took it, ... */
    uint64_t time;   /* ... and its stamp. */
};

struct merged_member {
    uint32_t client; /* Who has put it in. */
    bool is_leaving; /* Somebody has asked to take it out. */
    struct merged_change added;
    struct merged_change removed;
};

/* Zeroed: nothing was done. */
struct merged {
    bool is_hash;
    uint32_t asked;                    /* Ones, whatever became of them, ... */
    uint32_t on_many;                  /* ... those that a quorum has taken, ... */
    uint32_t taken[MERGED_NODES_MAX];  /* ... and those that one node has. */
    int64_t shown;                     /* The most that a quorum read has found. */
    int64_t known[CAUSAL_CLIENTS_MAX]; /* What a client has seen and added. */
    size_t member_count;
    struct merged_member members[MERGED_MEMBERS_MAX];
};

/* What is under way of one client. */
struct merged_ask {
    enum merged_op op;
    enum causal_level level;
    uint32_t client;
    uint32_t member;       /* SADD, SREM. */
    size_t replaced_count; /* Siblings: those in the context of a write. */
    uint32_t replaced[MERGED_REPLACED_MAX];
    int64_t least;       /* Of a read: what it must count, as of when it was asked for. */
    size_t member_count; /* ... and the members that there were. */
    bool is_on_many[MERGED_MEMBERS_MAX];
};

/* Fills in what a deed is about. False: there is no room for another member, or none to take out.
 */
bool merged_asks(struct merged *merged, struct merged_ask *ask, uint64_t random);
/* The write replaces the siblings that an answer has: before merged_asks. */
void merged_replaces(struct merged *merged, struct merged_ask *ask, struct bytes siblings);
/* An answer; `version` is that of a change. */
void merged_answered(struct merged *merged,
                     const struct merged_ask *ask,
                     struct bytes value,
                     struct causal_version version,
                     struct violation *violation);
/* Quorum reads of the end: GET and SMEMBERS. */
void merged_close(const struct merged *merged,
                  const struct merged_ask *ask,
                  struct bytes value,
                  bool (*survives)(const void *context, uint32_t node),
                  const void *context,
                  struct violation *violation);

#endif
