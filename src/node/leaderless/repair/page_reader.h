/* Reads a leaderless shard page by page while it is written to.
 *
 * A scan that takes longer than the streams reach back would leave its receiver too far behind
 * again. So each page first carries the new writes to the keys that were already scanned, and then
 * the next keys. After the last page, the receiver has everything that the sender has then.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H
#define Q_NODE_LEADERLESS_REPAIR_PAGE_READER_H

#include "node/leaderless/repair/page.h"

/* For tests: a page examines only so many keys, so that a small shard takes several. */
void page_set_keys_max(struct leaderless_shards *shards, size_t count);
/* Adds the stored versions from *place on that `known` does not cover, until the page is full or
 * `keys_max` keys were examined. *place becomes the next one to read, or 0 at the end. */
int page_read_stored(struct leaderless_replica *replica,
                     struct page *page,
                     const struct vector *known,
                     size_t keys_max,
                     uint64_t *place);
/* Whether the streams hold every write that the replica has applied beyond `upto`. */
bool page_streams_reach(const struct leaderless *core, const struct vector *upto);
/* Adds the page that follows `position`, which any replica may have produced, and advances it. Its
 * vector becomes the replica's own, unless the streams do not reach back to it or hold more than
 * one page of new writes. */
int page_read_next(struct leaderless_replica *replica,
                   struct page *page,
                   const struct vector *known,
                   size_t keys_max,
                   struct scan_position *position);

#endif
