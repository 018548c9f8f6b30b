/* Buffers RDB items whose number is not known in advance, because an RDB value must state that
 * number before its items. */
#ifndef Q_CLI_EXPORT_COUNTED_ITEMS_H
#define Q_CLI_EXPORT_COUNTED_ITEMS_H

#include "cli/spool.h"
#include "wire/rdb/write.h"

/* Must be zeroed at first. */
struct counted_items {
    struct rdb_writer writer; /* The caller writes the items here, and increments `count`. */
    uint64_t count;
    struct spool spool;
    int failure; /* The errno of the spool; 0 = none. */
};

/* Discards any items. New ones are encoded with the settings of the writer `like`. */
void counted_items_begin(struct counted_items *items, const struct rdb_writer *like);
/* Writes the count and the items. Returns false on failure, with errno set. */
bool counted_items_write(const struct counted_items *items, struct rdb_writer *writer);
void counted_items_deinit(struct counted_items *items);

#endif
