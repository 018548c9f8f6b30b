#include "db/old_data/elements.h"

#include "base/err.h"
#include "db/old_data/convert.h"

/* Each range delete makes the engine's next read sort all range deletes that it has, so they are
 * used only above this many rows. The state does not depend on the choice. */
#define POINT_DELETES_MAX 2000
/* Once an entry has deleted POINT_DELETES_MAX rows, only collections this small are deleted row by
 * row. */
#define POINT_DELETES_FEW 16

static bool deletes_one_by_one(struct machine *machine, uint64_t count)
{
    /* Deletes count towards a transaction's write limit, so the behaviour of release 0.1.0 must
     * stay for its entries. */
    const bool is_bounded = machine_has_trees(machine) || machine->overlay.tag == OP_TICK;
    const bool is_spent = is_bounded && machine->rows_deleted >= POINT_DELETES_MAX;
    if (count > (is_spent ? POINT_DELETES_FEW : POINT_DELETES_MAX)) {
        return false;
    }
    machine->rows_deleted += count;
    return true;
}

int element_read(struct machine *machine,
                 struct bytes key,
                 uint64_t number,
                 struct value *out_element)
{
    struct storage_key row;
    storage_key_element(&row, machine->group, key, number);
    *out_element = (struct value){0};
    if (!meter_fits(machine, 0)) {
        return Q_ENOMEM;
    }
    switch (
        overlay_get_member(&machine->overlay, storage_key_bytes(&row), &out_element->contents)) {
    case OVERLAY_VALUE: out_element->exists = true; return Q_OK;
    case OVERLAY_DELETED: return Q_OK;
    case OVERLAY_UNKNOWN: break;
    }
    return row_read_stored(machine, storage_key_bytes(&row), out_element);
}

void element_put(struct machine *machine, struct bytes key, uint64_t number, struct bytes value)
{
    struct storage_key row;
    storage_key_element(&row, machine->group, key, number);
    overlay_put_member(&machine->overlay, storage_key_bytes(&row), value);
    const struct overlay *overlay = &machine->overlay;
    const struct bytes kept = overlay->operations[overlay->operation_count - 1].value;
    /* Gets the stored copy: it reuses machine->value. */
    convert_follow(machine, key, number, &kept);
}

void element_delete(struct machine *machine, struct bytes key, uint64_t number)
{
    struct storage_key row;
    storage_key_element(&row, machine->group, key, number);
    overlay_delete_member(&machine->overlay, storage_key_bytes(&row));
    convert_follow(machine, key, number, NULL);
}

void collection_write(struct machine *machine,
                      struct bytes key,
                      const struct value *value,
                      uint64_t count_before)
{
    if (value_extent(value->type, value->contents).count > 0) {
        machine->meta.list_count += count_before == 0;
        value_rewrite(machine, key, value);
    } else if (count_before > 0) {
        machine->meta.list_count--;
        convert_cancel(machine, key);
        key_row_delete(machine, key);
        expiry_move(machine, key, value->expires_ms, 0);
    }
}

void elements_delete_part(struct machine *machine, struct bytes key, uint64_t from, uint64_t end)
{
    if (deletes_one_by_one(machine, end - from)) {
        for (uint64_t number = from; number < end; number++) {
            element_delete(machine, key, number);
        }
        return;
    }
    struct storage_key first;
    struct storage_key last;
    storage_key_element(&first, machine->group, key, from);
    storage_key_element(&last, machine->group, key, end);
    overlay_delete_range(&machine->overlay, storage_key_bytes(&first), storage_key_bytes(&last));
}

int elements_delete(struct machine *machine, struct bytes key, uint64_t count)
{
    convert_cancel(machine, key);
    if (!deletes_one_by_one(machine, count)) {
        struct storage_key from;
        struct storage_key to;
        storage_key_element(&from, machine->group, key, 0);
        storage_key_element(&to, machine->group, key, ELEMENT_END);
        overlay_delete_family(&machine->overlay, storage_key_bytes(&from), storage_key_bytes(&to));
        return Q_OK;
    }
    struct element_walk walk;
    uint64_t number = 0;
    struct bytes value;
    element_walk_begin(&walk, machine, key, 0, ELEMENT_END);
    while (element_walk_next(&walk, &number, &value)) {
        element_delete(machine, key, number);
    }
    return element_walk_end(&walk);
}

/* ---- walking ---- */

void element_walk_begin(struct element_walk *walk,
                        struct machine *machine,
                        struct bytes key,
                        uint64_t from,
                        uint64_t end)
{
    struct storage_key first;
    struct storage_key last;
    storage_key_element(&first, machine->group, key, from);
    storage_key_element(&last, machine->group, key, end);
    *walk = (struct element_walk){.machine = machine, .end = end};
    if (!overlay_family(&machine->overlay, storage_key_bytes(&first), &walk->newer)) {
        walk->stored = machine->engine->ops->iterator_new(
            machine->engine, NULL, storage_key_bytes(&first), storage_key_bytes(&last));
    }
}

/* The next operation of the batch; NULL when there is none. */
static const struct engine_operation *newer_at(const struct element_walk *walk)
{
    const size_t offset = walk->newer_at * sizeof(struct engine_operation);
    if (offset == buf_size(&walk->newer)) {
        return NULL;
    }
    const void *at = buf_bytes(&walk->newer).data + offset;
    const struct engine_operation *operation = at;
    return storage_key_element_number(operation->key) < walk->end ? operation : NULL;
}

static void end_stored(struct element_walk *walk)
{
    const struct engine_ops *ops = walk->machine->engine->ops;
    if (walk->stored != NULL) {
        walk->err = ops->iterator_error(walk->stored);
        if (walk->err != Q_OK) {
            walk->machine->meter.engine_err = walk->err;
        }
        ops->iterator_free(walk->stored);
        walk->stored = NULL;
    }
}

bool element_walk_next(struct element_walk *walk, uint64_t *out_number, struct bytes *out_value)
{
    const struct engine_ops *ops = walk->machine->engine->ops;
    if (!meter_fits(walk->machine, 0)) {
        end_stored(walk);
        walk->err = Q_ENOMEM;
    }
    for (;;) {
        if (!walk->has_stored && walk->stored != NULL) {
            walk->has_stored = ops->iterator_next(walk->stored);
            if (!walk->has_stored) {
                end_stored(walk);
            }
        }
        const struct engine_operation *newer = newer_at(walk);
        if (walk->err != Q_OK || (newer == NULL && !walk->has_stored)) {
            return false;
        }
        const struct bytes stored = walk->has_stored ? ops->iterator_key(walk->stored) : newer->key;
        const int order = newer != NULL ? bytes_compare(stored, newer->key) : -1;
        if (order < 0) {
            *out_number = storage_key_element_number(stored);
            *out_value = ops->iterator_value(walk->stored);
            walk->has_stored = false;
            return true;
        }
        /* A stored row with the same key as the batch's write is out of date. */
        walk->has_stored = walk->has_stored && order > 0;
        walk->newer_at++;
        if (newer->kind == ENGINE_PUT) {
            *out_number = storage_key_element_number(newer->key);
            *out_value = newer->value;
            return true;
        }
    }
}

int element_walk_end(struct element_walk *walk)
{
    end_stored(walk);
    buf_deinit(&walk->newer);
    return walk->err;
}
