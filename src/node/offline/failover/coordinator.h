/* The decisions of `quorate recover zone`: a disaster recovery (control/disaster/recover.h) of the
 * running nodes that have survived the loss of a zone. docs/internals/recover.md has the protocol.
 *
 * The caller works in rounds. It asks every contact for its report, passes on those that arrive,
 * and does what failover_decide says. The coordinator stores nothing, and may be dropped at any
 * moment: the next one learns from the reports how far it has come.
 */
#ifndef Q_NODE_OFFLINE_FAILOVER_COORDINATOR_H
#define Q_NODE_OFFLINE_FAILOVER_COORDINATOR_H

#include "node/offline/failover/order_plan.h"
#include "node/offline/recover/proof.h"

#define FAILOVER_TEXT_SIZE 600
/* How long a node may take to answer again after an order. A start replays the log. */
#define FAILOVER_RESTART_MS 120000

struct failover_options {
    struct cluster_name zone; /* The lost zone. */
    uint64_t attempt;         /* Random. */
    bool allows_loss;         /* Go on without the proof. */
    bool cancels;             /* Only let stopped survivors take part in their cluster again. */
};

enum failover_step {
    FAILOVER_WAIT, /* Begin the next round after a short pause. */
    /* Send `order` to the recipients in turn, until one does not confirm it. Then begin the next
     * round. */
    FAILOVER_SEND,
    FAILOVER_DONE,   /* Every survivor runs in the new cluster, or with `cancels` in the old one. */
    FAILOVER_REFUSED /* `text` has the reason, and the way on. */
};

enum failover_phase { FAILOVER_CHOOSING, FAILOVER_STOPPING, FAILOVER_APPLYING, FAILOVER_RELEASING };

struct zone_failover {
    /* The nodes to ask in the next round. */
    struct failover_survivor contacts[CLUSTER_NODES_MAX];
    size_t contact_count;

    struct buf order; /* Owned. */
    node_id recipients[CLUSTER_NODES_MAX];
    size_t recipient_count;
    char text[FAILOVER_TEXT_SIZE];
    /* The members of the lost zone, as far as reports have shown them. Do not ask those. */
    struct node_set lost;
    node_id awaited; /* The survivor that holds up the phase; NODE_NONE while choosing. */
    enum failover_phase phase;
    bool is_at_risk;       /* The refusal is for want of the proof. */
    bool was_planned;      /* The plan is that of an earlier attempt. */
    size_t released_count; /* The stopped nodes that were found with `cancels`. */

    bool has_plan;            /* The next three are valid. */
    struct recover_plan plan; /* Borrowed from `made`. */
    struct recover_proof proof;
    struct failover_order attempt; /* This attempt's order, with its survivors. */

    /* Private. */
    struct failover_options options;
    struct order_plan made;
    struct buf surveys;
    struct survivor_state *states[CLUSTER_NODES_MAX]; /* Owned: this round's, sorted by node. */
    size_t state_count;
    struct node_set stopped; /* The nodes that were seen with this attempt's STOP order. */
    bool has_begun;
    uint64_t phase_at_ms;
    uint64_t round_at_ms; /* When the previous round ended. */
};

/* The caller owns the result. */
struct zone_failover *failover_new(const struct failover_options *options);
void failover_free(struct zone_failover *failover);

/* Makes the node a contact, or fills in its address. One that is not valid counts as empty. */
void failover_add_contact(struct zone_failover *failover, node_id id, const char *http);
/* Takes a node's report for this round. `http` is where it was asked, or "". Returns false if the
 * report is empty or malformed. */
bool failover_add_report(struct zone_failover *failover, struct bytes report, const char *http);
/* Ends the round. Do not call it again after DONE or REFUSED. */
enum failover_step failover_decide(struct zone_failover *failover, uint64_t now_ms);

#endif
