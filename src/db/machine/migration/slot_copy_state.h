/* The state of a slot copy (slot_copy.h), shared by its scan (slot_copy.c) and its tracking of
 * concurrent writes (slot_copy_writes.c). */
#ifndef Q_DB_MACHINE_MIGRATION_SLOT_COPY_STATE_H
#define Q_DB_MACHINE_MIGRATION_SLOT_COPY_STATE_H

#include "base/hash.h"
#include "base/os/hash_table.h"
#include "base/os/heap.h"
#include "db/machine/migration/slot_copy.h"

#define NO_TARGET UINT16_MAX

enum phase { PHASE_KEYS, PHASE_IDS, PHASE_CHANGES, PHASE_DEFERRED, PHASE_ELEMENTS, PHASE_GARBAGE };

/* A row that is dirty or deferred, or the row of a key with pages. */
struct tracked_row {
    struct hash_entry entry;
    struct list link;          /* In `dirty_keys`, `dirty_rows` or `deferred`, or in none. */
    struct tracked_tree *tree; /* The collection that the key had when it was last read. */
    uint32_t dirty_size;       /* 0 = the row is not dirty. */
    uint32_t name_size;
    uint8_t name[]; /* The row's storage key. */
};

/* A collection whose pages are copied. */
struct tracked_tree {
    struct hash_entry entry;
    struct list link; /* In `unscanned` or `orphans`, or in none. */
    /* NULL = the key is gone, but a RENAME may have kept the collection. */
    struct tracked_row *owner;
    uint64_t id;
    uint64_t scan_from; /* The pages [scan_from, scan_end) have yet to be scanned. */
    uint64_t scan_end;
    uint64_t scanned_size;
    uint64_t last_sent; /* The highest page number sent. */
    uint32_t number;    /* Identifies the collection in records. */
    uint16_t target;
};

struct slot_copy {
    struct machine *machine; /* Borrowed. A scan uses the next three fields instead. */
    struct engine *engine;
    struct slot_ownership ownership; /* Owned; only its tables and index are up to date. */
    group_id group;
    bool is_scanning;
    struct slot_copy_status status_before; /* `status` at the start of the running scan. */
    struct buf writes; /* Writes during the scan: kind u8, sized key, value size u32. */
    struct slot_copy_status status;
    enum phase phase;
    struct storage_key cursor; /* The scan has passed the rows below this key. */
    struct hash_table rows;
    struct hash_table trees;
    struct list dirty_keys;
    struct list dirty_rows; /* Pages and request ids. */
    struct list deferred;
    struct list unscanned;
    struct list orphans;
    /* Copies of the rows that list pages to delete, taken when tracking ended; each after its
     * size. */
    struct buf garbage;
    struct buf *records; /* Owned: by target. */
    bool *is_target;     /* Owned. */
    uint64_t work;       /* Bytes of work done so far. */
    uint64_t work_end;   /* The value of `work` at which the running call stops. */
    uint64_t throttled_until_ms;
    size_t key_work; /* What a key that the running scan sends adds to `work`. */
    size_t size_max;
    size_t deferred_size;
    uint32_t tree_count;
    uint32_t delay_ms;
    uint16_t target_count;
    int err;
};

static inline struct bytes name_of(const struct tracked_row *row)
{
    return bytes_of(row->name, row->name_size);
}

static inline struct tracked_row *find_or_add_row(struct slot_copy *copy, struct bytes name)
{
    const uint64_t hash = hash_bytes(name);
    for (struct hash_entry *at = hash_table_chain(&copy->rows, hash); at != NULL; at = at->next) {
        struct tracked_row *row = LIST_ITEM(at, struct tracked_row, entry);
        if (at->hash == hash && bytes_equal(name_of(row), name)) {
            return row;
        }
    }
    struct tracked_row *row = heap_alloc(sizeof *row + name.size);
    list_init(&row->link);
    row->name_size = (uint32_t)name.size;
    memcpy(row->name, name.data, name.size);
    hash_table_add(&copy->rows, &row->entry, hash);
    return row;
}

static inline uint64_t hash_of_id(uint64_t id)
{
    return hash_bytes(bytes_of(&id, sizeof id));
}

static inline struct tracked_tree *find_tree(const struct slot_copy *copy, uint64_t id)
{
    struct hash_entry *at = hash_table_chain(&copy->trees, hash_of_id(id));
    while (at != NULL && LIST_ITEM(at, struct tracked_tree, entry)->id != id) {
        at = at->next;
    }
    return at != NULL ? LIST_ITEM(at, struct tracked_tree, entry) : NULL;
}

/* `name` is the storage key of a row of KEY, ELEMENT or ID. */
static inline uint16_t slot_of_row(struct bytes name)
{
    return (uint16_t)(name.data[sizeof(group_id) + 1] << 8 | name.data[sizeof(group_id) + 2]);
}

static inline struct bytes key_of_row(struct bytes name)
{
    return bytes_of(name.data + STORAGE_KEY_PREFIX_SIZE, name.size - STORAGE_KEY_PREFIX_SIZE);
}

static inline uint16_t target_of(const struct slot_copy *copy, struct bytes key)
{
    const struct slot_ownership *ownership = &copy->ownership;
    const uint32_t after = placement_index_of_key(&ownership->tables->after, key);
    const bool moves = after != ownership->index &&
                       placement_index_of_key(&ownership->tables->before, key) == ownership->index;
    return moves ? (uint16_t)after : NO_TARGET;
}

#endif
