/* Encodes and decodes a page of a backup snapshot in row form: a group's stored rows in key order
 * (docs/formats/log-feed.md). */
#ifndef Q_DB_ARCHIVE_ROW_PAGE_H
#define Q_DB_ARCHIVE_ROW_PAGE_H

#include "base/os/buf.h"

/* Appends a chunk of a snapshot: `rows_size` bytes of rows, compressed with LZ4. */
void row_page_add_chunk(struct buf *page, uint32_t rows_size, struct bytes packed);
void row_page_finish(struct buf *page, bool is_last);
bool row_page_is_last(struct bytes page);

/* `key` lacks its group prefix. `key` and `value` are borrowed during the call. */
typedef int row_visit_fn(void *context, struct bytes key, struct bytes value);
/* Returns Q_OK, Q_EPROTO, or the first error of `visit`. */
int row_page_read(struct bytes page, row_visit_fn *visit, void *context);

#endif
