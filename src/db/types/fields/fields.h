/* What holds fields: a hash, whose fields have values, and a set, whose members have none.
 *
 * They are in a tree (db/collection/collection.h), or in the rows of release 0.1.0 until the key is
 * converted. Both layouts are ordered by the hash of a name, so a cursor of HSCAN or SSCAN
 * (field_cursor.h) outlasts changes and the conversion.
 *
 * Fields of a hash in a tree may expire (field_expiry.h). Those whose time has come are hidden here
 * until they are removed.
 *
 * Errors are sticky, as in a collection. Changes to rows are written at once, so a command must
 * save a key that it has changed, unless fields_open_new opened it.
 */
#ifndef Q_DB_TYPES_FIELDS_FIELDS_H
#define Q_DB_TYPES_FIELDS_FIELDS_H

#include "db/collection/collection.h"
#include "db/types/prefixed_key.h"

/* A hash or set keeps its insertion order until it has had more fields, or a longer name. */
#define ORDERED_FIELDS_MAX    128
#define ORDERED_NAME_SIZE_MAX 64

struct field_rows {
    uint64_t count;
    uint64_t count_read;
    uint64_t bytes;    /* Names and values in sum. */
    size_t operations; /* Of the overlay, before any change. */
    struct value row;  /* That was read last. */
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
    uint64_t expired; /* Stored fields that are hidden. */
    bool has_rows;
};

/* An absent key opens without fields. False: WRONGTYPE was replied, or the read failed. Close it in
 * either case. */
bool fields_open(struct fields *fields,
                 struct machine *machine,
                 struct bytes key,
                 const struct type *type,
                 struct buf *reply);
/* The same for a hash that is to get expiry times. One in rows is read into memory, within the work
 * limit, and saving it then replaces them. */
bool fields_open_as_tree(struct fields *fields,
                         struct machine *machine,
                         struct bytes key,
                         struct buf *reply);
/* An empty one in memory. Saving it replaces whatever the key holds then. */
void fields_open_new(struct fields *fields,
                     struct machine *machine,
                     struct bytes key,
                     const struct type *type);
/* Writes the changes, and removes the key if it has no fields. False: they were undone and an error
 * was replied, or there is a sticky one. */
bool fields_save(struct fields *fields, struct buf *reply);
/* Q_OK, or the first error. A zeroed one may be closed. */
int fields_close(struct fields *fields);

uint64_t fields_count(const struct fields *fields);
/* False: there is no such field. The value is borrowed until the next call. */
bool fields_get(struct fields *fields, struct bytes name, struct bytes *out_value);
/* Clears the field's expiry time. True: the field is new. */
bool fields_put(struct fields *fields, struct bytes name, struct bytes value);
/* As fields_put, but the field keeps its expiry time. */
void fields_update(struct fields *fields, struct bytes name, struct bytes value);
/* True: the field was there. */
bool fields_remove(struct fields *fields, struct bytes name);

/* 0 = the field never expires, or is absent. */
uint64_t fields_expiry(struct fields *fields, struct bytes name);
/* Of a field that exists; a time other than 0 has not passed, and needs a tree. */
void fields_set_expiry(struct fields *fields, struct bytes name, uint64_t expires_ms);
/* Removes up to `limit` expired fields of a hash in a tree. Q_OK or the first error. */
int fields_purge(struct machine *machine, struct bytes key, uint64_t limit, uint64_t *out_removed);

/* Visits fields in the order of their hashes, from that one on, until `visit` returns false or the
 * end. Fields of one hash go together. Returns where to go on; 0 = all were visited. */
typedef bool (*fields_visit_fn)(void *context, struct bytes name, struct bytes value);
uint64_t fields_walk(struct fields *fields, uint64_t from, fields_visit_fn visit, void *context);
/* The same from the beginning, in insertion order if that is known. */
void fields_walk_all(struct fields *fields, fields_visit_fn visit, void *context);
/* Only for a tree: the field of a rank, borrowed until the next read. Ranks are in the order of
 * hashes unless fields are hidden. */
bool fields_at(struct fields *fields, uint64_t rank, struct tree_entry *out_field);

/* For struct type. */
bool fields_size(struct bytes contents, struct extent *out_extent);
struct bytes fields_dump_entry(const struct tree_entry *entry, size_t part, struct buf *scratch);

/* Where a field is in that order; below FIELD_HASH_END, which a cursor of SCAN can say. */
#define FIELD_HASH_END ((uint64_t)1 << 62)
uint64_t field_hash(struct bytes name);

#endif
