/* The checker `merged`: verifies values that merge (CRDTs) in leaderless keyspaces.
 *
 * It models a counter that is incremented by one, and a set whose members are added once each and
 * removed at most once. A key's siblings are modelled as such a set: writing a sibling removes
 * those that the writer has read. So are the fields of a hash: a write that adds the field "m7"
 * also sets the field "last" to "w7".
 *
 * It requires:
 * - A quorum read finds everything that a quorum had acknowledged before the read was sent, and
 *   never counts less than an earlier quorum read or increment has shown.
 * - A read at level `causal` or above finds what its client has done, and counts no less than that
 *   client has seen and added.
 * - A removed member stays away: from quorum reads once a quorum has taken or shown its removal,
 *   and from a client's reads at `causal` or above once that client has made or seen it.
 * - "last" is from a write at least as new as that of every other field in the same reply.
 * - At the end, everything acknowledged is there, and nothing that was never requested.
 */
#ifndef Q_SIM_CHECK_MODELS_MERGED_H
#define Q_SIM_CHECK_MODELS_MERGED_H

#include "base/bytes.h"
#include "sim/check/models/causal.h"

#define MERGED_MEMBERS_MAX 512
#define MERGED_NODES_MAX   64

/* The most siblings that one write replaces. */
#define MERGED_REPLACED_MAX 64

enum merged_op { MERGED_INCR, MERGED_GET, MERGED_SADD, MERGED_SREM, MERGED_SMEMBERS };

/* An acknowledged change. */
struct merged_change {
    bool is_done;
    bool is_on_many; /* Acknowledged by a quorum. */
    uint32_t node;   /* The origin of its version. */
    uint64_t time;   /* The time of its version. */
};

struct merged_member {
    uint32_t client;      /* The client that added the member. */
    bool is_leaving;      /* Its removal has been requested. */
    bool is_gone_on_many; /* A quorum has acknowledged or shown its removal. */
    uint32_t gone_for;    /* A bit for each client that has made or seen its removal. */
    struct merged_change added;
    struct merged_change removed;
};

/* The checker's state. Initialize it to zero. */
struct merged {
    bool is_hash;
    uint32_t asked;                    /* Increments sent, whatever their outcome. */
    uint32_t on_many;                  /* Increments acknowledged by a quorum. */
    uint32_t taken[MERGED_NODES_MAX];  /* Acknowledged increments, by origin node. */
    int64_t shown;                     /* The highest count that a quorum has shown. */
    int64_t known[CAUSAL_CLIENTS_MAX]; /* By client: the count that it has seen and added. */
    size_t member_count;
    struct merged_member members[MERGED_MEMBERS_MAX];
};

/* One client's request in flight. */
struct merged_ask {
    enum merged_op op;
    enum causal_level level;
    uint32_t client;
    uint32_t member;       /* SADD, SREM. */
    size_t replaced_count; /* Siblings in the causal context of a write. */
    uint32_t replaced[MERGED_REPLACED_MAX];
    int64_t least;       /* The lowest count that a read may return. */
    size_t member_count; /* Members that existed when the request was sent. */
    bool is_on_many[MERGED_MEMBERS_MAX];
    bool is_gone[MERGED_MEMBERS_MAX]; /* A read must not find the member. */
};

/* Call before a request is sent: completes `ask`. Returns false if there is no room for another
 * member, or no member to remove. */
bool merged_asks(struct merged *merged, struct merged_ask *ask, uint64_t random);
/* Records that the write replaces `siblings`, which an earlier reply listed. Call before
 * merged_asks. */
void merged_replaces(struct merged *merged, struct merged_ask *ask, struct bytes siblings);
/* Checks and records a reply. For a write, `version` is the write's version. */
void merged_answered(struct merged *merged,
                     const struct merged_ask *ask,
                     struct bytes value,
                     struct causal_version version,
                     struct violation *violation);
/* Checks the final quorum reads, GET and SMEMBERS. */
void merged_close(const struct merged *merged,
                  const struct merged_ask *ask,
                  struct bytes value,
                  bool (*survives)(const void *context, uint32_t node),
                  const void *context,
                  struct violation *violation);

#endif
