/* Reads a leaderless shard page by page while it is being written to, for state transfers and
 * reshards.
 *
 * A replica keeps only its recent writes in memory, in one stream per origin (writing replica).
 * After a long scan the streams might no longer hold the writes made since it began. So each page
 * first carries the new writes to the keys that were already scanned, and then the next keys. After
 * the last page, the receiver has everything that the sender has at that time.
 *
 * A page describes the replica at the moment when the page is begun. It is sent when its stored
 * versions have been read; to the receiver this looks like network delay. A "place" is a position
 * in key order.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H
#define Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H

#include "node/background/bulk_scan.h"
#include "node/leaderless/repair/state_page.h"

/* The longest that a page waits for the pacer, which limits the rate of background work. Under
 * write load, the streams could drop writes that the page needs during a longer wait. */
#define PAGE_WAIT_MS 40

struct page_reader;

struct page_reader_ops {
    enum background_job job;
    size_t size; /* Size of the job's struct, whose first member is the reader. */
    /* Calls page_reader_begin, and fills `message` with the replica's current state. Returns false
     * if there is no page now, and may free the reader in that case. */
    bool (*begin)(struct page_reader *reader);
    /* Called when the page is complete and `position` is past it. May free the reader. */
    void (*end)(struct page_reader *reader);
};

/* The stored versions for one page. */
struct stored_slice {
    group_id group;
    struct vector known;
    uint64_t place;  /* Becomes the next one to read, or 0 at the end. */
    uint64_t end;    /* End of the range of places being read. */
    size_t keys_max; /* 0 = the page has no stored versions. */
    size_t size_max;
    size_t count_max; /* Of the versions in `page`. Skipped keys do not count. */
    size_t skipped_size;
    struct state_page page;
};

/* One receiver's scan. Its replica frees it after a failed read, or when the receiver is silent. */
struct page_reader {
    struct list link; /* In replica->senders. */
    struct leaderless_replica *replica;
    const struct page_reader_ops *ops;
    struct bulk_scan *scan; /* Owned. The job requests slices (short reads) from it. */
    node_id to;
    uint64_t heard_at_ms;
    struct vector known; /* The receiver has these writes. */
    struct scan_position position;
    struct state_page page; /* page.group is the receiver's shard. */
    struct leaderless_message message;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX]; /* Borrowed by the message. */
    /* The only field that a running slice, possibly on a worker, uses. */
    struct stored_slice stored;
};

/* For tests: limits a page to `count` keys, so that a small shard needs several pages. */
void page_set_keys_max(struct leaderless_shards *shards, size_t count);
/* Whether the streams hold every write that the replica has applied beyond `upto`. */
bool page_streams_reach(const struct leaderless *core, const struct vector *upto);

/* The reader for shard `group` on node `to`, or NULL. */
struct page_reader *page_reader_find(const struct leaderless_replica *replica,
                                     node_id to,
                                     group_id group);
/* Creates the reader for shard `group` on node `to`, replacing any existing one. */
struct page_reader *page_reader_new(struct leaderless_replica *replica,
                                    node_id to,
                                    group_id group,
                                    const struct page_reader_ops *ops);
void page_reader_free(struct page_reader *reader);
/* Begins the page that follows `position`, which any replica may have produced, with at most
 * `keys_max` stored keys. The position's vector advances to the replica's own, unless the streams
 * lack some of the writes in between or these exceed one page. */
void page_reader_begin(struct page_reader *reader, size_t keys_max);
/* Tells the pacer of the node's clients, and of the shard's if it `has_writes` since the last page.
 */
void page_reader_note_clients(const struct page_reader *reader, bool has_writes);
/* Whether no stored key can follow `position`, so that the page needs no disk read. */
bool page_reader_is_past_keys(const struct page_reader *reader);
/* Sends the page with `message`. */
void page_reader_send(struct page_reader *reader);

/* Whether an active scan that is following the streams has yet to send `write`. */
bool page_readers_need_write(const struct leaderless_replica *replica, struct dot write);
void page_readers_stop(struct leaderless_replica *replica);

#endif
