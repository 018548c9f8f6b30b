/* Iterates over the values that a collection contributes to its backup record
 * (base/backup/record.h). Errors are sticky, as in collection.h. */
#ifndef Q_DB_TYPES_DUMP_H
#define Q_DB_TYPES_DUMP_H

#include "db/collection/collection.h"

struct dump {
    enum record_kind kind; /* The kind of the record. */
    uint64_t count;        /* The number of its values. */
    uint64_t index;        /* Index of the next element. */
    /* Set by the caller: a small hash or set is in insertion order, as from cluster version 8. */
    bool keeps_order;
    /* The rest is private. */
    struct collection *collection; /* Borrowed. */
    const struct type *type;
    uint64_t alive_ms;
    size_t part; /* Index of the next value within that element. */
};

/* Fields of a hash that expire up to `alive_ms` are left out. */
struct dump dump_begin(struct collection *collection, const struct type *type, uint64_t alive_ms);
/* Call this until it has returned true `count` times; false means that it skipped an expired field.
 * The value is borrowed until the next call, and may be in `scratch`. */
bool dump_next(struct dump *dump, struct buf *scratch, struct bytes *out_value);

#endif
