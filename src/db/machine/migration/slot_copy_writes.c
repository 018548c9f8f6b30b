/* Tracks the writes to a range of slots while the range is copied (slot_copy.h): marks the rows
 * that must be sent again, and delays writers when the copy is throttled. */
#include "base/inline.h"
#include "core/cluster/slot.h"
#include "db/machine/migration/slot_copy_state.h"
#include "db/transaction.h"

/* The copy is abandoned if the storage keys written during one scan reach this size. */
#define WRITES_SIZE_MAX ((size_t)32 * 1024 * 1024)

static bool is_in_range(const struct slot_copy *copy, uint16_t slot)
{
    return slot >= slot_copy_status(copy)->from && slot < slot_copy_status(copy)->end;
}

/* Whether the written row moves, and no scan will meet it. Deletions of request ids do not count: a
 * target evicts ids by itself. */
static bool makes_dirty(const struct slot_copy *copy, uint8_t kind, struct bytes name)
{
    uint64_t id = 0;
    uint64_t number = 0;
    if (storage_key_page_split(name, &id, &number)) {
        const struct tracked_tree *tree = find_tree(copy, id);
        return tree != NULL && (number < tree->scan_from || number >= tree->scan_end);
    }
    const uint8_t space = name.data[sizeof(group_id)];
    const bool is_new_id = space == SPACE_ID && kind == ENGINE_PUT;
    return (space == SPACE_KEY || is_new_id) && is_in_range(copy, slot_of_row(name)) &&
           bytes_compare(name, storage_key_bytes(&copy->cursor)) < 0 &&
           (is_new_id || target_of(copy, key_of_row(name)) != NO_TARGET);
}

static void mark_dirty(struct slot_copy *copy, struct bytes name, uint32_t size)
{
    struct tracked_row *row = find_or_add_row(copy, name);
    if (row->dirty_size == 0) {
        const bool is_key = row->name[sizeof(group_id)] == SPACE_KEY;
        list_remove(&row->link);
        list_append(is_key ? &copy->dirty_keys : &copy->dirty_rows, &row->link);
        copy->status.dirty_count++;
    }
    if (size > row->dirty_size) {
        copy->status.dirty_size += size - row->dirty_size;
        copy->status.dirtied += size - row->dirty_size;
        row->dirty_size = size;
    }
}

static void track_row(struct slot_copy *copy, uint8_t kind, struct bytes name, uint32_t value_size)
{
    if (copy->phase > PHASE_CHANGES) {
        return;
    }
    if (kind == ENGINE_DELETE_RANGE) {
        copy->status.is_broken |= name.data[sizeof(group_id)] == SPACE_KEY;
    } else if (makes_dirty(copy, kind, name)) {
        mark_dirty(copy, name, (uint32_t)name.size + value_size);
    }
}

void slot_copy_end_scan(struct slot_copy *copy)
{
    copy->is_scanning = false;
    copy->status.is_broken |= buf_size(&copy->writes) >= WRITES_SIZE_MAX;
    for (struct reader r = reader_of(buf_bytes(&copy->writes)); reader_left(&r) > 0;) {
        const uint8_t kind = read_u8(&r);
        const struct bytes name = read_sized(&r);
        track_row(copy, kind, name, read_u32(&r));
    }
    buf_deinit(&copy->writes);
}

Q_NOINLINE void slot_copy_track(struct slot_copy *copy,
                                const struct engine_operation *operations,
                                size_t count)
{
    for (const struct engine_operation *at = operations; count > 0; count--, at++) {
        if (!copy->is_scanning) {
            track_row(copy, (uint8_t)at->kind, at->key, (uint32_t)at->value.size);
        } else if (buf_size(&copy->writes) < WRITES_SIZE_MAX) {
            buf_append_uint(&copy->writes, at->kind, 1);
            buf_append_sized(&copy->writes, at->key);
            buf_append_uint(&copy->writes, at->value.size, 4);
        }
    }
}

void slot_copy_throttle(struct slot_copy *copy, uint64_t until_ms, uint32_t delay_ms)
{
    copy->delay_ms = delay_ms;
    copy->throttled_until_ms = until_ms;
}

static bool is_outside(void *context, struct bytes key)
{
    const struct slot_copy *copy = context;
    return !is_in_range(copy, slot_of_key(key)) || target_of(copy, key) == NO_TARGET;
}

Q_NOINLINE bool slot_copy_holds_back(struct slot_copy *copy,
                                     const struct request *request,
                                     uint64_t now_ms,
                                     uint32_t waited_ms)
{
    struct bytes *args = copy->machine->args;
    return now_ms < copy->throttled_until_ms && waited_ms < copy->delay_ms &&
           op_writes(request->op) && !op_has(request->op, COMMAND_UPKEEP) &&
           request_is_well_formed(request, args) &&
           !request_all_keys(request, args + request->arg_count,
                             REQUEST_ARGS_MAX - request->arg_count, is_outside, copy);
}
