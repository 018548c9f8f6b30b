/* Moves Redis clients off a node that can no longer serve them.
 *
 * DESIGN
 *
 * Sentinel clients stay on their master until they are told of another one, or their connection
 * breaks. Some libraries follow only one of the two signals, so there are both:
 *
 * - Each node tells its own subscribers when its answer to "who is the master" changes
 *   (front/resp/cluster/sentinel.h). No node depends on another one for that.
 * - A node that has not heard a majority for a while is isolated. It stops calling itself master,
 *   and ends the stand-alone connections that need a leader (front/resp/cluster/isolation.h).
 *
 * An election alone isolates nobody, because the nodes hear each other meanwhile.
 */
#ifndef Q_FRONT_SESSION_FAILOVER_H
#define Q_FRONT_SESSION_FAILOVER_H

#include "base/ids.h"

#include <stdbool.h>
#include <stddef.h>

struct front;
struct node;

/* Peers are asked for a sign of life every second, so a shorter silence means nothing. */
#define FAILOVER_SILENCE_MS 2000
/* Then they are asked once more. This node may have been the one that stood still. */
#define FAILOVER_CONFIRM_MS 500

/* Between a change of the master and its events. Clients whose connection broke reconnect
 * meanwhile, and ioredis gives up for good if an event arrives while it is connecting. */
#define FAILOVER_ANNOUNCE_MS 1000

/* Names that clients use for the master. Libraries ignore events about any other name. */
#define FAILOVER_NAMES_MAX 16
#define FAILOVER_NAME_SIZE 128

/* Zeroed at the start. */
struct failover {
    node_id master;          /* The last one that was known, ... */
    node_id announced;       /* ... and the last one in events. */
    uint64_t change_count;   /* Of `master`. Only who subscribed before a change is told of it. */
    uint64_t announce_at_ms; /* 0 = nothing is to be announced. */
    uint64_t check_at_ms;    /* The next look at the peers. */
    uint64_t doubt_at_ms;    /* Since when no majority is heard; 0 = one is. */
    bool is_isolated;
    char names[FAILOVER_NAMES_MAX][FAILOVER_NAME_SIZE]; /* A ring. */
    size_t name_count;                                  /* Ever. */
};

void failover_turn(struct front *front, uint64_t now_ms);
/* UINT64_MAX = none. */
uint64_t failover_deadline(const struct failover *failover);

/* Whether that member was heard lately, by the measure that decides on isolation. */
bool failover_hears(const struct node *node, node_id id);
/* Whether the node has stayed without a majority. False as soon as it hears one again. */
bool failover_is_isolated(const struct front *front);

#endif
