/* Versions that go from one replica to another in a message (LEADERLESS_MSG_STATE). */
#ifndef Q_NODE_LEADERLESS_REPAIR_STATE_PAGE_H
#define Q_NODE_LEADERLESS_REPAIR_STATE_PAGE_H

#include "base/os/buf.h"
#include "node/leaderless/shards.h"

/* The bytes of a page, unless it is a single version, and the keys read for it. */
#define PAGE_SIZE     ((size_t)256 * 1024)
#define PAGE_KEYS_MAX 8192

/* Zeroed but for `node`: empty, and takes whatever comes. */
struct state_page {
    const struct leaderless_shards *shards;
    keyspace_id keyspace; /* Only keys that belong to `group` there; KEYSPACE_NONE = all. */
    group_id group;
    struct buf records; /* Owned. */
    size_t count;
};

/* A stored_visit_fn, which takes any key: false when it is full. */
bool state_page_add(void *page, const struct leaderless_record *record);
/* Adds an encoded record, if its key belongs to the page. */
void state_page_add_operation(struct state_page *page, struct bytes operation);
/* Moves those records of `other` to it whose keys belong to it, and empties `other`. */
void state_page_take(struct state_page *page, struct state_page *other);
/* Sends it, with its number of records, and empties it. The message has the map version under which
 * the page was read. */
void state_page_send(struct state_page *page,
                     struct leaderless_shards *shards,
                     node_id to,
                     group_id group,
                     struct leaderless_message *message);

#endif
