/* Describes the data types. Each is one struct type, defined beside its commands and listed in
 * type.c. Code that handles keys of any type (DEL, RENAME, SCAN, backup, restore ...) uses these
 * descriptions.
 *
 * A value is a row under its key. A collection also has pages (db/collection/collection.h), or, in
 * the layout of release 0.1.0, element rows (db/old_data/elements.h).
 */
#ifndef Q_DB_TYPES_TYPE_H
#define Q_DB_TYPES_TYPE_H

#include "base/backup/record.h"

struct buf;
struct collection;
struct tree_entry;

/* The size of a collection that has element rows. */
struct extent {
    uint64_t count; /* Number of elements. */
    uint64_t from;  /* The element rows are numbered within [from, end). */
    uint64_t end;
};

struct type {
    uint8_t tag;             /* VALUE_* of db/machine/keys.h; 0 = the type is always a tree. */
    uint8_t tree_tag;        /* VALUE_*_TREE. */
    uint8_t leaderless_tag;  /* The tag in leaderless keyspaces; 0 = the same or none. */
    const char *name;        /* For TYPE. */
    const char *encoding;    /* For OBJECT ENCODING. */
    uint32_t scan_flag;      /* REQUEST_SCAN_*. */
    enum record_kind record; /* The kind of its backup records. */

    /* The rest is for collections only. */

    /* Returns the size that Q.INSPECT reports; NULL = the number of entries in the first tree. */
    uint64_t (*length)(struct collection *collection);
    /* An entry of the first tree gives `dump_width` values to the backup record. Returns value
     * number `part`, which may be built in `scratch`; that is empty on entry. */
    struct bytes (*dump_entry)(const struct tree_entry *entry, size_t part, struct buf *scratch);
    /* Used instead of dump_entry by a type whose record is more than its first tree: the number of
     * elements, and value number `part` of one of them. */
    uint64_t (*dump_count)(struct collection *collection);
    struct bytes (*dump_at)(struct collection *collection,
                            uint64_t index,
                            size_t part,
                            struct buf *scratch);
    /* For element rows: reads the extent from the contents of the key's row. Returns false if they
     * are corrupt. */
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

/* All types, followed by NULL. */
extern const struct type *const types[];

/* A tag without a type of its own, such as the tombstones and counters of leaderless shards, counts
 * as a string. */
const struct type *type_of(uint8_t tag);
/* Ignores case. Returns NULL if there is no such type. */
const struct type *type_named(struct bytes name);
/* Returns NULL if no single type has such records. */
const struct type *type_of_record(enum record_kind kind);
/* Whether a value with that tag has element rows. */
bool value_has_elements(uint8_t tag);
/* For a value that has element rows. All zero if its contents are corrupt. */
struct extent value_extent(uint8_t tag, struct bytes contents);

#endif
