/* Moves Redis clients off a node that can no longer serve them.
 *
 * DESIGN
 *
 * Sentinel clients stay on their master until they are told of a new one or their connection
 * breaks. Some client libraries react to only one of these signals, so both are given:
 * - Each node notifies its own subscribers when its answer to "who is the master" changes
 *   (front/resp/cluster/sentinel.h). No node depends on another node for this.
 * - A node that has not heard from a majority for a while is isolated. It stops calling itself
 *   master, and closes the standalone connections that need a leader
 *   (front/resp/cluster/isolation.h).
 *
 * A zone failover restarts the survivors, and so closes the subscriptions on which the clients of a
 * silent master depend. A node cannot tell a client that subscribes again from a new one. So it
 * announces its master to all subscribers a few times, until the slowest have returned.
 *
 * An election alone isolates no node, because the nodes keep hearing from each other during it.
 */
#ifndef Q_FRONT_SESSION_FAILOVER_H
#define Q_FRONT_SESSION_FAILOVER_H

#include "base/ids.h"

#include <stdbool.h>
#include <stddef.h>

struct front;
struct node;

/* How long a peer must be silent to count as unreachable. Peers are probed once a second, so a
 * shorter silence means nothing. */
#define FAILOVER_SILENCE_MS 2000
/* After such a silence the peers are probed again and get this long to answer, because this node
 * itself may have stalled. */
#define FAILOVER_CONFIRM_MS 500

/* The delay between a change of master and the events that announce it. Clients whose connection
 * broke reconnect during the delay; ioredis gives up for good if an event arrives while it is
 * connecting. A master that stops in an orderly way still has its clients, and waits for the
 * events. Those have no delay. */
#define FAILOVER_ANNOUNCE_MS 1000

/* How many of the names that clients use for the master are remembered. Client libraries ignore
 * events about any other name. */
#define FAILOVER_NAMES_MAX 16
#define FAILOVER_NAME_SIZE 128

/* Zero-initialise. */
struct failover {
    node_id master;    /* The last known master. */
    node_id announced; /* The last master announced in events. */
    node_id leader;    /* The last known leader of the master's shard. */
    uint64_t leader_since_ms;
    /* Changes of `master`. A change is announced only to earlier subscribers. */
    uint64_t change_count;
    uint64_t announce_at_ms; /* 0 = nothing is to be announced. */
    unsigned reminders_left; /* Announcements that are owed after a zone failover. */
    uint64_t remind_at_ms;   /* When the next one is due; 0 = none, or no master is known yet. */
    uint64_t check_at_ms;    /* When the peers are checked next. */
    uint64_t doubt_at_ms;    /* Since when no majority is heard; 0 = a majority is heard. */
    bool is_isolated;
    char names[FAILOVER_NAMES_MAX][FAILOVER_NAME_SIZE]; /* A ring buffer. */
    size_t name_count;                                  /* Names ever added. */
};

/* When to announce a master that has changed now. A former master that hangs or stops still counts
 * as up, and is replaced up to `silence_ms` after the election. Its clients should not wait longer
 * for that, so the delay then counts from the election. */
static inline uint64_t failover_announce_time(const struct failover *failover,
                                              bool is_former_up,
                                              uint64_t silence_ms,
                                              uint64_t now_ms)
{
    const uint64_t after_election_ms = failover->leader_since_ms + FAILOVER_ANNOUNCE_MS;
    const bool follows_election = is_former_up && now_ms < after_election_ms + silence_ms;
    return follows_election ? after_election_ms : now_ms + FAILOVER_ANNOUNCE_MS;
}

void failover_turn(struct front *front, uint64_t now_ms);
/* When failover_turn must run next; UINT64_MAX = no deadline. */
uint64_t failover_deadline(const struct failover *failover);

/* Whether member `id` was heard from recently, by the time limit that decides isolation. */
bool failover_hears(const struct node *node, node_id id);
/* Whether the node is isolated. Turns false as soon as the node hears from a majority again. */
bool failover_is_isolated(const struct front *front);

#endif
