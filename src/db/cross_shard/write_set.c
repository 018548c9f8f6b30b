/* Applies a write set: the rows that the coordinator of a cross-shard transaction has computed. The
 * shard derives its local state from them: the ids of collections, the expiry index, the count of
 * keys, and the stack of pages to delete. */
#include "base/err.h"
#include "db/collection/rows.h"
#include "db/cross_shard/participant.h"
#include "db/machine/notify.h"

void page_list_put(struct machine *machine, uint64_t id, struct bytes pages)
{
    for (struct reader r = reader_of(pages); reader_left(&r) > 0;) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        const struct bytes key = storage_key_page(room, machine->group, id, read_u64(&r));
        overlay_put(&machine->overlay, key, read_sized(&r));
    }
}

static void put_key(struct machine *machine,
                    const struct key_change *change,
                    const struct value_header *header,
                    struct bytes contents)
{
    uint64_t id = value_is_tree(header->type) ? collection_id(contents) : 0;
    if (change->needs_id) {
        id = ++machine->meta.layout.last_id;
        buf_clear(&machine->value);
        collection_change_id(contents, id, &machine->value);
        contents = buf_bytes(&machine->value);
    }
    (void)key_row_put(machine, change->key, header, contents); /* Events come with the set. */
    page_list_put(machine, id, change->pages);
    garbage_add(machine, id, change->garbage);
}

static int apply_change(struct machine *machine, const struct key_change *change, hlc_time stamp)
{
    struct value old;
    int err = value_read_stored(machine, change->key, &old);
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(change->row);
    struct value_header header = {0};
    if (change->row.size > 0) {
        value_header_read(&r, &header);
        header.hlc = stamp;
    }
    machine->overlay.tag = change->op;
    if (old.exists && !change->keeps_old_pages) {
        err = key_free_elements(machine, change->key, &old);
    }
    expiry_move(machine, change->key, old.expires_ms, header.expires_ms);
    field_expiry_move(machine, change->key, old.field_times.due_ms, header.field_times.due_ms);
    if (change->row.size > 0) {
        put_key(machine, change, &header, read_bytes(&r, reader_left(&r)));
    } else if (old.exists) {
        key_row_delete(machine, change->key);
    } else {
        /* The transaction has created the key and removed it again. WATCH and change feeds must see
         * that. */
        struct storage_key row;
        storage_key_of(&row, machine->group, change->key);
        overlay_delete(&machine->overlay, storage_key_bytes(&row));
    }
    value_release(machine, &old);
    return err;
}

static int add_ids(struct machine *machine, struct bytes ids)
{
    int err = Q_OK;
    for (struct reader r = reader_of(ids); err == Q_OK && reader_left(&r) > 0;) {
        const uint16_t slot = read_u16(&r);
        struct storage_key row;
        storage_key_id(&row, machine->group, slot, read_sized(&r));
        err = ids_take(machine, storage_key_bytes(&row), read_sized(&r));
    }
    return err;
}

int write_set_apply(struct machine *machine, const struct write_set *set, hlc_time stamp)
{
    if ((set->flags & WRITES_FLUSH) != 0) {
        machine_remove_all_keys(machine);
    }
    if ((set->flags & WRITES_SET_HOLD) != 0) {
        machine->meta.layout.expiry_held_ms = set->expiry_held_ms;
    }
    int err = Q_OK;
    for (struct reader r = reader_of(set->changes); err == Q_OK && reader_left(&r) > 0;) {
        const struct key_change change = key_change_read(&r);
        err = apply_change(machine, &change, stamp);
        machine->entry_hlc = stamp; /* Change feeds report it as the keys' version. */
    }
    notify_repeat(machine, set->events, 0);
    return err == Q_OK ? add_ids(machine, set->ids) : err;
}
