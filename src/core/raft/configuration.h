/* Who is a member of a group, and which of them decide: Raft's configuration as a value.
 *
 * DESIGN
 *
 * A change of voters goes through a joint configuration (section 4.3): while it is in force, every
 * decision needs a majority of the old voters and one of the new ones, so that two configurations
 * that follow each other can never decide apart. Learners get the log and decide nothing. A voter
 * that is to become a learner is counted with the old voters until the joint configuration is left;
 * `learners_next` remembers what it will be (as in etcd/raft).
 *
 * A configuration travels as the payload of an entry RAFT_ENTRY_CONFIG. Leaving a joint one is an
 * entry without payload, RAFT_ENTRY_LEAVE: what it leads to follows from what was in force before.
 * Raft proposes it by itself, and so it never owns the memory of a payload.
 *
 * An empty configuration means "not known": that of a replica that was created because somebody
 * sent it messages, until the log or a snapshot tells it more. It has no quorum.
 */
#ifndef Q_CORE_RAFT_CONFIGURATION_H
#define Q_CORE_RAFT_CONFIGURATION_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "core/raft/log.h"

/* The longest that one node's setting can make the others wait after an election. */
#define RAFT_LEASE_MS_MAX 2000

/* Invariants (raft_configuration_is_valid): every list is sorted and distinct, without NODE_NONE;
 * at most REPLICAS_MAX different ids in all; learners are not in any other list; learners_next are
 * old voters that are not voters; nothing but voters may be there without voters, nor learners_next
 * without old voters; lease_ms <= RAFT_LEASE_MS_MAX. */
struct raft_configuration {
    node_id voters[VOTERS_MAX];     /* Of the new half while joint. */
    node_id old_voters[VOTERS_MAX]; /* Not empty: joint. */
    node_id learners[REPLICAS_MAX];
    node_id learners_next[VOTERS_MAX]; /* Become learners when the joint configuration is left. */
    uint8_t voter_count;
    uint8_t old_voter_count;
    uint8_t learner_count;
    uint8_t learner_next_count;
    uint32_t lease_ms; /* What a new leader must wait for (lease.h); 0 = there are no leases. */
};

/* Something that was counted for a member: a match index, a vote, an acknowledged round. */
struct raft_tally {
    node_id id;
    uint64_t value;
};

/* Nothing is known of the members. */
bool raft_configuration_is_none(const struct raft_configuration *configuration);
bool raft_configuration_is_joint(const struct raft_configuration *configuration);
/* In either half: it votes, may campaign, and is counted. */
bool raft_configuration_has_voter(const struct raft_configuration *configuration, node_id id);
/* A voter that will also be one when a joint configuration is left. */
bool raft_configuration_keeps_voter(const struct raft_configuration *configuration, node_id id);
/* A voter of either half or a learner. */
bool raft_configuration_has_member(const struct raft_configuration *configuration, node_id id);
/* Writes all members, sorted, at most REPLICAS_MAX, and returns how many they are. */
size_t raft_configuration_members(const struct raft_configuration *configuration,
                                  node_id out_members[REPLICAS_MAX]);
/* The same members in the same roles; lease_ms is not compared. */
bool raft_configuration_equal(const struct raft_configuration *a,
                              const struct raft_configuration *b);
/* All invariants above. For what comes from outside. */
bool raft_configuration_is_valid(const struct raft_configuration *configuration);

/* Voters 1 to `count` and nobody else; count <= VOTERS_MAX. */
void raft_configuration_first(struct raft_configuration *out, size_t count);

/* The largest value that a majority of the voters has reached, and while joint also a majority of
 * the old ones. Whoever is not among `tallies` counts as 0. 0 when the configuration is empty. */
uint64_t raft_configuration_agreed(const struct raft_configuration *configuration,
                                   const struct raft_tally *tallies,
                                   size_t count);

/* The configuration to propose on the way from `from` to `target`: `target` itself when the voters
 * stay the same, else the joint one of both. Returns Q_OK; Q_EINVAL when either is empty or joint,
 * or target is not valid; Q_EEXIST when nothing differs; Q_ETOOBIG when both together have more
 * than REPLICAS_MAX members. */
int raft_configuration_change(const struct raft_configuration *from,
                              const struct raft_configuration *target,
                              struct raft_configuration *out);
/* Ends a joint configuration; changes nothing when it is not joint. */
void raft_configuration_leave(struct raft_configuration *configuration);

/* u8 counts of voters, old voters, learners and next learners, then their ids, u32 each. When
 * lease_ms is not 0 it follows, u32, and the highest bit of the first count is set. */
#define RAFT_CONFIGURATION_SIZE_MAX (4 + 4 * (3 * VOTERS_MAX + REPLICAS_MAX) + 4)
void raft_configuration_encode(const struct raft_configuration *configuration, struct writer *w);
/* Reads one configuration and leaves what follows. Returns Q_OK, or Q_EPROTO when it is cut off or
 * not valid. An empty one is valid. */
int raft_configuration_decode(struct reader *r, struct raft_configuration *out);

/* True when kind and payload of an entry belong together. For entries from outside: the log takes
 * no others. */
bool raft_entry_is_valid(const struct raft_entry *entry);
/* What is in force after `entry`, given what was before; most entries change nothing. The entry
 * must be valid. */
void raft_configuration_apply(struct raft_configuration *configuration,
                              const struct raft_entry *entry);

#endif
