/* Puts the replicas of a leaderless keyspace where its owner wants them, and tells when they are.
 *
 * DESIGN
 *
 * For keyspaces whose replicas somebody else than the planner places (CLUSTER_RF_GIVEN). The owner
 * says how many shards there are to be and who has each; what has to be done for that follows from
 * the cluster map, step by step: another number of shards is one RESHARD with all new seats, other
 * members of a shard are a TARGET each, a node that is to go leaves when no shard wants it any
 * more. Each step looks at the newest map, so it does not matter which node asks, or who else has
 * done a part of it.
 *
 * It ends when the other nodes have that map too, so that a client may go on at any of them. A node
 * that is disconnected, or silent for a second, is not waited for.
 *
 * An owner whose wish depends on who is alive gives a `plan`: it is called when every member has
 * either answered or been silent for long enough, so a node that died a moment ago is not counted
 * on.
 *
 * Whoever finds that another one has changed what was done here gives up: two that want different
 * things would go on for ever. A wish also gives up before it overwrites a change that was made
 * after it, such as a reshard that it had to wait for: that would unseat nodes it did not know of.
 *
 * When the time is over, what was begun goes on without anybody who waits for it.
 */
#ifndef Q_COMPAT_COMMON_NODE_MANUAL_PLACEMENT_H
#define Q_COMPAT_COMMON_NODE_MANUAL_PLACEMENT_H

#include "core/cluster/placement.h"
#include "node/router/map_change.h"

/* Two nodes for each, in the largest cluster. */
#define MANUAL_PLACEMENT_SHARDS_MAX (CLUSTER_NODES_MAX / 2)

/* One wish under way. The caller owns it, zeroed, and keeps it until `done` or node_place_cancel.
 */
struct manual_placement {
    struct cluster_name keyspace;
    /* Up to MANUAL_PLACEMENT_SHARDS_MAX; 0 = only wait until the others have the map. */
    uint16_t shard_count;
    /* By index: at least one node each, none twice in a shard. */
    struct cluster_members shards[MANUAL_PLACEMENT_SHARDS_MAX];
    uint8_t labels[MANUAL_PLACEMENT_SHARDS_MAX]; /* By index, if the placement is rendezvous. */
    /* Silent nodes that are to leave the cluster as well, and are in no shard. */
    size_t evicted_count;
    node_id evicted[CLUSTER_NODES_MAX];
    node_id leaving;      /* Is to leave the cluster, and in no shard; NODE_NONE = nobody. */
    uint64_t named_at_ms; /* When a client asked for that (eviction_check.h); 0 = now. */
    uint32_t timeout_ms;  /* For all of it. */
    /* NULL, or fills in all the above but the time-out, once each member has been heard anew or has
     * been silent for `silence_ms`. Returns Q_OK; Q_EAGAIN to be called again; or the result. The
     * last two put the reason into `text`. */
    int (*plan)(struct manual_placement *seating);
    uint32_t silence_ms;
    /* Called once, from a later turn of the node and never from within node_place_replicas. */
    void (*done)(struct manual_placement *seating);
    void *owner; /* For the caller. */

    /* Out. Q_OK: it is so, and who left has passed on what only it had; Q_EUNAVAILABLE: the map
     * cannot be changed now, or it takes longer; Q_ESTALE: another one wants it differently,
     * or the members have changed meanwhile; Q_EINVAL: refused, and nothing was changed. */
    int result;
    char text[CLUSTER_ANSWER_TEXT_MAX]; /* A sentence that says why; empty with Q_OK. */

    /* Private. */
    struct list link; /* In policy->seatings. */
    struct control *control;
    uint64_t began_ms;
    uint64_t deadline_ms;
    uint64_t again_ms;     /* After a try that came to nothing. */
    uint64_t map_version;  /* An older map does not know yet what was done. */
    uint64_t done_version; /* The map in which all is as wanted; 0 = not yet. */
    uint64_t done_at_ms;
    uint64_t probe_at_ms; /* The next question to `leaving`; 0 = its state is known. */
    bool is_planned;
    bool are_gone; /* Those who leave are not in the map any more, or not waited for. */
    bool is_asking;
    bool has_resharded;
    bool has_told[MANUAL_PLACEMENT_SHARDS_MAX]; /* A TARGET for it was taken. */
    /* The shards' targets as the wish found them, or has set them since. */
    uint16_t known_count;
    struct cluster_members known[MANUAL_PLACEMENT_SHARDS_MAX];
    size_t telling; /* What the change under way is about: a shard by index. */
    struct map_change change;
};

/* The shard's label if its placement is rendezvous, and its index if that is mod. */
static inline uint8_t manual_placement_label(const struct cluster_shard *shard)
{
    return (uint8_t)placement_label(&shard->split, shard->index);
}

void node_place_replicas(struct control *control, struct manual_placement *seating);
/* The caller lost interest: `done` will not be called. Of one that is not under way, nothing
 * happens. */
void node_place_cancel(struct manual_placement *seating);

/* The members of a shard as the newest map has them, in force or about to be; false when there is
 * no such keyspace or shard. */
bool node_placement_of(const struct node_context *ctx,
                       struct bytes keyspace,
                       uint16_t shard,
                       struct cluster_members *out_members);

/* policy.c calls these. */
void manual_placement_turn(struct control *control);
uint64_t manual_placement_deadline(const struct control *control);
/* The node has failed and makes no more turns. If that is because it has left the cluster as a wish
 * here asked, the wish ends, so that its owner can answer before the process does. */
void manual_placement_end_own_removal(struct control *control);
/* All that is under way ends with Q_EUNAVAILABLE. */
void manual_placement_stop(struct control *control);

#endif
