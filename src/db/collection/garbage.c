/* Background deletion of pages that no collection refers to any more.
 *
 * The rows of SPACE_GARBAGE form a stack. Each row has a collection's id and references to
 * subtrees. Deleting an inner page replaces its reference by those of its children; leaves are not
 * read.
 */
#include "base/err.h"
#include "db/collection/private.h"

#define ID_SIZE        8
#define REFERENCE_SIZE 8
/* The most bytes of references in a new row. Kept small, because the rest of a row is rewritten
 * after every sweep. */
#define REFERENCES_SIZE_MAX ((size_t)128 * REFERENCE_SIZE)

void garbage_add(struct machine *machine, uint64_t id, struct bytes references)
{
    struct reader r = reader_of(references);
    while (reader_left(&r) > 0) {
        uint8_t row[ID_SIZE + REFERENCES_SIZE_MAX];
        struct writer w = writer_of(row, sizeof row);
        const size_t left = reader_left(&r);
        write_u64(&w, id);
        write_bytes(&w, read_bytes(&r, left < REFERENCES_SIZE_MAX ? left : REFERENCES_SIZE_MAX));
        struct storage_key key;
        storage_key_garbage(&key, machine->group, machine->meta.layout.garbage_rows++);
        overlay_put(&machine->overlay, storage_key_bytes(&key), bytes_of(row, writer_size(&w)));
    }
}

/* Appends references to the children of an inner page. The page may be missing, if its key expired
 * while another shard was migrating it here. */
static int append_children(struct machine *machine,
                           struct bytes key,
                           uint8_t level,
                           struct buf *out)
{
    struct value row;
    const int err = row_read(machine, key, &row);
    if (err != Q_OK || !row.exists) {
        return err;
    }
    struct page *page = page_read(row.contents);
    const bool is_sound = page != NULL && page->level == level;
    for (size_t i = 0; is_sound && i < page->count; i++) {
        buf_append_uint(out, page_reference((uint8_t)(level - 1), page_child_number(page, i)),
                        REFERENCE_SIZE);
    }
    page_free(page);
    value_release(machine, &row);
    return is_sound ? Q_OK : Q_ECORRUPT;
}

/* Deletes the page of the last reference in `row`, a row of the stack, and replaces that reference
 * by those of the page's children. */
static int delete_page(struct machine *machine, struct buf *row)
{
    const struct bytes all = buf_bytes(row);
    struct reader first = reader_of(all);
    struct reader last = reader_of(all);
    (void)read_bytes(&last, all.size - REFERENCE_SIZE);
    const uint64_t number = read_uint(&last, PAGE_NUMBER_BITS / 8);
    const uint8_t level = read_u8(&last);
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    const struct bytes key = storage_key_page(room, machine->group, read_u64(&first), number);
    buf_chop_to(row, all.size - REFERENCE_SIZE);
    const int err = level > 0 ? append_children(machine, key, level, row) : Q_OK;
    overlay_delete(&machine->overlay, key);
    return err;
}

static int sweep_top(struct machine *machine, size_t *limit)
{
    struct storage_key key;
    storage_key_garbage(&key, machine->group, machine->meta.layout.garbage_rows - 1);
    struct value stored;
    int err = row_read(machine, storage_key_bytes(&key), &stored);
    struct buf *row = &machine->value;
    buf_clear(row);
    buf_append(row, stored.contents);
    value_release(machine, &stored);
    if (err == Q_OK && (buf_size(row) <= ID_SIZE || buf_size(row) % REFERENCE_SIZE != 0)) {
        err = Q_ECORRUPT;
    }
    for (; err == Q_OK && *limit > 0 && buf_size(row) > ID_SIZE; --*limit) {
        err = delete_page(machine, row);
    }
    if (buf_size(row) > ID_SIZE) {
        overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(row));
    } else {
        overlay_delete(&machine->overlay, storage_key_bytes(&key));
        machine->meta.layout.garbage_rows--;
    }
    return err;
}

int garbage_sweep(struct machine *machine, size_t limit)
{
    int err = Q_OK;
    while (err == Q_OK && limit > 0 && machine->meta.layout.garbage_rows > 0) {
        err = sweep_top(machine, &limit);
    }
    return err;
}
