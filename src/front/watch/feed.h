/* Watching keys: asks all shards of a keyspace what has changed from a position on
 * (node/groups/changes.h), and, when nothing has, waits until something does.
 *
 * A position names, for each shard, the entry of its log to go on from. As text it is
 *
 *     <cluster, 8 hex digits>/<group>:<entry>,<group>:<entry>...
 *
 * and good at every node. In a leaderless keyspace the numbers are those of one copy of the shard,
 * which is named behind each: @<node>.<epoch>. From cluster version 3 on, the keyspace's version
 * and the map's next group follow the cluster, each behind a dot. They reveal shards that came and
 * went since.
 *
 * Changes are read from the nearest replica. That there are none is said only of shards whose
 * leader this node follows or has asked; otherwise the feed ends with the error of that read.
 *
 * What is read is bounded by `count_max`, and what waits is the feed
 * alone: any number of them cost one request for each shard and node (feed_hub.c).
 */
#ifndef Q_FRONT_WATCH_FEED_H
#define Q_FRONT_WATCH_FEED_H

#include "front/session/session.h"
#include "node/context/change_page.h"

/* Most changes of one answer, and longest wait. */
#define FEED_COUNT_MAX     10000
#define FEED_COUNT_DEFAULT 1000
#define FEED_WAIT_MS_MAX   (INT64_C(5) * 60 * 1000)

struct feed_place {
    group_id group;
    uint64_t next; /* Entry to go on from; 0 = from now on. */
    struct change_source source;
};

struct feed {
    /* In. */
    struct front *front;
    keyspace_id keyspace;
    size_t count_max;
    uint64_t wait_ms;
    bool from_first;      /* Without a position it begins at the first entry, not now. */
    bool is_linearizable; /* It asks the leaders, and so finds all that was acknowledged. */
    bool wants_events;    /* Keyspace notifications instead of changes. */
    struct token
        *token; /* Borrowed: what the client has seen is in what it gets; NULL = nothing. */
    /* Called once for each feed_start, maybe from within it. `error`: as a reply has it; empty = it
     * is all in `found`. */
    void (*done)(struct feed *feed, struct bytes error);
    void *owner;
    /* Out. */
    struct buf found; /* Owned: for change_event_read. */
    size_t found_count;
    bool has_missed; /* Changes that cannot be told may have come before these. */

    /* Private. */
    struct buf prefix;         /* Owned. */
    struct feed_place *places; /* Owned. */
    size_t place_count;
    uint64_t keyspace_version; /* When `places` last followed the map; 0 = unknown. */
    group_id next_group;       /* Likewise. */
    size_t at;                 /* The shard that is being asked. */
    uint64_t until_ms;
    struct node_request request;
    enum { FEED_IDLE, FEED_ASKING, FEED_WAITING } state;
    bool asks_leader;   /* The replica here would not answer: it is being replaced, say. */
    bool is_confirming; /* It has found nothing, and asks the leaders that may know more. */
    bool is_stepping;   /* An answer that comes meanwhile is looked at afterwards. */
    bool is_answered;
    uint64_t woken;    /* By the hub, when it had had so many answers; 0 = not since feed_start. */
    bool has_news;     /* WAITING: there is something for it. */
    struct buf answer; /* Owned. */
    struct list link;  /* WAITING: in the hub. */
    struct list poll_link; /* In a session's long polls, if it is one (front/http/long_poll.h). */
};

/* `feed` has its In part, the rest is zero. An empty `position` means from now on. False: that is
 * no position of this cluster, and there is nothing to be freed. */
bool feed_init(struct feed *feed, struct bytes prefix, struct bytes position);
/* Reads what there is from where the last time ended. */
void feed_start(struct feed *feed);
/* It waits for no change any more: `done` is called now, or when the shards have answered. */
void feed_stop_waiting(struct feed *feed);
/* Ends it, whatever it is doing; `done` is not called. */
void feed_deinit(struct feed *feed);
/* Where the next feed_start begins. */
void feed_print_position(const struct feed *feed, struct buf *out);

/* feed_hub.c: calls feed_woken when any shard has changes behind the feed's place, when its time
 * is up, or when a shard cannot be asked (then with an error). */
void feed_hub_wait(struct feed *feed);
/* Whether the hub would know of changes behind that place of the feed, and knows of none. */
bool feed_hub_has_nothing(const struct feed *feed, const struct feed_place *place);
/* Whether the hub's last request to that shard found no leader, or too few replicas. */
bool feed_hub_has_lost(const struct feed *feed, const struct feed_place *place);
/* The hub has heard of entries of that shard which the feed has not read. */
bool feed_hub_is_ahead(const struct feed *feed, const struct feed_place *place);
/* The feed is about keys with another prefix from now on. */
void feed_set_prefix(struct feed *feed, struct bytes prefix);
void feed_woken(struct feed *feed, struct bytes error);

#endif
