/* The storage of hashes and sets. Both hold *fields*: those of a hash have values, and the members
 * of a set have none.
 *
 * The fields are in a tree (db/collection/collection.h), or in the rows of release 0.1.0 until the
 * key is converted. Both layouts are ordered by the hash of a name, so a cursor of HSCAN or SSCAN
 * (field_cursor.h) stays valid through changes and the conversion.
 *
 * Fields of a hash in a tree may expire (field_expiry.h). Expired fields are *hidden* here until
 * they are removed.
 *
 * Errors are sticky, as in a collection. Changes to rows are written at once, so a command must
 * save a key that it has changed, unless fields_open_new opened it.
 */
#ifndef Q_DB_TYPES_FIELDS_FIELDS_H
#define Q_DB_TYPES_FIELDS_FIELDS_H

#include "db/collection/collection.h"
#include "db/types/prefixed_key.h"

/* A hash or set keeps its insertion order until it has exceeded either of these limits. */
#define ORDERED_FIELDS_MAX    128
#define ORDERED_NAME_SIZE_MAX 64

struct field_rows {
    uint64_t count;
    uint64_t count_read;
    uint64_t bytes;    /* Total size of names and values. */
    size_t operations; /* The overlay's operation count before any change. */
    struct value row;  /* The row that was read last. */
    bool is_refused;   /* A row had no room for a field. */
};

/* Must not be copied or moved while it is open. */
struct fields {
    struct collection collection; /* Has the error and the expiry time in either layout. */
    struct machine *machine;
    const struct type *type; /* type_hash or type_set. */
    struct bytes key;
    struct prefixed_key tree_key;
    struct field_rows rows;
    uint64_t expired; /* Number of stored fields that are hidden. */
    bool has_rows;
};

/* An absent key opens without fields. Returns false if WRONGTYPE was replied or the read failed.
 * Call fields_close in either case. */
bool fields_open(struct fields *fields,
                 struct machine *machine,
                 struct bytes key,
                 const struct type *type,
                 struct buf *reply);
/* As fields_open, for a hash that is to get expiry times. A hash in rows is read into a tree in
 * memory, within the work limit, and saving it then replaces the rows. */
bool fields_open_as_tree(struct fields *fields,
                         struct machine *machine,
                         struct bytes key,
                         struct buf *reply);
/* Opens an empty hash or set in memory. Saving it replaces whatever the key holds then. */
void fields_open_new(struct fields *fields,
                     struct machine *machine,
                     struct bytes key,
                     const struct type *type);
/* Writes the changes, and removes the key if it has no fields. Returns false if they were undone
 * and an error was replied, or if there is a sticky error. */
bool fields_save(struct fields *fields, struct buf *reply);
/* Returns Q_OK or the first error. A zeroed struct may be closed. */
int fields_close(struct fields *fields);

uint64_t fields_count(const struct fields *fields);
/* Returns false if there is no such field. The value is borrowed until the next call. */
bool fields_get(struct fields *fields, struct bytes name, struct bytes *out_value);
/* Sets a field and clears its expiry time. Returns true if the field is new. */
bool fields_put(struct fields *fields, struct bytes name, struct bytes value);
/* As fields_put, but the field keeps its expiry time. */
void fields_update(struct fields *fields, struct bytes name, struct bytes value);
/* Returns true if the field existed. */
bool fields_remove(struct fields *fields, struct bytes name);

/* 0 = the field never expires, or is absent. */
uint64_t fields_expiry(struct fields *fields, struct bytes name);
/* The field must exist. A time other than 0 must not have passed, and needs the tree layout. */
void fields_set_expiry(struct fields *fields, struct bytes name, uint64_t expires_ms);
/* Removes up to `limit` expired fields of a hash in a tree. Q_OK or the first error. */
int fields_purge(struct machine *machine, struct bytes key, uint64_t limit, uint64_t *out_removed);

/* fields_walk visits fields in the order of their hashes, from the hash `from` on, until `visit`
 * returns false or the end. Fields with one hash are always visited together. Returns the hash at
 * which to continue; 0 = all were visited. */
typedef bool (*fields_visit_fn)(void *context, struct bytes name, struct bytes value);
uint64_t fields_walk(struct fields *fields, uint64_t from, fields_visit_fn visit, void *context);
/* As fields_walk from the beginning, but in insertion order if that is known. */
void fields_walk_all(struct fields *fields, fields_visit_fn visit, void *context);
/* Only for a tree: outputs the field with this rank, borrowed until the next read. Ranks are in the
 * order of hashes unless fields are hidden. */
bool fields_at(struct fields *fields, uint64_t rank, struct tree_entry *out_field);

/* Callbacks for struct type. */
bool fields_size(struct bytes contents, struct extent *out_extent);
struct bytes fields_dump_entry(const struct tree_entry *entry, size_t part, struct buf *scratch);

/* Outputs the stored entry with this rank in insertion order, or in the order of hashes if that is
 * not known. It is borrowed as from tree_at. */
void fields_entry_by_age(struct collection *collection,
                         uint64_t rank,
                         struct tree_entry *out_entry);

/* field_hash orders the fields. It is below FIELD_HASH_END, so that a scan cursor can hold it. */
#define FIELD_HASH_END ((uint64_t)1 << 62)
uint64_t field_hash(struct bytes name);

#endif
