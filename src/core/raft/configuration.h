/* Raft's configuration as a value: the members of a group, and which of them vote.
 *
 * DESIGN
 *
 * A change of voters goes through a joint configuration (section 4.3 of Ongaro's dissertation).
 * While that is in force, every decision needs a majority of the old voters and one of the new
 * voters, so two consecutive configurations can never decide differently. Learners get the log but
 * do not vote. A voter that is to become a learner counts among the old voters until the joint
 * configuration is left; `learners_next` records its future role (as in etcd/raft).
 *
 * A configuration travels as the payload of a RAFT_ENTRY_CONFIG entry. A joint configuration is
 * left by a RAFT_ENTRY_LEAVE entry, whose result follows from the previous configuration. That
 * entry has no payload, so Raft can propose it by itself without owning memory.
 *
 * An empty configuration means "unknown". A replica that was created on receiving messages has it
 * until the log or a snapshot tells it more. It has no quorum.
 */
#ifndef Q_CORE_RAFT_CONFIGURATION_H
#define Q_CORE_RAFT_CONFIGURATION_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "core/raft/log.h"

/* Limit on the lease duration, and so on how long one node's setting can make a new leader wait. */
#define RAFT_LEASE_MS_MAX 2000

/* Invariants (raft_configuration_is_valid):
 * - every list is sorted and distinct, without NODE_NONE;
 * - there are at most REPLICAS_MAX different ids in all;
 * - learners are in no other list;
 * - learners_next are old voters that are not voters;
 * - if there are no voters, all lists are empty;
 * - lease_ms <= RAFT_LEASE_MS_MAX. */
struct raft_configuration {
    node_id voters[VOTERS_MAX];     /* The new voters while joint. */
    node_id old_voters[VOTERS_MAX]; /* Not empty exactly while joint. */
    node_id learners[REPLICAS_MAX];
    node_id learners_next[VOTERS_MAX]; /* Become learners when the joint configuration is left. */
    uint8_t voter_count;
    uint8_t old_voter_count;
    uint8_t learner_count;
    uint8_t learner_next_count;
    uint32_t lease_ms; /* How long a new leader must wait (lease.h); 0 = there are no leases. */
};

/* A member's value in a quorum computation: a match index, a vote or an acknowledged round. */
struct raft_tally {
    node_id id;
    uint64_t value;
};

/* Whether the configuration is empty, which means unknown. */
bool raft_configuration_is_none(const struct raft_configuration *configuration);
bool raft_configuration_is_joint(const struct raft_configuration *configuration);
/* Whether `id` is an old or a new voter, and so votes, may campaign, and counts towards quorums. */
bool raft_configuration_has_voter(const struct raft_configuration *configuration, node_id id);
/* Whether `id` is a voter that remains one when a joint configuration is left. */
bool raft_configuration_keeps_voter(const struct raft_configuration *configuration, node_id id);
/* Whether `id` is an old voter, a new voter or a learner. */
bool raft_configuration_has_member(const struct raft_configuration *configuration, node_id id);
/* Writes all members, sorted, at most REPLICAS_MAX, and returns how many they are. */
size_t raft_configuration_members(const struct raft_configuration *configuration,
                                  node_id out_members[REPLICAS_MAX]);
/* Whether both have the same members in the same roles; lease_ms is not compared. */
bool raft_configuration_equal(const struct raft_configuration *a,
                              const struct raft_configuration *b);
/* Checks the invariants above. Use it on received or stored configurations. */
bool raft_configuration_is_valid(const struct raft_configuration *configuration);

/* Builds a configuration of only the voters 1 to `count`; count <= VOTERS_MAX. */
void raft_configuration_first(struct raft_configuration *out, size_t count);

/* Returns the largest value that a majority of the voters has reached, and while joint also a
 * majority of the old voters. A voter without a tally counts as 0. Returns 0 for an empty
 * configuration. */
uint64_t raft_configuration_agreed(const struct raft_configuration *configuration,
                                   const struct raft_tally *tallies,
                                   size_t count);

/* Computes the configuration to propose on the way from `from` to `target`: `target` itself if the
 * voters stay the same, and otherwise their joint configuration. Returns Q_EINVAL if either is
 * empty or joint, or `target` is invalid; Q_EEXIST if they are equal; Q_ETOOBIG if together they
 * have more than REPLICAS_MAX members. */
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

/* Whether an entry's payload is valid for its kind. Check received entries with it, because the log
 * accepts only valid ones. */
bool raft_entry_is_valid(const struct raft_entry *entry);
/* Updates `configuration` to what is in force after `entry`, which must be valid. Most entries
 * change nothing. */
void raft_configuration_apply(struct raft_configuration *configuration,
                              const struct raft_entry *entry);

#endif
