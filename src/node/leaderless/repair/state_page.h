/* A page: a batch of key versions that one leaderless replica sends to another in a
 * LEADERLESS_MSG_STATE message. */
#ifndef Q_NODE_LEADERLESS_REPAIR_STATE_PAGE_H
#define Q_NODE_LEADERLESS_REPAIR_STATE_PAGE_H

#include "base/os/buf.h"
#include "node/leaderless/shards.h"

/* Target size of a page, which a single version may exceed, and the most keys read for one page. */
#define PAGE_SIZE     ((size_t)256 * 1024)
#define PAGE_KEYS_MAX 8192

/* A zeroed page is empty and accepts every key. Set `shards`, `keyspace` and `group` to filter
 * keys. */
struct state_page {
    const struct leaderless_shards *shards;
    keyspace_id keyspace; /* Accept only keys of `group` in this keyspace; KEYSPACE_NONE = all. */
    group_id group;
    hlc_time stable;    /* state_page_add leaves out dependencies that are stable at this time. */
    struct buf records; /* Owned. */
    size_t count;
};

/* A stored_visit_fn that adds the record without filtering. Returns false when the page is full. */
bool state_page_add(void *page, const struct leaderless_record *record);
/* Adds an encoded record, if its key belongs to the page. */
void state_page_add_operation(struct state_page *page, struct bytes operation);
/* Moves the records of `other` whose keys belong to `page` into `page`, and empties `other`. */
void state_page_take(struct state_page *page, struct state_page *other);
/* Sends the page with `message`, whose kind and record count it sets, and empties the page. The
 * caller sets message->map_version to the version under which the page was read. */
void state_page_send(struct state_page *page,
                     struct leaderless_shards *shards,
                     node_id to,
                     group_id group,
                     struct leaderless_message *message);

#endif
