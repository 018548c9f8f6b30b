/* Writes of the batch being applied, readable before they reach the engine.
 *
 * Many log entries are applied in one engine batch; a later entry must see what an earlier one
 * wrote. The overlay keeps every operation in order (for the engine) and the newest value of each
 * key (for reads).
 *
 * Rows of a FAMILY (elements of one list, fields of one hash) can also be walked through, and
 * deleted all at once. A family is what has the same key but for the last 8 bytes. They must be
 * written by the functions that say so; elements.h does that for the state machine.
 */
#ifndef Q_DB_MACHINE_LAYERS_OVERLAY_H
#define Q_DB_MACHINE_LAYERS_OVERLAY_H

#include "base/os/buf.h"
#include "store/engine.h"

struct overlay_block;  /* Memory that lives until the overlay is cleared. */
struct overlay_family; /* What was written of one. */

struct overlay_note {
    uint32_t older;    /* The operation before in its family. */
    uint32_t replaces; /* The operation before on its key, + 1; 0 = none. */
    uint32_t hash;     /* Of its key. */
    uint16_t tag;
    uint8_t hides;    /* Its place in `hidden`, + 1; 0 = it has none. */
    bool is_replaced; /* By a later operation on its key. */
};

/* What the overlay held for one key at some moment: an operation, or none. */
struct overlay_mark {
    uint64_t epoch;     /* 0 = it is never current. */
    uint32_t hash;      /* Of the key. */
    uint32_t operation; /* Its index + 1; 0 = the key had none. */
};

/* Values of up to so many units are stored in whole units, so that their memory can be reused. */
#define OVERLAY_UNIT         ((size_t)256)
#define OVERLAY_UNITS_MAX    20
#define OVERLAY_RECYCLED_MAX (OVERLAY_UNITS_MAX * OVERLAY_UNIT)
#define OVERLAY_HIDDEN_MAX   2

struct overlay {
    struct engine_operation *operations; /* Owned; keys and values point into blocks. */
    size_t operation_count;
    size_t operation_capacity;
    /* Owned: open addressing. The bits of a slot below table_size hold an operation's index + 1,
     * and the others are those of its hash. 0 = free. */
    uint32_t *table;
    size_t table_size;
    struct overlay_note *notes;      /* Owned: one for each operation. */
    struct overlay_family *families; /* Owned: open addressing, as large as the table, or NULL. */
    size_t family_count;
    struct overlay_block *blocks;        /* Owned. */
    struct overlay_undo *undo;           /* Of the newest overlay_edit; in `blocks`. */
    uint8_t *spares[OVERLAY_UNITS_MAX];  /* Lists of recycled memory, by size. */
    size_t recycled_to;                  /* What the operations before it replace is recycled ... */
    size_t recycled_inner_to;            /* ... or was looked at for a `first` above 0. */
    uint32_t hidden[OVERLAY_HIDDEN_MAX]; /* The newest overlay_hide_range of each range, + 1. */
    size_t bytes;
    uint64_t rewind_count; /* Clearing counts as one. */
    /* For marks. Their user gives it a number that no overlay has had. Rewinding, clearing and
     * hiding a range make it 0. */
    uint64_t epoch;
    uint16_t tag; /* What the writer says of the operations to come: for overlay_tag. */
};

/* A zeroed struct is an empty overlay. */
void overlay_deinit(struct overlay *overlay);
void overlay_clear(struct overlay *overlay);

/* Forgets every operation but the first `operation_count`. O(all operations): it is for what is
 * rare. */
void overlay_rewind(struct overlay *overlay, size_t operation_count);

/* Reuses the memory of values that were written from operation `first` on, and written again since.
 * From then on it must not be rewound to between `first` and now, and values that were read from it
 * are invalid. */
void overlay_recycle(struct overlay *overlay, size_t first);
/* Drops each operation that a later one on its key replaces. Nothing but reading `operations` and
 * overlay_clear may follow. */
void overlay_compact(struct overlay *overlay);

/* Memory in which the caller builds one key or one value for overlay_add. */
uint8_t *overlay_reserve(struct overlay *overlay, size_t size);
/* Its key and its value, if it has one, are from overlay_reserve. */
void overlay_add(struct overlay *overlay, struct engine_operation operation);

/* If the key's newest value is large, and consists of `head_size` bytes and the very memory of
 * `rest`: puts that value again without copying it, and counts it as a copy. `key` is from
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
/* Lets the caller overwrite a part of that value. After overlay_put_again this also changes the
 * value that was read before, until overlay_rewind restores it. */
uint8_t *overlay_edit(struct overlay *overlay, struct bytes part);

/* These copy their arguments. */
void overlay_put(struct overlay *overlay, struct bytes key, struct bytes value);
void overlay_delete(struct overlay *overlay, struct bytes key);
/* [from, to): reads do not see it. For what is not read any more before it is put anew. */
void overlay_delete_range(struct overlay *overlay, struct bytes from, struct bytes to);
/* As overlay_delete_range, but overlay_get sees it. For at most OVERLAY_HIDDEN_MAX different
 * ranges.
 */
void overlay_hide_range(struct overlay *overlay, struct bytes from, struct bytes to);

#define OVERLAY_MEMBER_SIZE 8 /* Of a key in a family: what makes it differ from the others. */
/* The same for a key of a family. */
void overlay_put_member(struct overlay *overlay, struct bytes key, struct bytes value);
void overlay_delete_member(struct overlay *overlay, struct bytes key);
/* Deletes the whole family of `from`, its first possible key, by one operation; `to` is its last
 * one, which is never in use. */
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
/* As overlay_get, and marks the key. */
enum overlay_found overlay_get_marked(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value,
                                      struct overlay_mark *out_mark);
/* Marks the key of the last operation, which is no range. */
struct overlay_mark overlay_mark_last(const struct overlay *overlay);
/* True only if overlay_get still gives for the key what it gave when the mark was made. */
bool overlay_is_current(const struct overlay *overlay, const struct overlay_mark *mark);
/* As overlay_put for the key of a current mark that has an operation, without looking it up. */
void overlay_put_marked(struct overlay *overlay,
                        const struct overlay_mark *mark,
                        struct bytes value);
/* As overlay_get, for a key of a family: deletions of the whole are seen. */
enum overlay_found overlay_get_member(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value);
/* As engine_prefetch. */
void overlay_prefetch(const struct overlay *overlay, const struct bytes *keys, size_t count);

/* The tag of an operation that is the newest one on its key; false: another one has followed. */
bool overlay_tag(const struct overlay *overlay, size_t i, uint16_t *out_tag);

/* The newest operation, put or delete, on each key of the family of `key` that is not below it, in
 * order of keys: appended to `out` as struct engine_operation, which borrows until the overlay is
 * cleared. True when what the engine has of the family was deleted. */
bool overlay_family(const struct overlay *overlay, struct bytes key, struct buf *out);

#endif
