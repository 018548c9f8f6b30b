#include "db/machine/layers/overlay.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/prefetch.h"
#include "base/short_bytes.h"

#include <stdlib.h>

#define BLOCK_SIZE       ((size_t)64 * 1024)
#define LARGE_BLOCK_SIZE ((size_t)1023 * 1024)
#define OPERATIONS_FIRST 256
#define TABLE_FIRST      1024
#define TABLE_SPARSE     128 /* Above this many slots per operation, the table shrinks. */
#define TABLE_FEW        64 /* Above this many slots per operation, slots are cleared one by one. */
#define TABLE_CACHED     16384 /* Up to this many slots stay in the CPU cache. */

#define NO_FAMILY UINT32_MAX /* A value of overlay_note.older. */

/* Both fields are an operation's index + 1; 0 = none. */
struct overlay_family {
    uint32_t newest;  /* The family's newest operation; 0 = this slot of the table is free. */
    uint32_t deleted; /* The last operation that deleted the whole family. */
};

struct overlay_block {
    struct overlay_block *next;
    size_t used;
    size_t size;
    uint8_t data[];
};

/* Bytes that overlay_edit has overwritten in a value that earlier operations share. */
struct __attribute__((packed)) overlay_undo {
    struct overlay_undo *older;
    uint8_t *at;
    uint32_t size;
    uint32_t operation; /* Index of the operation that was edited. */
    uint8_t data[];
};

/* A large batch takes large blocks, which waste less. A large value gets a block of its own. */
Q_NOINLINE static uint8_t *allocate_in_new_block(struct overlay *overlay, size_t wanted)
{
    const size_t usual = overlay->bytes > 4 * LARGE_BLOCK_SIZE ? LARGE_BLOCK_SIZE : BLOCK_SIZE;
    const bool is_own = wanted > BLOCK_SIZE;
    const size_t size = is_own ? wanted : usual;
    struct overlay_block **link =
        is_own && overlay->blocks != NULL ? &overlay->blocks->next : &overlay->blocks;
    struct overlay_block *block = heap_alloc_raw(sizeof *block + size);
    *block = (struct overlay_block){.next = *link, .used = wanted, .size = size};
    *link = block;
    return block->data;
}

static uint8_t *allocate_bytes(struct overlay *overlay, size_t wanted)
{
    if (overlay->blocks == NULL || overlay->blocks->size - overlay->blocks->used < wanted) {
        return allocate_in_new_block(overlay, wanted);
    }
    struct overlay_block *block = overlay->blocks;
    block->used += wanted;
    return block->data + block->used - wanted;
}

/* Returns 0 if memory of this size is not recycled. */
static size_t units_of(size_t size)
{
    const size_t units = (size + OVERLAY_UNIT - 1) / OVERLAY_UNIT;
    return size >= OVERLAY_UNIT / 2 && units <= OVERLAY_UNITS_MAX ? units : 0;
}

uint8_t *overlay_reserve(struct overlay *overlay, size_t size)
{
    const size_t units = units_of(size);
    uint8_t *spare = units > 0 ? overlay->spares[units - 1] : NULL;
    overlay->bytes += size;
    if (spare == NULL) {
        return allocate_bytes(overlay, units > 0 ? units * OVERLAY_UNIT : size);
    }
    memcpy((void *)&overlay->spares[units - 1], spare, sizeof(void *));
    return spare;
}

static uint32_t mask_of(const struct overlay *overlay)
{
    return (uint32_t)overlay->table_size - 1;
}

/* Returns the key's slot, or the free slot where it would be. */
static uint32_t *slot_of(const struct overlay *overlay, uint32_t hash, struct bytes key)
{
    const uint32_t mask = mask_of(overlay);
    for (uint32_t at = hash;; at++) {
        uint32_t *slot = &overlay->table[at & mask];
        if (*slot == 0 || ((*slot ^ hash) <= mask &&
                           short_bytes_equal(overlay->operations[(*slot & mask) - 1].key, key))) {
            return slot;
        }
    }
}

/* The index + 1 of the newest operation on the key; 0 = none. */
static uint32_t find_operation(const struct overlay *overlay, struct bytes key)
{
    return *slot_of(overlay, (uint32_t)hash_bytes(key), key) & mask_of(overlay);
}

static uint32_t slot_value(const struct overlay *overlay, uint32_t hash, size_t i)
{
    return (hash & ~mask_of(overlay)) | (uint32_t)(i + 1);
}

static struct bytes family_of(struct bytes key)
{
    Q_CHECK(key.size > OVERLAY_MEMBER_SIZE);
    return bytes_of(key.data, key.size - OVERLAY_MEMBER_SIZE);
}

/* Returns the slot of the key's family, or the free slot where it would be. */
static struct overlay_family *find_family(const struct overlay *overlay, struct bytes key)
{
    const struct bytes family = family_of(key);
    const size_t mask = overlay->table_size - 1;
    size_t slot = (size_t)hash_bytes(family) & mask;
    for (;; slot = (slot + 1) & mask) {
        struct overlay_family *found = &overlay->families[slot];
        if (found->newest == 0 ||
            bytes_equal(family_of(overlay->operations[found->newest - 1].key), family)) {
            return found;
        }
    }
}

/* Makes operation `i` the newest one of its family. */
static void link_member(struct overlay *overlay, size_t i)
{
    if (overlay->families == NULL) {
        overlay->families = heap_alloc(overlay->table_size * sizeof *overlay->families);
    }
    const struct engine_operation *operation = &overlay->operations[i];
    struct overlay_family *family = find_family(overlay, operation->key);
    overlay->family_count += family->newest == 0;
    overlay->notes[i].older = family->newest;
    family->newest = (uint32_t)(i + 1);
    if (operation->kind == ENGINE_DELETE_RANGE) {
        family->deleted = family->newest;
    }
}

/* Enters the newest operation of each key and family into the tables, which must be all zero. */
static void fill_tables(struct overlay *overlay)
{
    for (size_t i = 0; i < overlay->operation_count; i++) {
        if (overlay->operations[i].kind != ENGINE_DELETE_RANGE && !overlay->notes[i].is_replaced) {
            const uint32_t hash = overlay->notes[i].hash;
            *slot_of(overlay, hash, overlay->operations[i].key) = slot_value(overlay, hash, i);
        }
        if (overlay->notes[i].older != NO_FAMILY) {
            link_member(overlay, i);
        }
        if (overlay->notes[i].hides > 0) {
            overlay->hidden[overlay->notes[i].hides - 1] = (uint32_t)(i + 1);
        }
    }
}

/* Frees every slot. Each key's slot is in the run of used slots that begins at its hash. */
static void clear_table(struct overlay *overlay)
{
    if (overlay->operation_count > overlay->table_size / TABLE_FEW) {
        memset(overlay->table, 0, overlay->table_size * sizeof *overlay->table);
        return;
    }
    const uint32_t mask = mask_of(overlay);
    for (size_t i = 0; i < overlay->operation_count; i++) {
        for (uint32_t at = overlay->notes[i].hash; overlay->table[at & mask] != 0; at++) {
            overlay->table[at & mask] = 0;
        }
    }
}

static void forget_families(struct overlay *overlay)
{
    if (overlay->family_count > 0) {
        memset(overlay->families, 0, overlay->table_size * sizeof *overlay->families);
        overlay->family_count = 0;
    }
}

static void resize_table(struct overlay *overlay, size_t table_size)
{
    overlay->table_size = table_size;
    heap_free(overlay->table);
    heap_free(overlay->families);
    overlay->families = NULL;
    overlay->family_count = 0;
    overlay->table = heap_alloc(overlay->table_size * sizeof *overlay->table);
    fill_tables(overlay);
}

Q_NOINLINE static void grow(struct overlay *overlay)
{
    if (overlay->operation_count == overlay->operation_capacity) {
        const size_t capacity =
            overlay->operation_capacity > 0 ? overlay->operation_capacity * 2 : OPERATIONS_FIRST;
        overlay->operations =
            heap_realloc(overlay->operations, capacity * sizeof *overlay->operations);
        overlay->notes = heap_realloc(overlay->notes, capacity * sizeof *overlay->notes);
        overlay->operation_capacity = capacity;
    }
    if ((overlay->operation_count + 1) * 2 > overlay->table_size) {
        resize_table(overlay, overlay->table_size > 0 ? overlay->table_size * 2 : TABLE_FIRST);
    }
}

/* Makes room for one more operation, and returns its index. */
static inline size_t make_room(struct overlay *overlay)
{
    const size_t i = overlay->operation_count;
    if (i == overlay->operation_capacity || (i + 1) * 2 > overlay->table_size) {
        grow(overlay);
    }
    return i;
}

void overlay_add(struct overlay *overlay, struct engine_operation operation)
{
    const size_t i = make_room(overlay);
    struct overlay_note note = {.older = NO_FAMILY, .tag = overlay->tag};
    if (operation.kind != ENGINE_DELETE_RANGE) {
        note.hash = (uint32_t)hash_bytes(operation.key);
        uint32_t *slot = slot_of(overlay, note.hash, operation.key);
        note.replaces = *slot & mask_of(overlay);
        *slot = slot_value(overlay, note.hash, i);
    }
    if (note.replaces > 0) {
        overlay->notes[note.replaces - 1].is_replaced = true;
    }
    overlay->notes[i] = note;
    overlay->operations[i] = operation;
    overlay->operation_count++;
}

Q_FLATTEN Q_NOINLINE static void add(struct overlay *overlay,
                                     enum engine_operation_kind kind,
                                     struct bytes key,
                                     struct bytes value)
{
    key = short_bytes_copy(overlay_reserve(overlay, key.size), key);
    value = short_bytes_copy(overlay_reserve(overlay, value.size), value);
    overlay_add(overlay, (struct engine_operation){kind, key, value});
}

Q_NOINLINE bool overlay_put_again(struct overlay *overlay,
                                  struct bytes key,
                                  size_t head_size,
                                  struct bytes rest)
{
    struct bytes value = {0};
    if (rest.size <= OVERLAY_RECYCLED_MAX || overlay_get(overlay, key, &value) != OVERLAY_VALUE ||
        value.size != head_size + rest.size || value.data + head_size != rest.data) {
        return false;
    }
    overlay->bytes += value.size;
    overlay_add(overlay, (struct engine_operation){ENGINE_PUT, key, value});
    return true;
}

Q_NOINLINE uint8_t *overlay_edit(struct overlay *overlay, struct bytes part)
{
    const struct bytes value = overlay_last_value(overlay);
    Q_CHECK(part.data >= value.data && part.data + part.size <= value.data + value.size);
    uint8_t *at = (uint8_t *)(uintptr_t)part.data;
    const size_t last = overlay->operation_count - 1;
    const uint32_t replaced = overlay->notes[last].replaces;
    if (replaced > 0 && overlay->operations[replaced - 1].value.data == value.data) {
        struct overlay_undo *undo = (void *)allocate_bytes(overlay, sizeof *undo + part.size);
        *undo = (struct overlay_undo){overlay->undo, at, (uint32_t)part.size, (uint32_t)last};
        memcpy(undo->data, at, part.size);
        overlay->undo = undo;
    }
    return at;
}

void overlay_clear(struct overlay *overlay)
{
    struct overlay_block *block = overlay->blocks;
    /* One ordinary block is kept, so that a steady load allocates nothing. */
    struct overlay_block *kept = NULL;
    while (block != NULL) {
        struct overlay_block *next = block->next;
        if (kept == NULL && block->size == BLOCK_SIZE) {
            kept = block;
        } else {
            heap_free(block);
        }
        block = next;
    }
    if (kept != NULL) {
        kept->next = NULL;
        kept->used = 0;
    }
    overlay->blocks = kept;
    overlay->undo = NULL;
    memset((void *)overlay->spares, 0, sizeof overlay->spares);
    overlay->bytes = 0;
    overlay_rewind(overlay, 0);
}

void overlay_rewind(struct overlay *overlay, size_t operation_count)
{
    Q_CHECK(operation_count <= overlay->operation_count);
    while (overlay->undo != NULL && overlay->undo->operation >= operation_count) {
        memcpy(overlay->undo->at, overlay->undo->data, overlay->undo->size);
        overlay->undo = overlay->undo->older;
    }
    for (size_t i = operation_count; operation_count > 0 && i < overlay->operation_count; i++) {
        if (overlay->notes[i].replaces > 0) {
            overlay->notes[overlay->notes[i].replaces - 1].is_replaced = false;
        }
    }
    if (overlay->table_size > 0) {
        clear_table(overlay);
    }
    overlay->operation_count = operation_count;
    overlay->rewind_count++;
    overlay->epoch = 0;
    overlay->recycled_to = 0;
    overlay->recycled_inner_to = 0;
    memset(overlay->hidden, 0, sizeof overlay->hidden);
    if (overlay->table_size > 0) {
        forget_families(overlay);
        fill_tables(overlay);
    }
}

void overlay_recycle(struct overlay *overlay, size_t first)
{
    size_t *next = first == 0 ? &overlay->recycled_to : &overlay->recycled_inner_to;
    for (*next = *next > first ? *next : first; *next < overlay->operation_count; ++*next) {
        const uint32_t replaced = overlay->notes[*next].replaces;
        struct bytes *value = replaced > first ? &overlay->operations[replaced - 1].value : NULL;
        const size_t units = value != NULL ? units_of(value->size) : 0;
        if (units > 0) {
            uint8_t *memory = (uint8_t *)(uintptr_t)value->data;
            memcpy(memory, (const void *)&overlay->spares[units - 1], sizeof(void *));
            overlay->spares[units - 1] = memory;
            overlay->bytes -= value->size;
            value->size = 0;
        }
    }
}

void overlay_compact(struct overlay *overlay)
{
    /* Each batch may clear the whole table, so the table must not keep the size that one large
     * batch gave it. */
    if (overlay->table_size > TABLE_FIRST &&
        overlay->operation_count < overlay->table_size / TABLE_SPARSE) {
        resize_table(overlay, overlay->table_size / 2);
    }
    size_t kept = 0;
    for (size_t i = 0; i < overlay->operation_count; i++) {
        if (!overlay->notes[i].is_replaced) {
            overlay->notes[kept].hash = overlay->notes[i].hash; /* For clear_table. */
            overlay->operations[kept++] = overlay->operations[i];
        }
    }
    overlay->operation_count = kept;
}

void overlay_deinit(struct overlay *overlay)
{
    overlay_clear(overlay);
    heap_free(overlay->blocks);
    heap_free(overlay->operations);
    heap_free(overlay->table);
    heap_free(overlay->notes);
    heap_free(overlay->families);
    *overlay = (struct overlay){0};
}

void overlay_put(struct overlay *overlay, struct bytes key, struct bytes value)
{
    add(overlay, ENGINE_PUT, key, value);
}

void overlay_delete(struct overlay *overlay, struct bytes key)
{
    add(overlay, ENGINE_DELETE, key, (struct bytes){0});
}

void overlay_delete_range(struct overlay *overlay, struct bytes from, struct bytes to)
{
    Q_CHECK(bytes_compare(from, to) < 0);
    add(overlay, ENGINE_DELETE_RANGE, from, to);
}

void overlay_hide_range(struct overlay *overlay, struct bytes from, struct bytes to)
{
    size_t i = 0;
    while (overlay->hidden[i] > 0 &&
           !bytes_equal(overlay->operations[overlay->hidden[i] - 1].key, from)) {
        i++;
        Q_CHECK(i < OVERLAY_HIDDEN_MAX);
    }
    overlay_delete_range(overlay, from, to);
    overlay->notes[overlay->operation_count - 1].hides = (uint8_t)(i + 1);
    overlay->hidden[i] = (uint32_t)overlay->operation_count;
    overlay->epoch = 0;
}

void overlay_put_member(struct overlay *overlay, struct bytes key, struct bytes value)
{
    add(overlay, ENGINE_PUT, key, value);
    link_member(overlay, overlay->operation_count - 1);
}

void overlay_delete_member(struct overlay *overlay, struct bytes key)
{
    add(overlay, ENGINE_DELETE, key, (struct bytes){0});
    link_member(overlay, overlay->operation_count - 1);
}

void overlay_delete_family(struct overlay *overlay, struct bytes from, struct bytes to)
{
    Q_CHECK(bytes_compare(from, to) < 0 && bytes_equal(family_of(from), family_of(to)));
    add(overlay, ENGINE_DELETE_RANGE, from, to);
    link_member(overlay, overlay->operation_count - 1);
}

/* Interprets the operation with index `found` - 1; 0 = there is none. */
static enum overlay_found read_operation(const struct overlay *overlay,
                                         uint32_t found,
                                         struct bytes *out_value)
{
    if (found == 0) {
        return OVERLAY_UNKNOWN;
    }
    const struct engine_operation *operation = &overlay->operations[found - 1];
    if (operation->kind == ENGINE_DELETE) {
        return OVERLAY_DELETED;
    }
    *out_value = operation->value;
    return OVERLAY_VALUE;
}

/* Whether a hidden range that is newer than the operation `found` covers the key. */
Q_NOINLINE static bool is_hidden(const struct overlay *overlay, struct bytes key, uint32_t found)
{
    for (size_t i = 0; i < OVERLAY_HIDDEN_MAX; i++) {
        if (overlay->hidden[i] <= found) {
            continue;
        }
        const struct engine_operation *range = &overlay->operations[overlay->hidden[i] - 1];
        if (bytes_compare(range->key, key) <= 0 && bytes_compare(key, range->value) < 0) {
            return true;
        }
    }
    return false;
}

enum overlay_found overlay_get(const struct overlay *overlay,
                               struct bytes key,
                               struct bytes *out_value)
{
    struct overlay_mark unused;
    return overlay_get_marked(overlay, key, out_value, &unused);
}

enum overlay_found overlay_get_marked(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value,
                                      struct overlay_mark *out_mark)
{
    if (overlay->operation_count == 0) {
        *out_mark = (struct overlay_mark){0};
        return OVERLAY_UNKNOWN;
    }
    const uint32_t hash = (uint32_t)hash_bytes(key);
    const uint32_t found = *slot_of(overlay, hash, key) & mask_of(overlay);
    *out_mark = (struct overlay_mark){overlay->epoch, hash, found};
    if (overlay->hidden[0] > 0 && is_hidden(overlay, key, found)) {
        return OVERLAY_DELETED;
    }
    return read_operation(overlay, found, out_value);
}

struct overlay_mark overlay_mark_last(const struct overlay *overlay)
{
    const size_t count = overlay->operation_count;
    return (struct overlay_mark){overlay->epoch, overlay->notes[count - 1].hash, (uint32_t)count};
}

bool overlay_is_current(const struct overlay *overlay, const struct overlay_mark *mark)
{
    if (mark->epoch != overlay->epoch || mark->epoch == 0) {
        return false;
    }
    if (mark->operation > 0) {
        return !overlay->notes[mark->operation - 1].is_replaced;
    }
    const uint32_t mask = mask_of(overlay);
    uint32_t at = mark->hash;
    while (overlay->table[at & mask] != 0 && (overlay->table[at & mask] ^ mark->hash) > mask) {
        at++;
    }
    return overlay->table[at & mask] == 0;
}

void overlay_put_marked(struct overlay *overlay,
                        const struct overlay_mark *mark,
                        struct bytes value)
{
    const size_t i = make_room(overlay);
    const size_t replaced = mark->operation - 1;
    const uint32_t mask = mask_of(overlay);
    uint32_t at = mark->hash;
    for (; (overlay->table[at & mask] & mask) != mark->operation; at++) {
        Q_CHECK(overlay->table[at & mask] != 0);
    }
    overlay->table[at & mask] = slot_value(overlay, mark->hash, i);
    const struct bytes key = overlay->operations[replaced].key;
    overlay->bytes += key.size; /* The memory meter counts it as a copy. */
    value = short_bytes_copy(overlay_reserve(overlay, value.size), value);
    overlay->notes[replaced].is_replaced = true;
    overlay->notes[i] = (struct overlay_note){
        .older = NO_FAMILY, .replaces = mark->operation, .hash = mark->hash, .tag = overlay->tag};
    overlay->operations[i] = (struct engine_operation){ENGINE_PUT, key, value};
    overlay->operation_count++;
}

enum overlay_found overlay_get_member(const struct overlay *overlay,
                                      struct bytes key,
                                      struct bytes *out_value)
{
    if (overlay->family_count == 0) {
        return OVERLAY_UNKNOWN;
    }
    const uint32_t found = find_operation(overlay, key);
    const uint32_t deleted = find_family(overlay, key)->deleted;
    return deleted > found ? OVERLAY_DELETED : read_operation(overlay, found, out_value);
}

void overlay_prefetch(const struct overlay *overlay, const struct bytes *keys, size_t count)
{
    for (size_t i = 0; overlay->table_size > TABLE_CACHED && i < count; i++) {
        prefetch_memory(&overlay->table[hash_bytes(keys[i]) & mask_of(overlay)], 1);
    }
}

bool overlay_tag(const struct overlay *overlay, size_t i, uint16_t *out_tag)
{
    *out_tag = overlay->notes[i].tag;
    return !overlay->notes[i].is_replaced;
}

static int compare_keys(const void *a, const void *b)
{
    const struct engine_operation *left = a;
    const struct engine_operation *right = b;
    return bytes_compare(left->key, right->key);
}

bool overlay_family(const struct overlay *overlay, struct bytes key, struct buf *out)
{
    if (overlay->family_count == 0) {
        return false;
    }
    const struct overlay_family *family = find_family(overlay, key);
    const size_t before = buf_size(out);
    for (uint32_t at = family->newest; at > family->deleted; at = overlay->notes[at - 1].older) {
        const struct engine_operation *operation = &overlay->operations[at - 1];
        const bool is_newest = !overlay->notes[at - 1].is_replaced;
        if (is_newest && bytes_compare(operation->key, key) >= 0) {
            buf_append(out, bytes_of(operation, sizeof *operation));
        }
    }
    const size_t count = (buf_size(out) - before) / sizeof(struct engine_operation);
    if (count > 1) {
        qsort(out->data + out->start + before, count, sizeof(struct engine_operation),
              compare_keys);
    }
    return family->deleted != 0;
}
