/* Types and functions shared by the files of front/tracking.
 *
 * Each held write or PING takes the next *ticket*. A pass of a feed serves the tickets that were
 * taken before it began.
 */
#ifndef Q_FRONT_TRACKING_PRIVATE_H
#define Q_FRONT_TRACKING_PRIVATE_H

#include "front/resp/session.h"
#include "front/tracking/tracking.h"
#include "front/watch/feed.h"
#include "node/links/broadcast.h"

/* A version that matches no other. Used for a missing key, and in place of several different
 * versions. */
#define VERSION_UNKNOWN UINT64_MAX

/* A list of keys, each preceded by its size as a u32. All zero is an empty list. */
struct key_list {
    struct buf keys;
    size_t count;
    bool is_all; /* Stands for all keys; `keys` is empty. */
};

/* Invalidations on their way to a client of another node. */
struct relay {
    struct broadcast broadcast;
    struct key_list waiting;
    uint64_t retry_at_ms;
    uint64_t failing_since_ms; /* 0 = the last message was delivered. */
    uint8_t answer;            /* The answer to the broadcast in flight. */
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
    bool has_caching; /* CLIENT CACHING was the last command, or preceded MULTI. */
    bool is_redirect_broken;
    uint64_t ping;             /* The ticket of the PING that is held; 0 = none. */
    uint64_t redirect;         /* A client id; 0 = none. */
    struct key_list prefixes;  /* Owned. */
    struct key_list read_keys; /* Owned: keys read by the current command or transaction. */
    struct list registrations; /* Owned. */
    struct slot *last_write;   /* The newest write whose reply is held; else NULL. */
    struct relay relay;
};

struct registration;

/* The tracking state of one request in a session's reply queue (struct slot). */
struct tracked_request {
    struct slot *slot;
    struct list link;  /* In followed->writes or tracking->task_writes while the reply is held. */
    uint64_t ticket;   /* Set while the reply is held. */
    struct buf stamps; /* Owned. For a cross-shard write: pairs of shard u32 and version u64. */
    bool writes;
    bool has_task_write; /* A write that may have reached any keyspace. */
    bool has_leaderless_task_write;
    bool is_error;
    bool is_cacheable;
    size_t count;
    struct registration *registrations[];
};

/* A keyspace whose change feed is being read. One pass reads the new changes of all its shards. */
struct followed {
    struct list link;
    struct feed feed;
    uint64_t pass_ticket;   /* The last ticket before the current pass began. */
    uint64_t served_ticket; /* The last ticket whose invalidations have been sent. */
    uint64_t write_ticket;  /* The last ticket that waits for `writes_past`. */
    uint64_t leader_ticket; /* The last ticket that waits for a pass through the leaders. */
    uint64_t confirmed_at_ms;
    uint64_t flushed_at_ms; /* While `is_lost`: the last flush of all BCAST clients. */
    uint64_t retry_at_ms;
    struct list writes;       /* Held replies, the oldest first. */
    struct token writes_past; /* A token that covers the held writes. */
    struct token pass_past;   /* A token for the writes that the current pass must see. */
    bool is_raft;             /* No PING waits for a leaderless feed, which has no leader to ask. */
    bool is_reading;
    bool has_result; /* A pass has ended; the next turn handles its result. */
    bool has_failed;
    bool is_started; /* The feed has a position, or has failed to get one. */
    bool is_lost;    /* Changes may go unreported. */
};

struct tracking {
    struct front *front;
    struct list trackers;
    struct list broadcasters;
    struct list followed;    /* Owned. */
    struct list task_writes; /* Held replies of tasks (followed_await_all), the oldest first. */
    struct hash_table keys;
    struct hash_table registrations;
    struct list by_age; /* Registrations, oldest first. */
    size_t memory;
    uint64_t seed; /* Clients choose the keys, so they must not know the hashes. */
    uint64_t last_ticket;
    uint64_t map_version;
    uint64_t used_at_ms; /* When there was last a tracker, or a command waiting to create one. */
    uint64_t check_at_ms;
    bool has_work; /* The next turn has work to do. */
    bool has_relays;
};

static inline struct tracking *tracking_of(const struct tracker *tracker)
{
    return tracker->resp->session->front->tracking;
}

/* tracking.c. Returns the front end's tracking state, creating it if needed. */
struct tracking *tracking_need(struct front *front);
/* Releases the held reply to a write. */
void tracked_request_release(struct tracked_request *request);

/* tracked_keys.c: the keys that clients may have cached. */
/* Registers the start of a read of `key`. The result is valid until registration_end_read. */
struct registration *registration_begin_read(struct tracker *tracker,
                                             keyspace_id keyspace,
                                             struct bytes key);
/* Call when the read's reply has been sent. `version` is the version of the value in the reply, or
 * VERSION_UNKNOWN, or 0 if the reply is an error. */
void registration_end_read(struct registration *registration, uint64_t version, bool is_cacheable);
void tracked_keys_changed(struct tracking *tracking,
                          const struct followed *followed,
                          const struct change_event *change);
/* Invalidates the oldest keys while there are too many. */
void tracked_keys_trim(struct tracking *tracking);
/* Forgets the tracker's keys. Call when its client's cache has been flushed or is no longer
 * tracked. */
void tracked_keys_forget(struct tracker *tracker);

/* tracking_feeds.c */
/* Starts following the keyspace, unless it is already followed. */
struct followed *followed_need(struct tracking *tracking, const struct cluster_keyspace *keyspace);
/* Returns NULL if the keyspace is not followed. */
struct followed *followed_find(const struct tracking *tracking, keyspace_id keyspace);
/* Follows all keyspaces. Returns true when all their feeds have started. */
bool followed_need_all(struct tracking *tracking);
/* Returns a ticket that the feed serves when it has reported the writes that `past` covers. */
uint64_t followed_await_write(struct followed *followed, const struct token *past);
/* Returns a ticket that each Raft keyspace's feed serves when it has reported all acknowledged
 * writes. With `past`, which may be NULL, each leaderless feed reports the writes that it covers.
 */
uint64_t followed_await_all(struct tracking *tracking, const struct token *past);
/* Whether the feeds of all Raft keyspaces have served the ticket. */
bool followed_have_served(const struct tracking *tracking, uint64_t ticket);
void followed_turn(struct tracking *tracking, uint64_t now_ms);
void followed_free_all(struct tracking *tracking);
/* Returns the tracker's own write that made the change, or NULL. A write within one shard is
 * recognised only once its reply has come. */
struct slot *followed_own_write(const struct followed *followed,
                                const struct tracker *tracker,
                                const struct change_event *change);

/* invalidation.c */
void key_list_add(struct key_list *list, struct bytes key);
void key_list_clear(struct key_list *list);
/* Sends an invalidation for `list`. `cause` is the tracker's own write that changed the keys, or
 * NULL; its reply is sent first. */
void invalidate(struct tracker *tracker, const struct key_list *list, struct slot *cause);
/* Invalidates and forgets all keys. */
void tracker_flush(struct tracker *tracker, struct slot *cause);
void invalidate_key(struct tracker *tracker, struct bytes key, struct slot *cause);
void relay_turn(struct tracker *tracker, uint64_t now_ms);
void relay_end(struct tracker *tracker);

#endif
