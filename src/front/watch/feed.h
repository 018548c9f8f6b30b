/* A change feed: reads the changes of a keyspace from a given position on, by asking all its shards
 * (node/groups/changes.h). If nothing has changed, the feed waits until something does.
 *
 * A position names, for each shard, the log entry to continue from. It is valid on every node. As
 * text it is
 *     <cluster, 8 hex digits>/<group>:<entry>,<group>:<entry>...
 *
 * In a leaderless keyspace the entry numbers belong to one replica of the shard, which is named
 * after each number as @<node>.<epoch>. The keyspace's version and the map's next group id follow
 * the cluster, each after a dot. From these two, the feed can tell whether a shard was both created
 * and removed since the position was made.
 *
 * Changes are read from the nearest replica. "No changes" is reported only for shards whose leader
 * this node follows or has asked; otherwise the feed ends with the error of that read.
 *
 * `count_max` bounds the size of an answer. Waiting feeds share their requests: any number of them
 * cost one request per shard on each node (feed_hub.c).
 */
#ifndef Q_FRONT_WATCH_FEED_H
#define Q_FRONT_WATCH_FEED_H

#include "front/session/session.h"
#include "node/context/change_page.h"

/* The most changes in one answer, and the longest wait. */
#define FEED_COUNT_MAX     10000
#define FEED_COUNT_DEFAULT 1000
#define FEED_WAIT_MS_MAX   (INT64_C(5) * 60 * 1000)

struct feed_place {
    group_id group;
    uint64_t next; /* The entry to continue from; 0 = from now on. */
    struct change_source source;
};

struct feed {
    /* Set by the caller. */
    struct front *front;
    keyspace_id keyspace;
    size_t count_max;
    uint64_t wait_ms;
    bool from_first;       /* Without a position, begin at the first entry instead of now. */
    bool is_linearizable;  /* Ask the leaders, and so find every acknowledged write. */
    bool wants_events;     /* Keyspace notifications instead of changes. */
    bool outlasts_restore; /* Go on, instead of failing, while a restore fills the keyspace. */
    struct token *token; /* Borrowed. The answer includes the writes that it covers. May be NULL. */
    /* Called once for each feed_start, possibly before that returns. `error` is the text of an
     * error reply, or empty on success; the changes are in `found`. */
    void (*done)(struct feed *feed, struct bytes error);
    void *owner;
    /* Results. */
    struct buf found; /* Owned; read it with change_event_read. */
    size_t found_count;
    bool has_missed; /* A gap: earlier changes may have been lost. */

    /* Private. */
    struct buf prefix;         /* Owned. */
    struct feed_place *places; /* Owned. */
    size_t place_count;
    uint64_t keyspace_version; /* When `places` was last updated from the map; 0 = unknown. */
    group_id next_group;       /* The map's next group id at that time. */
    size_t at;                 /* The index of the shard that is being asked. */
    uint64_t until_ms;
    struct node_request request;
    enum { FEED_IDLE, FEED_ASKING, FEED_WAITING } state;
    bool asks_leader;   /* The local replica could not answer, e.g. while being replaced. */
    bool is_confirming; /* Found nothing, and now asks the leaders that may know more. */
    bool is_stepping;   /* In advance_feed, which handles an answer that comes meanwhile. */
    bool is_answered;
    /* The hub's answer count when it last woke the feed; 0 = not since feed_start. */
    uint64_t woken;
    bool has_news;         /* While waiting: the hub has found changes for the feed. */
    struct buf answer;     /* Owned. */
    struct list link;      /* While waiting: in the hub's list. */
    struct list poll_link; /* In the session's long polls, if it is one (front/http/long_poll.h). */
};

/* The caller has set the input fields of `feed` and zeroed the rest. An empty `position` means from
 * now on. Returns false if `position` is not a position of this cluster; nothing needs to be freed
 * then. */
bool feed_init(struct feed *feed, struct bytes prefix, struct bytes position);
/* Reads the changes since the end of the previous read. */
void feed_start(struct feed *feed);
/* Stops waiting for changes. `done` is called now, or when the shards have answered. */
void feed_stop_waiting(struct feed *feed);
/* Ends the feed in any state, without calling `done`. */
void feed_deinit(struct feed *feed);
/* Prints the position at which the next feed_start begins. */
void feed_print_position(const struct feed *feed, struct buf *out);

/* feed_hub.c. Parks the feed, and calls feed_woken when a shard has changes after the feed's
 * position, when the feed's time is up, or, with an error, when a shard cannot be asked. */
void feed_hub_wait(struct feed *feed);
/* Whether the hub is polling the shard of `place` and knows of no changes after that place. */
bool feed_hub_has_nothing(const struct feed *feed, const struct feed_place *place);
/* Whether the hub's last request to the shard of `place` found no leader, or too few replicas. */
bool feed_hub_has_lost(const struct feed *feed, const struct feed_place *place);
/* Whether the hub knows of entries of that shard which the feed has not read. */
bool feed_hub_is_ahead(const struct feed *feed, const struct feed_place *place);
/* Changes the prefix of the keys whose changes from now on the feed reports. May call `done`. */
void feed_set_prefix(struct feed *feed, struct bytes prefix);
void feed_woken(struct feed *feed, struct bytes error);

#endif
