#include "db/machine/key_tally.h"

#include "base/check.h"
#include "base/err.h"
#include "db/machine/machine_private.h"

static void clear_expiry_index(struct machine *machine)
{
    struct storage_key from;
    struct storage_key to;
    storage_key_space(&from, machine->group, SPACE_EXPIRY);
    storage_key_space(&to, machine->group, SPACE_PAGE);
    overlay_delete_range(&machine->overlay, storage_key_bytes(&from), storage_key_bytes(&to));
    machine->meta.expiring_count = 0;
    machine->meta.expiring_from_ms = 0;
    machine->meta.layout.field_expiry_rows = 0;
}

/* Indexes and counts one batch of keys from *place on, and moves *place past them. */
static int index_batch(struct machine *machine, uint64_t *place, uint64_t *key_count)
{
    struct key_walk walk;
    key_walk_begin(&walk, machine, *place);
    while (key_walk_next(&walk)) {
        const struct value value =
            value_of_row(machine->engine->ops->iterator_value(walk.iterator));
        if (value.exists) {
            expiry_move(machine, walk.key, 0, value.expires_ms);
            field_expiry_move(machine, walk.key, 0, value.field_times.due_ms);
            machine->meta.list_count += value_has_elements(value.type);
        }
        (*key_count)++;
    }
    *place = walk.place;
    const int err = key_walk_end(&walk);
    return err == Q_OK ? machine_commit(machine) : err;
}

struct key_tally key_tally_begin(const struct machine *machine)
{
    const struct layout *layout = &machine->meta.layout;
    /* The count in memory includes a batch that is not committed, and the engine does not. */
    const bool is_committed = machine->overlay.operation_count == 0;
    return (struct key_tally){.stored = layout->key_count,
                              .is_exact = layout->is_on && layout->counted_to == KEY_PLACE_END &&
                                          is_committed};
}

int key_tally_scan(const struct machine *machine, struct key_tally *out_tally)
{
    struct key_tally tally = key_tally_begin(machine);
    if (!tally.is_exact) {
        *out_tally = tally;
        return Q_OK;
    }
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator = space_iterate(machine->engine, machine->group, SPACE_KEY, 0);
    while (ops->iterator_next(iterator)) {
        tally.read++;
    }
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    if (err == Q_OK) {
        *out_tally = tally;
    }
    return err;
}

int key_tally_repair(struct machine *machine)
{
    Q_CHECK(key_tally_begin(machine).is_exact);
    clear_expiry_index(machine);
    machine->meta.list_count = 0;
    machine->meta.layout.live = (struct live_bytes){0}; /* OP_MAINTAIN entries count them again. */
    uint64_t key_count = 0;
    int err = machine_commit(machine);
    for (uint64_t place = 0; err == Q_OK && place < KEY_PLACE_END;) {
        err = index_batch(machine, &place, &key_count);
    }
    if (err != Q_OK) {
        return err;
    }
    machine->meta.layout.key_count = key_count;
    return machine_commit(machine);
}
