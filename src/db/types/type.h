/* Data types. Each is one struct type, defined beside its commands and listed in type.c. Whatever
 * handles keys of any type (DEL, RENAME, SCAN, backup, restore ...) goes by it.
 *
 * A value is a row under its key. A collection also has pages (db/collection/collection.h), or in
 * the layout of 0.1.0 element rows (db/types/elements.h).
 */
#ifndef Q_DB_TYPES_TYPE_H
#define Q_DB_TYPES_TYPE_H

#include "base/backup/record.h"

struct buf;
struct collection;
struct tree_entry;

/* The size of a collection that has element rows. */
struct extent {
    uint64_t count; /* Of elements. */
    uint64_t from;  /* Its rows are numbered within [from, end). */
    uint64_t end;
};

struct type {
    uint8_t tag;             /* VALUE_* of db/machine/keys.h; 0 = it is always a tree. */
    uint8_t tree_tag;        /* VALUE_*_TREE. */
    uint8_t leaderless_tag;  /* Of its counterpart in leaderless keyspaces; 0 = the same or none. */
    const char *name;        /* For TYPE. */
    const char *encoding;    /* For OBJECT ENCODING. */
    uint32_t scan_flag;      /* REQUEST_SCAN_*. */
    enum record_kind record; /* Of its backup records. */

    /* The rest is for collections only. */

    /* What `inspect` calls its size; NULL = the entries of the first tree. */
    uint64_t (*length)(struct collection *collection);
    /* Value `part` of the `dump_width` that an entry of the first tree gives to the backup record.
     * It may be built in `scratch`, which is empty. */
    struct bytes (*dump_entry)(const struct tree_entry *entry, size_t part, struct buf *scratch);
    /* Instead, for a type whose record is more than its first tree: the number of elements, and
     * value `part` of one of them. */
    uint64_t (*dump_count)(struct collection *collection);
    struct bytes (*dump_at)(struct collection *collection,
                            uint64_t index,
                            size_t part,
                            struct buf *scratch);
    /* For element rows. Reads the contents of the key's row. False: they are corrupt. */
    bool (*size)(struct bytes contents, struct extent *out_extent);
    /* Takes the next value of the backup record out of an element row; fails `row` if it is
     * corrupt. An element gives `dump_width` values. */
    struct bytes (*dump)(struct reader *row);
    size_t dump_width;
    /* The command that takes a key and dumped values, in their order, and adds them. */
    const char *restore;
};

extern const struct type type_string;
extern const struct type type_list;
extern const struct type type_hash;
extern const struct type type_set;
extern const struct type type_zset;
extern const struct type type_stream;
/* Describes only the backup record of a string above VALUE_SIZE_MAX. It is not in `types`. */
extern const struct type type_large_bitmap;

/* All types, and NULL behind them. */
extern const struct type *const types[];

/* What has no type of its own is a string: the versions and counters of leaderless shards. */
const struct type *type_of(uint8_t tag);
/* Ignores case. NULL: there is none. */
const struct type *type_named(struct bytes name);
/* NULL: no single type has such records. */
const struct type *type_of_record(enum record_kind kind);
/* Whether a value with that tag has element rows. */
bool value_has_elements(uint8_t tag);
/* Of a value that has; all zero when its contents are corrupt. */
struct extent value_extent(uint8_t tag, struct bytes contents);

#endif
