/* Merges the replies of several shards or replicas into one page of SCAN.
 *
 * All replies begin at the same *place* (position in the order of keys), and each is complete up to
 * its own cursor. So their union is complete up to the smallest cursor, the page's `end`. Keys
 * after it are left for the next page.
 */
#ifndef Q_NODE_ROUTER_SCAN_SCAN_PAGE_H
#define Q_NODE_ROUTER_SCAN_SCAN_PAGE_H

#include "base/os/buf.h"
#include "db/request.h"
#include "node/router/scan/scan_cursor.h"

/* The limit on a page's keys and values. Each shard adds at most about SCAN_BYTES. */
#define SCAN_PAGE_BYTES ((size_t)8 * 1024 * 1024)

struct scan_item {
    uint64_t place;
    int64_t version;    /* 0 in a scan without values. */
    size_t reply_count; /* Replies that have the key. */
    bool is_dropped;    /* Left out of the page's reply. */
    struct bytes key;   /* Points into `encoded`. */
    size_t size;
    uint8_t encoded[]; /* The key, and its value and version, as the reply had them. */
};

struct scan_page {
    bool has_values;
    uint64_t end;             /* KEY_PLACE_END when there is nothing after the page. */
    struct scan_item **items; /* Owned, as is each item. */
    size_t count;
    size_t capacity;
    size_t size; /* Total size of the items' encodings. */
};

/* Parses the reply [cursor, keys]; `out_count` counts values and versions, too. Returns false for
 * any other reply, such as an error. */
bool scan_reply_read(struct bytes reply,
                     uint64_t *out_cursor,
                     size_t *out_count,
                     struct bytes *out_keys);

/* Initialises an empty page for the replies to the OP_SCAN `request`. */
void scan_page_init(struct scan_page *page, const struct request *request);
void scan_page_deinit(struct scan_page *page);
/* Adds a shard's reply. Returns false if the reply is an error. */
bool scan_page_add(struct scan_page *page, struct bytes reply);
/* Sorts the keys, joins duplicates, and drops those after the end. The page ends earlier where it
 * has more than `count` keys or SCAN_PAGE_BYTES, but never between two keys of one place. */
void scan_page_cut(struct scan_page *page, size_t count);
/* Appends the reply [cursor, keys] of a page, after scan_page_cut. */
void scan_page_reply(const struct scan_page *page, uint64_t cursor, struct buf *out);

/* How many keys each of `shard_count` shards is to look at, for a merged page of about `count`. */
int64_t scan_merged_share(int64_t count, size_t shard_count);
/* Calls scan_page_cut on a merged page, and appends its reply with a cursor of `order`. */
void scan_merged_reply(struct scan_page *page,
                       enum scan_order order,
                       int64_t count,
                       size_t shard_count,
                       struct buf *out);

#endif
