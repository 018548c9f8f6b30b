/* RDB items whose number is not known in advance. A value states that number first, so they wait
 * here. */
#ifndef Q_CLI_EXPORT_COUNTED_ITEMS_H
#define Q_CLI_EXPORT_COUNTED_ITEMS_H

#include "cli/spool.h"
#include "wire/rdb/write.h"

/* Begins all zero. */
struct counted_items {
    struct rdb_writer writer; /* For the items; the caller counts them. */
    uint64_t count;
    struct spool spool;
    int failure; /* The errno of the spool; 0 = none. */
};

/* Forgets the items. New ones are encoded as `like` would. */
void counted_items_begin(struct counted_items *items, const struct rdb_writer *like);
/* Writes the count and the items. False with errno. */
bool counted_items_write(const struct counted_items *items, struct rdb_writer *writer);
void counted_items_deinit(struct counted_items *items);

#endif
