#include "db/old_data/convert.h"

#include "base/err.h"
#include "db/collection/rows.h"
#include "db/old_data/elements.h"

struct conversion {
    struct value row; /* The row that this state was read from. */
    struct bytes key;
    /* The tree has the element rows numbered [from, end). For a list it may also have elements that
     * were popped since, which the next step removes. */
    uint64_t from;
    uint64_t end;
    struct collection copy;
    uint8_t tag; /* The key's type tag in the old layout. */
};

/* What is left of one step. */
struct budget {
    size_t rows;
    size_t bytes;
};

static bool has_budget(const struct budget *budget)
{
    return budget->rows > 0 && budget->bytes > 0;
}

static void spend_budget(struct budget *budget, size_t bytes)
{
    budget->rows -= budget->rows > 0;
    budget->bytes -= bytes < budget->bytes ? bytes : budget->bytes;
}

/* ---- the conversion row ---- */

/* The caller closes the conversion, even after an error. */
static int conversion_open(struct conversion *conversion, struct machine *machine)
{
    struct storage_key key;
    storage_key_conversion(&key, machine->group);
    const int err = row_read(machine, storage_key_bytes(&key), &conversion->row);
    struct reader r = reader_of(conversion->row.contents);
    conversion->key = read_sized(&r);
    conversion->tag = read_u8(&r);
    conversion->from = read_u64(&r);
    conversion->end = read_u64(&r);
    collection_open_contents(&conversion->copy, machine, read_bytes(&r, reader_left(&r)));
    return err != Q_OK ? err : conversion->copy.err;
}

static void conversion_store(struct conversion *conversion, struct machine *machine)
{
    if (conversion->copy.err != Q_OK) {
        return;
    }
    struct buf row = {0};
    buf_append_sized(&row, conversion->key);
    buf_append_uint(&row, conversion->tag, 1);
    buf_append_uint(&row, conversion->from, 8);
    buf_append_uint(&row, conversion->end, 8);
    collection_write_pages(&conversion->copy, &row);
    struct storage_key key;
    storage_key_conversion(&key, machine->group);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(&row));
    buf_deinit(&row);
    machine->meta.layout.is_converting = true;
}

static void conversion_delete(struct machine *machine)
{
    struct storage_key key;
    storage_key_conversion(&key, machine->group);
    if (machine->meta.layout.is_converting) {
        overlay_delete(&machine->overlay, storage_key_bytes(&key));
        machine->meta.layout.is_converting = false;
    }
}

static int conversion_close(struct conversion *conversion, struct machine *machine, int err)
{
    const int closed = collection_close(&conversion->copy);
    value_release(machine, &conversion->row);
    return err != Q_OK ? err : closed;
}

/* ---- copying ---- */

/* The number of a row of fields is the hash of their names, and their keys in the tree begin with
 * that hash. */
static void copy_fields(struct conversion *conversion, uint64_t number, struct bytes row)
{
    struct buf key = {0};
    struct reader r = reader_of(row);
    while (reader_left(&r) > 0 && !r.failed) {
        buf_clear(&key);
        buf_append_uint(&key, __builtin_bswap64(number), 8);
        buf_append(&key, read_sized(&r));
        (void)tree_put(&conversion->copy.trees[0], buf_bytes(&key), read_sized(&r));
    }
    conversion->copy.err = r.failed ? Q_ECORRUPT : conversion->copy.err;
    buf_deinit(&key);
}

static uint64_t rank_of_hash(struct tree *tree, uint64_t hash)
{
    const uint64_t ordered = __builtin_bswap64(hash);
    uint64_t rank = 0;
    (void)tree_find(tree, bytes_of(&ordered, sizeof ordered), &rank, NULL);
    return rank;
}

static int copy_forwards(struct conversion *conversion,
                         struct machine *machine,
                         uint64_t end,
                         struct budget *budget)
{
    struct tree *tree = &conversion->copy.trees[0];
    struct element_walk walk;
    uint64_t number = 0;
    struct bytes row;
    element_walk_begin(&walk, machine, conversion->key, conversion->end, end);
    conversion->end = end;
    while (element_walk_next(&walk, &number, &row)) {
        if (!has_budget(budget)) {
            conversion->end = number;
            break;
        }
        spend_budget(budget, row.size);
        if (conversion->tag == VALUE_LIST) {
            tree_insert_at(tree, tree_count(tree), row);
        } else {
            copy_fields(conversion, number, row);
        }
    }
    return element_walk_end(&walk);
}

/* Drops what was popped since the last step, and copies what was pushed at the head. */
static int follow_ends(struct conversion *conversion,
                       struct machine *machine,
                       struct extent extent,
                       struct budget *budget)
{
    struct tree *tree = &conversion->copy.trees[0];
    const uint64_t from = conversion->from > extent.from ? conversion->from : extent.from;
    const uint64_t end = conversion->end < extent.end ? conversion->end : extent.end;
    const bool overlaps = from < end;
    tree_remove_range(tree, overlaps ? end - conversion->from : 0, UINT64_MAX);
    tree_remove_range(tree, 0, from - conversion->from);
    conversion->from = overlaps ? from : extent.from;
    conversion->end = overlaps ? end : extent.from;
    while (conversion->from > extent.from && has_budget(budget)) {
        struct value row;
        const int err = element_read(machine, conversion->key, --conversion->from, &row);
        if (err != Q_OK || !row.exists) {
            return err != Q_OK ? err : Q_ECORRUPT;
        }
        spend_budget(budget, row.contents.size);
        tree_insert_at(tree, 0, row.contents);
        value_release(machine, &row);
    }
    return Q_OK;
}

static int finish_conversion(struct conversion *conversion,
                             struct machine *machine,
                             const struct value *old)
{
    const uint64_t count = value_extent(old->type, old->contents).count;
    if (tree_count(&conversion->copy.trees[0]) != count || count == 0) {
        return conversion->copy.err != Q_OK ? conversion->copy.err : Q_ECORRUPT;
    }
    const struct value_header header = {
        .type = type_of(old->type)->tree_tag, .hlc = old->hlc, .expires_ms = old->expires_ms};
    struct buf row = {0};
    collection_write_pages(&conversion->copy, &row);
    (void)key_row_put(machine, conversion->key, &header, buf_bytes(&row));
    buf_deinit(&row);
    conversion_delete(machine);
    machine->meta.list_count--;
    return elements_delete(machine, conversion->key, count);
}

/* Copies what the budget allows, and stores the conversion unless that completes it. */
static int advance_conversion(struct conversion *conversion,
                              struct machine *machine,
                              struct budget *budget)
{
    struct value old;
    int err = value_read_stored(machine, conversion->key, &old);
    if (err != Q_OK || old.type != conversion->tag) {
        value_release(machine, &old);
        return err != Q_OK ? err : Q_ECORRUPT;
    }
    const struct extent extent = value_extent(old.type, old.contents);
    err = old.type == VALUE_LIST ? follow_ends(conversion, machine, extent, budget) : Q_OK;
    if (err == Q_OK && conversion->end < extent.end) {
        err = copy_forwards(conversion, machine, extent.end, budget);
    }
    if (err == Q_OK && conversion->from == extent.from && conversion->end == extent.end) {
        err = finish_conversion(conversion, machine, &old);
    } else if (err == Q_OK) {
        conversion_store(conversion, machine);
    }
    value_release(machine, &old);
    return err;
}

int convert_step(struct machine *machine)
{
    struct layout *layout = &machine->meta.layout;
    struct budget budget = {machine_step_limit(machine, MAINTAIN_ROWS), MAINTAIN_BYTES};
    struct conversion conversion;
    int err = Q_OK;
    if (layout->is_converting) {
        err = conversion_open(&conversion, machine);
        err = err == Q_OK ? advance_conversion(&conversion, machine, &budget) : err;
        return conversion_close(&conversion, machine, err);
    }
    struct key_walk walk;
    key_walk_begin(&walk, machine, layout->convert_place);
    while (err == Q_OK && has_budget(&budget) && key_walk_next(&walk)) {
        if (value_has_elements(walk.tag) && slot_ownership_has(&machine->ownership, walk.key)) {
            conversion = (struct conversion){.key = walk.key, .tag = walk.tag};
            collection_open_new(&conversion.copy, machine, walk.key, 0);
            err = conversion_close(&conversion, machine,
                                   advance_conversion(&conversion, machine, &budget));
        }
    }
    /* RENAME and slot migration may have put keys in the old layout behind the walk, so it wraps
     * around. */
    layout->convert_place = walk.place < KEY_PLACE_END ? walk.place : 0;
    const int walked = key_walk_end(&walk);
    return err != Q_OK ? err : walked;
}

int convert_step_at(struct machine *machine, struct bytes key)
{
    if (!machine_keys_are_in_place(machine)) {
        return Q_OK;
    }
    if (!machine->meta.layout.is_converting) {
        machine->meta.layout.convert_place = key_place(key);
    }
    const uint16_t tag = machine->overlay.tag;
    machine->overlay.tag = OP_MAINTAIN; /* So change feeds leave the step out. */
    const int err = convert_step(machine);
    machine->overlay.tag = tag;
    return err;
}

/* ---- commands on the key meanwhile ---- */

static bool may_be_converted(const struct machine *machine, struct bytes key)
{
    return machine->meta.layout.is_converting &&
           machine->meta.layout.convert_place == key_place(key);
}

void convert_follow(struct machine *machine,
                    struct bytes key,
                    uint64_t number,
                    const struct bytes *row)
{
    if (!may_be_converted(machine, key)) {
        return;
    }
    struct conversion conversion;
    const int err = conversion_open(&conversion, machine);
    struct tree *tree = &conversion.copy.trees[0];
    const bool is_list = conversion.tag == VALUE_LIST;
    if (err == Q_OK && bytes_equal(key, conversion.key) && number >= conversion.from &&
        number < conversion.end && (row != NULL || !is_list)) {
        if (is_list) {
            tree_set_at(tree, number - conversion.from, *row);
        } else {
            const uint64_t first = rank_of_hash(tree, number);
            tree_remove_range(tree, first, rank_of_hash(tree, number + 1));
            copy_fields(&conversion, number, row != NULL ? *row : bytes_of(NULL, 0));
        }
        conversion_store(&conversion, machine);
    }
    machine_fail(machine, conversion_close(&conversion, machine, err));
}

void convert_cancel(struct machine *machine, struct bytes key)
{
    if (!may_be_converted(machine, key)) {
        return;
    }
    struct conversion conversion;
    const int err = conversion_open(&conversion, machine);
    if (err == Q_OK && bytes_equal(key, conversion.key)) {
        collection_free_pages(&conversion.copy);
        conversion_delete(machine);
    }
    machine_fail(machine, conversion_close(&conversion, machine, err));
}
