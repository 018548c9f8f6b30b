/* Tracks which nodes of the profile `replicas` are up to date: known to have every write that a
 * client has learnt of. Only those may answer for a key. Any thread may call these functions.
 *
 * DESIGN
 *
 * Each shard's keys are hashed into buckets, and each bucket has a set of nodes. A write shrinks
 * its set to the nodes that were seen to store it, and the set is on disk before the client gets an
 * answer. A replica joins the set once its version vector covers that of a member, or the last one
 * that a member showed before it stopped and the bucket's writes since then. While all nodes run,
 * no set changes, and nothing is stored.
 *
 * A node that loses its directory leaves all sets. An empty set means that nothing is known, as in
 * a directory of an earlier release. A replica must then cover every node that has data.
 *
 * A write that is in flight, or has ended in doubt, may be on some members only. A read that finds
 * it must not be followed by one that does not, so in such a bucket reads shrink the set too. The
 * doubt ends when all nodes have each other's writes.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_UP_TO_DATE_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_UP_TO_DATE_H

#include "base/bytes.h"
#include "base/limits.h"
#include "node/context/causal.h"

#include <jansson.h>

struct replicas;

/* A node's /status page, and up_to_date_now before it was asked for. */
struct replicas_page {
    json_t *status; /* Owned; may be NULL. */
    uint64_t since;
};

/* All zero at first. Private, and under REPLICAS_LOCK_UP_TO_DATE. */
struct replicas_up_to_date {
    struct replicas_shard *shards; /* Owned. */
    size_t shard_count;
    struct replicas_page last_pages[NODES_MAX];
    uint64_t clock; /* Counts events. */
    bool is_unsaved;
};

struct replicas_bucket {
    int64_t shard;
    uint32_t index;
};

/* What the nodes' /status pages show of one shard. The sets are bit sets of places. */
struct replicas_coverage {
    int64_t shard;
    uint64_t since;              /* up_to_date_now, before the first of the pages was asked for. */
    uint32_t with_data;          /* The nodes that have a data directory. */
    uint32_t listed;             /* The nodes whose map gives them a replica. */
    uint32_t holders;            /* The nodes that serve with a complete replica. */
    uint32_t covered[NODES_MAX]; /* For each holder, the nodes whose writes it has. */
    struct vector applied[NODES_MAX]; /* For each holder, its version vector. */
};

/* Takes the stored sets, before other threads run. Invalid text leaves them empty. */
void up_to_date_load(struct replicas *replicas, struct bytes text);
/* Writes REPLICAS_NODES_FILE, also if no set has changed. */
void up_to_date_save(struct replicas *replicas);
/* Call it when no other thread runs any more. */
void up_to_date_deinit(struct replicas *replicas);

struct replicas_bucket up_to_date_bucket(int64_t shard, struct bytes key);
/* Returns the bucket's set, with a bit for each place. */
uint32_t up_to_date_members(struct replicas *replicas, struct replicas_bucket name);
/* Whether no write is in flight or in doubt, so that a value just read at one member is on all. */
bool up_to_date_is_settled(struct replicas *replicas, struct replicas_bucket name);
/* Whether the node has neither joined the set nor missed a write after `since` (up_to_date_now). */
bool up_to_date_is_unchanged(struct replicas *replicas,
                             struct replicas_bucket name,
                             size_t place,
                             uint64_t since);
/* These enclose each attempt of a write, with its up_to_date_shrink. */
void up_to_date_begin_write(struct replicas *replicas, struct replicas_bucket name);
void up_to_date_end_write(struct replicas *replicas, struct replicas_bucket name, bool is_in_doubt);
/* Records that only `places` have the value that a client is about to learn of. Returns false if
 * none of them is a member, or the set cannot be stored: the client must not learn of it then.
 * `write` is the dot of that value, or zero if it is unknown. */
bool up_to_date_shrink(struct replicas *replicas,
                       struct replicas_bucket name,
                       uint32_t places,
                       struct dot write);
/* Takes a node without data out of all sets. Returns false if that cannot be stored. */
bool up_to_date_remove(struct replicas *replicas, size_t place);
uint64_t up_to_date_now(struct replicas *replicas);
/* Keeps a reference to `page` unless it is NULL or outdated, and returns the node's newest page.
 * The caller owns the result. */
struct replicas_page up_to_date_last_page(struct replicas *replicas,
                                          size_t place,
                                          struct replicas_page page);
/* Adds the replicas that have caught up to the sets of these shards. */
void up_to_date_admit(struct replicas *replicas,
                      const struct replicas_coverage *shards,
                      size_t count);

#endif
