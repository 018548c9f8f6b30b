/* Versions that go from one replica to another in a message (LEADERLESS_MSG_STATE). */
#ifndef Q_NODE_LEADERLESS_REPAIR_PAGE_H
#define Q_NODE_LEADERLESS_REPAIR_PAGE_H

#include "base/os/buf.h"
#include "node/leaderless/copies.h"

/* Of one page, or a single version, and how many keys are looked at for it. */
#define PAGE_SIZE     ((size_t)256 * 1024)
#define PAGE_KEYS_MAX 8192

/* Zeroed but for `node`: empty, and takes whatever comes. */
struct page {
    const struct copies *copies;
    keyspace_id keyspace; /* Only keys that belong to `group` there; KEYSPACE_NONE = all. */
    group_id group;
    struct buf records; /* Owned. */
    size_t count;
};

/* A stored_visit_fn: false when it is full. */
bool page_add(void *page, const struct leaderless_record *record);
/* An operation as it came. */
void page_add_operation(struct page *page, struct bytes operation);
/* Sends it, with its number of records, and empties it. */
void page_send(struct page *page,
               struct copies *copies,
               node_id to,
               group_id group,
               struct leaderless_message *message);

#endif
