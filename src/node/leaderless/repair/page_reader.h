/* Reads a leaderless shard page by page while it is written to.
 *
 * A scan that takes longer than the streams reach back would leave its receiver too far behind
 * again. So each page first carries the new writes to the keys that were already scanned, and then
 * the next keys. After the last page, the receiver has everything that the sender has then.
 *
 * A page describes the replica at the moment when it is begun. It leaves when its stored versions
 * have been read, which a receiver cannot tell from a delay on the link.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H
#define Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H

#include "node/background/bulk_scan.h"
#include "node/leaderless/repair/state_page.h"

/* The longest that a page waits for the pacer. Under writes, the streams may reach back no further.
 */
#define PAGE_WAIT_MS 40

struct page_reader;

struct page_reader_ops {
    enum background_job job;
    size_t size; /* Of the job's struct, which begins with its reader. */
    /* Calls page_reader_begin, and fills `message` with the replica's state of this moment. False:
     * there is no page now. May free the reader then. */
    bool (*begin)(struct page_reader *reader);
    /* The page is complete, and `position` is behind it. May free the reader. */
    void (*end)(struct page_reader *reader);
};

/* The stored versions for one page. */
struct stored_slice {
    group_id group;
    struct vector known;
    uint64_t place;  /* Becomes the next one to read, or 0 at the end. */
    uint64_t end;    /* Of the range of places that is being read. */
    size_t keys_max; /* 0 = the page has no stored versions. */
    size_t size_max;
    size_t skipped_size;
    struct state_page page;
};

/* One receiver's scan. Its replica frees it after a failed read, or when the receiver is silent. */
struct page_reader {
    struct list link; /* In replica->senders. */
    struct leaderless_replica *replica;
    const struct page_reader_ops *ops;
    struct bulk_scan *scan; /* Owned. The job requests its slices. */
    node_id to;
    uint64_t heard_at_ms;
    struct vector known; /* The receiver has these writes. */
    struct scan_position position;
    struct state_page page; /* Its group is the receiver's shard. */
    struct leaderless_message message;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX]; /* Borrowed by the message. */
    struct stored_slice stored;               /* A running slice uses only this. */
};

/* For tests: a page examines only so many keys, so that a small shard takes several. */
void page_set_keys_max(struct leaderless_shards *shards, size_t count);
/* Whether the streams hold every write that the replica has applied beyond `upto`. */
bool page_streams_reach(const struct leaderless *core, const struct vector *upto);

/* The reader for shard `group` on node `to`, or NULL. */
struct page_reader *page_reader_find(const struct leaderless_replica *replica,
                                     node_id to,
                                     group_id group);
/* Replaces that reader with a new one. */
struct page_reader *page_reader_new(struct leaderless_replica *replica,
                                    node_id to,
                                    group_id group,
                                    const struct page_reader_ops *ops);
void page_reader_free(struct page_reader *reader);
/* Begins the page that follows `position`, which any replica may have produced, for at most
 * `keys_max` stored keys. The position's vector becomes the replica's own, unless the streams do
 * not reach back to it or hold more than one page of new writes. */
void page_reader_begin(struct page_reader *reader, size_t keys_max);
/* Whether no stored key can follow `position`, so that the page needs no slice. */
bool page_reader_is_past_keys(const struct page_reader *reader);
/* Sends the page with `message`. */
void page_reader_send(struct page_reader *reader);

/* Whether a scan has kept up with the stream of `write`, and has yet to pass it. */
bool page_readers_need_write(const struct leaderless_replica *replica, struct dot write);
void page_readers_stop(struct leaderless_replica *replica);

#endif
