/* Lets a user of the console's lab, a demonstration of Raft, hold the election timers of a group,
 * make them run out, or switch pre-vote off. These commands are called *orders*, and apply only to
 * the group whose events are being recorded (trace.h). Only `quorate dev` starts such a recording;
 * without one, none of this runs.
 *
 * The orders are read before each message of that group, not just once a turn. So if several nodes
 * are told to time out at once, none hears of another's campaign before it has begun its own.
 */
#ifndef Q_NODE_RAFT_INSPECT_TIMER_CONTROL_H
#define Q_NODE_RAFT_INSPECT_TIMER_CONTROL_H

#include "node/parts.h"

#include <stdbool.h>
#include <stdint.h>

struct replica;

struct timer_orders {
    uint8_t timeout_count; /* Each change of it makes the election timer run out. */
    bool holds;            /* No timeout happens by itself. */
    bool skips_pre_vote;
};

struct timer_order_source {
    const void *context; /* Borrowed for the life of the node. */
    struct timer_orders (*read)(const void *context);
};

struct timer_control {
    struct timer_order_source source;
    struct timer_orders done; /* The orders that were carried out last. */
    bool has_fired;           /* The current tick's timeout was caused by an order. */
    /* The election deadline that replaced one that was due during the hold; 0 = none. */
    uint64_t postponed_to_ms;
};

/* Timeouts that were ordered before this call are not carried out. */
void timer_control_init(struct timer_control *control, struct timer_order_source source);
/* Call it before each turn, so that an idle replica sees new orders too. */
void timer_control_poll(struct groups *groups);

/* The functions below ignore replicas that are not recorded. */

/* Whether the replica has orders that are not carried out yet. It must then tick before it gets a
 * message. */
bool timer_control_has_orders(const struct replica *replica);
/* Call it before each raft_tick. */
void timer_control_apply(struct replica *replica);
/* Whether the lab holds the replica's timers. */
bool timer_control_holds(const struct replica *replica);
/* Whether its election timer has run out during the hold, and nothing has restarted it. */
bool timer_control_is_overdue(const struct replica *replica);

#endif
