/* Moves the replicas of a leaderless keyspace to the nodes that the caller chooses, and reports
 * when they are in place.
 *
 * DESIGN
 *
 * This serves keyspaces that the planner does not place (CLUSTER_RF_GIVEN). The caller gives the
 * number of shards and the members of each. The steps follow from comparing that with the cluster
 * map: a different shard count takes one RESHARD command that lists all members, each shard with
 * different members takes a TARGET command, and a leaving node is removed once no shard targets it.
 * Each step reads the newest map, so it does not matter which node runs the placement, or whether
 * another has done part of it.
 *
 * The placement ends when the other nodes have the final map too, so that a client can continue at
 * any of them. It does not wait for a node that is disconnected, or silent for a second.
 *
 * If the layout depends on which nodes are alive, the caller supplies a `plan` callback. It is
 * called once every member has either answered or been silent for long enough, so a node that has
 * just died is not chosen.
 *
 * A placement gives up if one of its changes is overwritten, because two conflicting placements
 * would otherwise undo each other forever. It also gives up rather than overwrite a change made
 * after it began, such as a reshard that it had to wait for. The caller chose its layout without
 * knowing of that change, so the layout could take replicas from nodes that were added since. After
 * a timeout, replica moves that have begun continue in the background.
 */
#ifndef Q_COMPAT_COMMON_NODE_MANUAL_PLACEMENT_H
#define Q_COMPAT_COMMON_NODE_MANUAL_PLACEMENT_H

#include "core/cluster/epoch.h"
#include "core/cluster/placement.h"
#include "node/router/map/map_change.h"

/* Half the node count of the largest cluster: two nodes per shard. */
#define MANUAL_PLACEMENT_SHARDS_MAX (CLUSTER_NODES_MAX / 2)

/* One placement in progress. The caller zeroes it, owns it, and keeps it alive until `done` or
 * node_place_cancel. */
struct manual_placement {
    struct cluster_name keyspace;
    /* Up to MANUAL_PLACEMENT_SHARDS_MAX; 0 = only wait until the other nodes have the current
     * map. */
    uint16_t shard_count;
    /* The wanted members, by shard index: at least one node each, without duplicates. */
    struct cluster_members shards[MANUAL_PLACEMENT_SHARDS_MAX];
    uint8_t labels[MANUAL_PLACEMENT_SHARDS_MAX]; /* Shard labels for rendezvous hashing. */
    /* Silent nodes to remove from the cluster besides `leaving`. They must not be in `shards`. */
    size_t evicted_count;
    node_id evicted[CLUSTER_NODES_MAX];
    node_id leaving;      /* Node to remove, not in `shards`; NODE_NONE = none. */
    uint64_t named_at_ms; /* When the removal was requested (eviction_check.h); 0 = now. */
    uint32_t timeout_ms;  /* For the whole placement. */
    /* Optional. Fills in the fields above, except `timeout_ms`. Called once each member has been
     * heard since the start or has been silent for `silence_ms`. Returns Q_OK, Q_EAGAIN to be
     * called again, or an error that ends the placement. Unless it returns Q_OK, it puts the reason
     * into `text`. */
    int (*plan)(struct manual_placement *seating);
    uint32_t silence_ms;
    /* Called once, from a later turn of the node and never from within node_place_replicas. */
    void (*done)(struct manual_placement *seating);
    void *owner; /* For the caller. */

    /* Output. Q_OK: the replicas are in place, and leaving nodes have handed over the data that
     * only they had. Q_EUNAVAILABLE: the map cannot be changed now, or the time ran out. Q_ESTALE:
     * a conflicting placement or a membership change intervened. Q_EINVAL: refused, and nothing was
     * changed. */
    int result;
    char text[CLUSTER_ANSWER_TEXT_MAX]; /* The reason for `result`; empty with Q_OK. */
    /* With Q_ESTALE: a node that was to join a shard but does not answer, or else NODE_NONE. */
    node_id silent;

    /* Private. */
    struct list link; /* In policy->seatings. */
    struct control *control;
    uint64_t began_ms;
    uint64_t deadline_ms;
    uint64_t again_ms;     /* Earliest time of the next step. */
    uint64_t map_version;  /* First map version that includes the last proposed change. */
    uint64_t done_version; /* Map version with the wanted layout; 0 = not reached yet. */
    uint64_t done_at_ms;
    uint64_t probe_at_ms; /* Next liveness probe of `leaving`; 0 = its state is known. */
    bool is_planned;
    bool are_gone; /* The leaving nodes are out of the map, or the wait for that is over. */
    bool is_asking;
    bool has_resharded;
    bool has_told[MANUAL_PLACEMENT_SHARDS_MAX]; /* The shard's TARGET command was accepted. */
    /* The shards' targets as this placement found them or has set them since. */
    uint16_t known_count;
    struct cluster_members known[MANUAL_PLACEMENT_SHARDS_MAX];
    struct node_set holders; /* The nodes that had a replica at some time during this placement. */
    size_t telling; /* Subject of the pending map change: a shard index, or a TELLS_ constant. */
    struct map_change change;
};

/* Returns the shard's label under rendezvous hashing, or its index under modulo placement. */
static inline uint8_t manual_placement_label(const struct cluster_shard *shard)
{
    return (uint8_t)placement_label(&shard->split, shard->index);
}

void node_place_replicas(struct control *control, struct manual_placement *seating);
/* Cancels the placement without calling `done`. Does nothing if it is not in progress. */
void node_place_cancel(struct manual_placement *seating);

/* Gets a shard's target members from the newest map, without guests (guests.h). Returns false if
 * there is no such keyspace or shard. */
bool node_placement_of(const struct node_context *ctx,
                       struct bytes keyspace,
                       uint16_t shard,
                       struct cluster_members *out_members);
/* Does that for each shard, and returns their number. */
uint16_t node_placements_of(const struct node_context *ctx,
                            struct bytes keyspace,
                            struct cluster_members out_members[MANUAL_PLACEMENT_SHARDS_MAX]);

/* policy.c calls these. */
void manual_placement_turn(struct control *control);
uint64_t manual_placement_deadline(const struct control *control);
/* Called when the node has failed and runs no more turns. If the cause is its own removal by a
 * local placement, ends that placement, so that the caller can answer its client before the process
 * exits. */
void manual_placement_end_own_removal(struct control *control);
/* Ends all placements in progress with Q_EUNAVAILABLE. */
void manual_placement_stop(struct control *control);

#endif
