/* The values that a collection gives to its backup record (base/record.h). Errors are sticky, as in
 * collection.h. */
#ifndef Q_DB_TYPES_DUMP_H
#define Q_DB_TYPES_DUMP_H

#include "db/collection/collection.h"

static inline uint64_t dump_value_count(struct collection *collection, const struct type *type)
{
    return type->dump_width * (type->dump_count != NULL ? type->dump_count(collection)
                                                        : tree_count(&collection->trees[0]));
}

/* `index` is below that count. The value is borrowed until the next call, and may be in `scratch`.
 */
static inline struct bytes dump_value(struct collection *collection,
                                      const struct type *type,
                                      uint64_t index,
                                      struct buf *scratch)
{
    const size_t part = index % type->dump_width;
    struct tree_entry entry;
    buf_clear(scratch);
    if (type->dump_at != NULL) {
        return type->dump_at(collection, index / type->dump_width, part, scratch);
    }
    return tree_at(&collection->trees[0], index / type->dump_width, &entry)
               ? type->dump_entry(&entry, part, scratch)
               : bytes_of(NULL, 0);
}

#endif
