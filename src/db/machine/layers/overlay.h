/* The overlay holds the writes of the batch being applied, and makes them readable before they
 * reach the engine.
 *
 * Many log entries are applied in one engine batch, and a later entry must see what an earlier one
 * wrote. The overlay keeps every operation in order (for the engine) and the newest value of each
 * key (for reads).
 *
 * A *family* is a set of rows whose keys differ only in the last 8 bytes: the elements of one list,
 * or the fields of one hash. A family can also be iterated, and deleted all at once. Its rows must
 * be written with the *_member and *_family functions; elements.h does that for the state machine.
 */
#ifndef Q_DB_MACHINE_LAYERS_OVERLAY_H
#define Q_DB_MACHINE_LAYERS_OVERLAY_H

#include "base/os/buf.h"
#include "store/engine.h"

struct overlay_block;  /* Memory that lives until the overlay is cleared. */
struct overlay_family; /* What was written to one family. */

struct overlay_note {
    uint32_t older;    /* The previous operation in the same family. */
    uint32_t replaces; /* Index + 1 of the previous operation on the same key; 0 = none. */
    uint32_t hash;     /* Hash of the operation's key. */
    uint16_t tag;
    uint8_t hides;    /* The operation's index in `hidden`, + 1; 0 = none. */
    bool is_replaced; /* A later operation has the same key. */
};

/* A mark records what the overlay held for one key at some moment (an operation, or none), so that
 * overlay_is_current can tell cheaply that the key is unchanged. */
struct overlay_mark {
    uint64_t epoch;     /* 0 = the mark is never current. */
    uint32_t hash;      /* Hash of the key. */
    uint32_t operation; /* The operation's index + 1; 0 = the key had none. */
};

/* Values of up to OVERLAY_UNITS_MAX units are stored in whole units, so that their memory can be
 * reused. */
#define OVERLAY_UNIT         ((size_t)256)
#define OVERLAY_UNITS_MAX    20
#define OVERLAY_RECYCLED_MAX (OVERLAY_UNITS_MAX * OVERLAY_UNIT)
#define OVERLAY_HIDDEN_MAX   2

struct overlay {
    struct engine_operation *operations; /* Owned; keys and values point into blocks. */
    size_t operation_count;
    size_t operation_capacity;
    /* Owned: a hash table with open addressing. A slot's low bits (below table_size) hold an
     * operation's index + 1, and its high bits are those of the key's hash. 0 = free. */
    uint32_t *table;
    size_t table_size;
    struct overlay_note *notes;      /* Owned: one for each operation. */
    struct overlay_family *families; /* Owned: open addressing, as large as the table, or NULL. */
    size_t family_count;
    struct overlay_block *blocks;       /* Owned. */
    struct overlay_undo *undo;          /* Undo record of the newest overlay_edit; in `blocks`. */
    uint8_t *spares[OVERLAY_UNITS_MAX]; /* Lists of recycled memory, by size. */
    size_t recycled_to;       /* Values replaced by operations before this index are recycled. */
    size_t recycled_inner_to; /* As recycled_to, for overlay_recycle with a `first` above 0. */
    /* Index + 1 of the newest overlay_hide_range of each range. */
    uint32_t hidden[OVERLAY_HIDDEN_MAX];
    size_t bytes;
    uint64_t rewind_count; /* Number of rewinds; clearing counts as one. */
    /* Identifies the overlay's contents for marks. The user of marks sets it to a number that no
     * overlay has had. Rewinding, clearing and hiding a range reset it to 0. */
    uint64_t epoch;
    uint16_t tag; /* Set by the writer; labels the following operations (overlay_tag). */
};

/* A zeroed struct is an empty overlay. */
void overlay_deinit(struct overlay *overlay);
void overlay_clear(struct overlay *overlay);

/* Forgets every operation but the first `operation_count`. Takes O(all operations), so it is meant
 * for rare cases. */
void overlay_rewind(struct overlay *overlay, size_t operation_count);

/* Reuses the memory of values that were written from operation `first` on, and overwritten since.
 * Afterwards the overlay must not be rewound to a point between `first` and now, and values that
 * were read from it are invalid. */
void overlay_recycle(struct overlay *overlay, size_t first);
/* Drops each operation that a later one on its key replaces. Nothing but reading `operations` and
 * overlay_clear may follow. */
void overlay_compact(struct overlay *overlay);

/* Memory in which the caller builds one key or one value for overlay_add. */
uint8_t *overlay_reserve(struct overlay *overlay, size_t size);
/* Adds an operation whose key and value, if it has one, are from overlay_reserve. */
void overlay_add(struct overlay *overlay, struct engine_operation operation);

/* Writes the key again with its newest value, without copying that value. This works only if the
 * value is large, and `rest` points at its bytes after the first `head_size`. Otherwise it does
 * nothing and returns false. The value still counts as a copy in `bytes`. `key` is from
 * overlay_reserve. */
bool overlay_put_again(struct overlay *overlay,
                       struct bytes key,
                       size_t head_size,
                       struct bytes rest);
/* The value of the last operation. */
static inline struct bytes overlay_last_value(const struct overlay *overlay)
{
    return overlay->operations[overlay->operation_count - 1].value;
}
/* Lets the caller overwrite a part of the last operation's value. After overlay_put_again this also
 * changes the value that was read before, until overlay_rewind restores it. */
uint8_t *overlay_edit(struct overlay *overlay, struct bytes part);

/* These copy their arguments. */
void overlay_put(struct overlay *overlay, struct bytes key, struct bytes value);
void overlay_delete(struct overlay *overlay, struct bytes key);
/* Deletes [from, to) in the engine, but reads of the overlay do not see the deletion. Use it only
 * for rows that are not read again before they are put anew. */
void overlay_delete_range(struct overlay *overlay, struct bytes from, struct bytes to);
/* As overlay_delete_range, but overlay_get sees it. For at most OVERLAY_HIDDEN_MAX different
 * ranges.
 */
void overlay_hide_range(struct overlay *overlay, struct bytes from, struct bytes to);

#define OVERLAY_MEMBER_SIZE 8 /* The bytes at the end of a key that differ within a family. */
/* As overlay_put and overlay_delete, for a key of a family. */
void overlay_put_member(struct overlay *overlay, struct bytes key, struct bytes value);
void overlay_delete_member(struct overlay *overlay, struct bytes key);
/* Deletes a whole family by one operation. `from` is its first possible key, and `to` its last,
 * which is never in use. */
void overlay_delete_family(struct overlay *overlay, struct bytes from, struct bytes to);

enum overlay_found {
    OVERLAY_UNKNOWN, /* Ask the engine. */
    OVERLAY_DELETED,
    OVERLAY_VALUE
};
/* `out_value` is borrowed until the overlay is cleared or recycled. */
enum overlay_found overlay_get(const struct overlay *overlay,
                               struct bytes key,
                               struct bytes *out_value);
/* As overlay_get, and outputs a mark for the key. */
enum overlay_found overlay_get_marked(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value,
                                      struct overlay_mark *out_mark);
/* Returns a mark for the key of the last operation, which must not be a range deletion. */
struct overlay_mark overlay_mark_last(const struct overlay *overlay);
/* True only if overlay_get still gives for the key what it gave when the mark was made. */
bool overlay_is_current(const struct overlay *overlay, const struct overlay_mark *mark);
/* As overlay_put for the key of a current mark that has an operation, without looking it up. */
void overlay_put_marked(struct overlay *overlay,
                        const struct overlay_mark *mark,
                        struct bytes value);
/* As overlay_get, for a key of a family: deletions of the whole family are seen. */
enum overlay_found overlay_get_member(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value);
/* As engine_prefetch. */
void overlay_prefetch(const struct overlay *overlay, const struct bytes *keys, size_t count);

/* Outputs the tag of operation `i`. Returns false if a later operation has the same key. */
bool overlay_tag(const struct overlay *overlay, size_t i, uint16_t *out_tag);

/* Appends to `out` the newest operation, put or delete, on each key of `key`'s family that is not
 * below `key`, in order of keys. They are appended as struct engine_operation, and borrow until the
 * overlay is cleared. Returns true if the engine's rows of the family were deleted. */
bool overlay_family(const struct overlay *overlay, struct bytes key, struct buf *out);

#endif
