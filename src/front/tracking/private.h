/* What the files of front/tracking share. */
#ifndef Q_FRONT_TRACKING_PRIVATE_H
#define Q_FRONT_TRACKING_PRIVATE_H

#include "front/resp/session.h"
#include "front/tracking/tracking.h"
#include "front/watch/feed.h"
#include "node/links/broadcast.h"

/* A version that equals none: of a missing key, or in place of several. */
#define VERSION_UNKNOWN UINT64_MAX

/* Keys to invalidate, each after its size u32. Zeroed = none. */
struct key_list {
    struct buf keys;
    size_t count;
    bool is_all; /* Then without keys. */
};

/* Invalidations on their way to a client of another node. */
struct relay {
    struct broadcast broadcast;
    struct key_list waiting;
    uint64_t retry_at_ms;
    uint64_t failing_since_ms; /* 0 = the last message was delivered. */
    uint8_t answer;            /* To the broadcast in flight. */
    bool is_in_flight;
};

/* A connection with CLIENT TRACKING ON. */
struct tracker {
    struct list link; /* In tracking->trackers, or tracking->broadcasters. */
    struct resp_session *resp;
    bool is_broadcast;
    bool is_opt_in;
    bool is_opt_out;
    bool skips_own;   /* NOLOOP. */
    bool has_caching; /* CLIENT CACHING was the last command, or stood before MULTI. */
    bool is_redirect_broken;
    uint64_t ping;             /* The number of its PING that waits; 0 = none. */
    uint64_t redirect;         /* A client id; 0 = none. */
    struct key_list prefixes;  /* Owned. */
    struct key_list read_keys; /* Owned: of the command being served, or its transaction. */
    struct list registrations; /* Owned. */
    struct slot *last_write;   /* The newest write whose reply is held; else NULL. */
    struct relay relay;
};

struct registration;

/* Of a slot. */
struct tracked_request {
    struct slot *slot;
    struct list link;  /* In followed->writes while the reply is held; else empty. */
    uint64_t pass;     /* That it is held for. */
    struct buf stamps; /* Owned; of a write across shards: pairs of shard u32 and version u64. */
    bool writes;
    bool is_error;
    bool is_cacheable;
    size_t count;
    struct registration *registrations[];
};

/* A keyspace whose changes are read, in passes over its shards. */
struct followed {
    struct list link;
    struct feed feed;
    uint64_t pass;        /* The last one that was begun. */
    uint64_t pass_ping;   /* The last PING before the pass under way, ... */
    uint64_t served_ping; /* ... and the last one whose invalidations are sent. */
    uint64_t confirmed_at_ms;
    uint64_t flushed_at_ms; /* While it is lost: the last flush of all BCAST clients. */
    uint64_t retry_at_ms;
    struct list writes;       /* Held replies, the oldest first. */
    struct token writes_past; /* What they have written. */
    struct token pass_past;   /* What the pass under way must have seen. */
    bool is_reading;
    bool has_result; /* Which the next turn looks at. */
    bool has_failed;
    bool is_started; /* It has a position, or has failed to get one. */
    bool is_lost;    /* Changes may go unreported. */
};

struct tracking {
    struct front *front;
    struct list trackers;
    struct list broadcasters;
    struct list followed; /* Owned. */
    struct hash_table keys;
    struct hash_table registrations;
    struct list by_age; /* Registrations. */
    size_t memory;
    uint64_t seed; /* Clients choose the keys, so they must not know the hashes. */
    uint64_t ping_count;
    uint64_t map_version;
    uint64_t used_at_ms; /* When it last had a tracker, or a command that waited to make one. */
    uint64_t check_at_ms;
    bool has_work; /* For the next turn. */
    bool has_relays;
};

static inline struct tracking *tracking_of(const struct tracker *tracker)
{
    return tracker->resp->session->front->tracking;
}

/* tracking.c. Creates it if there is none. */
struct tracking *tracking_need(struct front *front);
/* The reply to a write may leave. */
void tracked_request_release(struct tracked_request *request);

/* tracked_keys.c: the keys that clients may have cached. */
/* A read of the key begins. The result stays until registration_end_read. */
struct registration *registration_begin_read(struct tracker *tracker,
                                             keyspace_id keyspace,
                                             struct bytes key);
/* Its reply has left. `version`: of the value in it, VERSION_UNKNOWN, or 0 for an error. */
void registration_end_read(struct registration *registration, uint64_t version, bool is_cacheable);
void tracked_keys_changed(struct tracking *tracking,
                          const struct followed *followed,
                          const struct change_event *change);
/* Invalidates the oldest keys while there are too many. */
void tracked_keys_trim(struct tracking *tracking);
/* Its client's cache has been flushed, or is no longer tracked. */
void tracked_keys_forget(struct tracker *tracker);

/* tracking_feeds.c */
/* Begins to follow the keyspace, unless it is followed. */
struct followed *followed_need(struct tracking *tracking, const struct cluster_keyspace *keyspace);
/* NULL when it is not followed. */
struct followed *followed_find(const struct tracking *tracking, keyspace_id keyspace);
/* Follows all keyspaces; true when all are started. */
bool followed_need_all(struct tracking *tracking);
/* Whether the writes that were acknowledged before that PING have been reported. */
bool followed_have_served(const struct tracking *tracking, uint64_t ping);
void followed_turn(struct tracking *tracking, uint64_t now_ms);
void followed_free_all(struct tracking *tracking);
/* The tracker's own write that made the change, or NULL. A write within one shard is recognised
 * only once its reply has come. */
struct slot *followed_own_write(const struct followed *followed,
                                const struct tracker *tracker,
                                const struct change_event *change);

/* invalidation.c */
void key_list_add(struct key_list *list, struct bytes key);
void key_list_clear(struct key_list *list);
/* `cause`: the tracker's own write that changed the keys, or NULL. Its reply leaves first. */
void invalidate(struct tracker *tracker, const struct key_list *list, struct slot *cause);
/* Invalidates and forgets all keys. */
void tracker_flush(struct tracker *tracker, struct slot *cause);
void invalidate_key(struct tracker *tracker, struct bytes key, struct slot *cause);
void relay_turn(struct tracker *tracker, uint64_t now_ms);
void relay_end(struct tracker *tracker);

#endif
