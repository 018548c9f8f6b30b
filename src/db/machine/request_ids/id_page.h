/* Encodes a page of request ids: what a shard remembers of the ids of one millisecond, as one
 * value.
 *   count u16 | count x (tag u16, end u16) | records
 *
 * A record is slot u16, size of the name u8, name, contents. The name is the id from its first "-"
 * on, and the contents are the remembered reply, as in a row of the ID space. `end` is the offset
 * of the record's end, from the first record's start. The tag is a hash of the name, so that a
 * search reads few records.
 */
#ifndef Q_DB_MACHINE_REQUEST_IDS_ID_PAGE_H
#define Q_DB_MACHINE_REQUEST_IDS_ID_PAGE_H

#include "base/os/buf.h"

#define ID_PAGE_RECORDS_SIZE_MAX UINT16_MAX

struct id_record {
    uint16_t slot;
    struct bytes name;
    struct bytes contents;
};

/* Zeroed: empty. */
struct id_page {
    struct buf index;   /* Owned. */
    struct buf records; /* Owned. */
};

void id_page_deinit(struct id_page *page);
void id_page_clear(struct id_page *page);
/* Replaces the page by a copy of a stored one. Returns false, leaving the page empty, if that is
 * malformed. */
bool id_page_read(struct id_page *page, struct bytes stored);
void id_page_write(const struct id_page *page, struct buf *out);
/* Returns the size of what id_page_write appends. */
size_t id_page_size(const struct id_page *page);

size_t id_page_count(const struct id_page *page);
/* As id_page_count for a stored page, without reading all of it. */
size_t id_page_stored_count(struct bytes stored);
/* Records are borrowed until the page changes. */
struct id_record id_page_at(const struct id_page *page, size_t place);
bool id_page_find(const struct id_page *page,
                  uint16_t slot,
                  struct bytes name,
                  struct bytes *out_contents);
/* False, changing nothing, when there is no room. */
bool id_page_add(struct id_page *page, const struct id_record *record);

#endif
