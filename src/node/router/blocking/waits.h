/* The state of blocking commands on one node, and the functions that only this folder calls.
 *
 * A *waiter* is a blocked command at its client's node. It is registered with its shard's leader
 * over a *channel*; the leader's end of that is a *session*. The leader *grants* a waiter an
 * *attempt*, the command's non-blocking form. A *step* is any request that a waiter sends.
 */
#ifndef Q_NODE_ROUTER_BLOCKING_WAITS_H
#define Q_NODE_ROUTER_BLOCKING_WAITS_H

#include "base/os/timer_heap.h"
#include "db/blocking.h"
#include "node/router/blocking/wait_message.h"
#include "node/router/request/requests.h"

/* Created on first use. */
struct waits {
    /* For this node's clients. */
    struct hash_table waiters;  /* By id. */
    struct hash_table channels; /* By group. */
    struct list all_channels;
    struct list unplaced; /* Waiters that have to find their shard again. */
    struct list held;     /* Waiters whose attempts wait for the end of `holds_pops`. */
    bool holds_pops;      /* See router_hold_pops. */
    /* The timeouts of waiters. The router's sorted list of deadlines would be slow for them,
     * because it is efficient only if nearly all timeouts are equally long. */
    struct timer_heap timers;
    size_t memory;    /* Bytes of all waiters. */
    uint64_t last_id; /* The last number used as an id, an epoch or a timer's rank. */
    /* For struct node_status: the waiters with a timeout, the keys of all waiters, and those keys
     * that XREADGROUP waits for. */
    size_t timed_count;
    size_t key_count;
    size_t group_key_count;

    /* As a leader. */
    struct hash_table sessions; /* By group and node. */
    struct list all_sessions;
    struct hash_table entries; /* The registered waiters, by session and waiter id. */
    struct hash_table queues;  /* Queues of registered waiters, by key. */
    /* Per-key queues of waiters, to be checked for attempts that can be granted. */
    struct list changed;
    struct timer_heap queue_timers; /* When a pending stream entry becomes idle enough to claim. */
    /* Queues of XREAD waiters whose stream has just changed. The new stream entries must be copied
     * before the next log entry is applied, which might delete them. */
    struct list uncaptured;
    /* Owned: copies of recently added stream entries, kept for XREAD waiters that register again
     * (stream_history.h). NULL if this node is keeping none for any shard. */
    struct stream_history *history;

    struct buf loopback; /* Messages to this node itself: size u32, message. */
    uint64_t tick_at_ms; /* Next check of channels and sessions; UINT64_MAX = there are none. */
};

enum waiter_state {
    WAITER_UNPLACED, /* In waits->unplaced. */
    WAITER_LOCATING, /* A read finds the shard, the leader and the meaning of XREAD's "$". */
    WAITER_WAITING,
    WAITER_CHECKING, /* Timed out; a read confirms that no element is there. */
    WAITER_TRYING    /* An attempt is under way, or is held. */
};

struct waiter {
    struct router *router;
    struct node_request *request; /* Borrowed: the client's request. */
    struct blocking blocking;
    struct node_request step; /* The read or attempt that is under way. */
    /* Owned: the write that creates the consumer of a blocked XREADGROUP; NULL = none. */
    struct registration *registration;
    struct hash_link id_link;
    struct list link;             /* In its channel, or in waits->unplaced. */
    struct list held_link;        /* In waits->held. Not used by a child. */
    uint32_t held_key;            /* The key of the held attempt. */
    struct wait_channel *channel; /* NULL = none. */
    /* A waiter whose keys are in several shards has no channel. It has a child for each key, which
     * waits in its place and passes grants on. */
    struct waiter *children; /* Owned: blocking.key_count, or NULL. */
    struct waiter *parent;
    struct waiter *granted; /* The child for which the attempt is under way; NULL = none. */
    /* The reply given to router_unblock during an attempt; sent if the attempt finds nothing. */
    struct buf last_reply;
    /* An XREAD reply that the leader has sent (WAIT_MISSED) in case its stream entries are deleted
     * before the attempt. Only the first is kept; empty = none has come. */
    struct buf missed;
    uint64_t id;
    uint64_t began_ms;
    struct timer timer;
    enum waiter_state state;
    uint32_t blocked_children;
    /* Grants that it has left unused because a key listed earlier in the command had an
     * element. */
    uint8_t deferrals;
    /* It is reading the keys that the command lists before the granted key. */
    bool is_looking;
    bool must_try_all; /* A parent has tried its first key, and must try all keys next. */
    bool is_new;       /* No leader has queued or granted it so far. */
    /* An XREAD that must not register until its connection's earlier commands have run. */
    bool must_follow;
    bool is_blocked; /* The client's request, or a child's parent, was told that it blocks. */
    bool is_expired; /* The timeout has passed. */
    bool is_overdue; /* Timed out while an element was there; ends after one more attempt. */
};

/* This node's waiters of one shard, and their session with its leader. */
struct wait_channel {
    struct router *router;
    struct hash_link bucket_link;
    struct list link;
    struct list waiters;        /* In order of arrival. */
    struct node_request search; /* A read that finds the leader. */
    uint64_t epoch;             /* Identifies the session; each new session has a higher one. */
    uint64_t sent_count;
    uint64_t received_count;
    uint64_t heard_ms;
    uint64_t pinged_ms;
    group_id group;
    node_id leader; /* NODE_NONE = the channel has no session. */
    bool is_searching;
};

/* blocking.c */
struct waits *waits_of(struct router *router);
/* Whether `origin` has lately sent its waiters' messages to this leader through a third node. */
bool waits_may_be_relayed(const struct router *router, node_id origin);
/* Sends a message. If it cannot be sent, the receiver sees a gap in the message numbers and ends
 * the session. */
void waits_send(struct router *router, node_id to, const struct wait_message *message);
/* Schedules a check of channels and sessions within `delay_ms`. */
void waits_tick_within(struct router *router, uint64_t delay_ms);
/* The interval between pings, and the silence after which either side ends a session. */
uint64_t waits_ping_ms(const struct node_context *ctx);
uint64_t waits_silence_ms(const struct node_context *ctx);

/* waiters.c */
struct waiter *waiter_find(struct router *router, uint64_t id);
void waiter_granted(struct waiter *waiter, uint32_t key);
/* Tells the client's request that the waiter will not be served at once. This may free the
 * waiter. */
void waiter_blocked(struct waiter *waiter);
/* Keeps the reply of a WAIT_MISSED for the end of the waiter's next step. Runs no callback. */
void waiter_keep_missed(struct waiter *waiter, struct bytes reply);
/* Handles a WAIT_MISSED. This may free the waiter. */
void waiter_missed(struct waiter *waiter, struct bytes reply);
/* Ends the waiter with an error, because no leader has answered for a request timeout. */
void waiter_cut_off(struct waiter *waiter);
/* Takes the waiter out of its channel, so that it has to find its shard again. */
void waiter_displace(struct waiter *waiter);
/* Continues the waiters that are unplaced, and those that are no longer held. */
void waiters_place(struct router *router);
void waiters_expire(struct router *router);
void waiters_stop(struct router *router);

/* wait_channels.c */
/* The leader that a waiter of the group could register with at once; NODE_NONE = none is known. */
node_id channel_known_leader(struct router *router, group_id group);
/* The node that answered a linearizable read. */
node_id channel_leader_of_read(const struct router *router, const struct node_request *read);
/* Adds the waiter to the group's channel. `leader` is used if the channel has none. */
void channel_join(struct waiter *waiter, group_id group, node_id leader);
void channel_register(struct waiter *waiter);
void channel_leave(struct waiter *waiter);
void channels_receive(struct router *router, node_id from, const struct wait_message *message);
void channels_leader_changed(struct router *router, group_id group, node_id leader);
void channels_peer_lost(struct router *router, node_id peer);
void channels_group_gone(struct router *router, group_id group);
void channels_tick(struct router *router);
/* No waiter may be left. */
void channels_stop(struct router *router);

/* wait_sessions.c */
void sessions_receive(struct router *router, node_id from, const struct wait_message *message);
/* Call it when keys of the group may have migrated to another shard. */
void sessions_note_migration(struct router *router, group_id group);
void sessions_end_group(struct router *router, group_id group);
void sessions_peer_lost(struct router *router, node_id peer);
void sessions_tick(struct router *router);
void sessions_stop(struct router *router);

#endif
