#include "db/types/zset/batch.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/prefetch.h"
#include "db/text/double.h"
#include "db/types/fields/fields.h"

/* The names of sorted items are scattered, so they are prefetched this many items ahead. */
#define PREFETCH_DISTANCE 8

void zset_batch_reset(struct zset_batch *batch, size_t capacity)
{
    batch->items = heap_realloc(batch->items, (capacity + 1) * sizeof *batch->items);
    batch->count = 0;
    batch->capacity = capacity;
    buf_clear(&batch->names);
}

void zset_batch_deinit(struct zset_batch *batch)
{
    heap_free(batch->items);
    buf_deinit(&batch->names);
}

void zset_batch_add(struct zset_batch *batch, struct zset_member member)
{
    Q_CHECK(batch->count < batch->capacity);
    batch->items[batch->count] =
        (struct zset_item){.prefix = field_hash(member.name),
                           .member = {.name.size = member.name.size, .score = member.score}};
    batch->count++;
    buf_append(&batch->names, member.name);
    buf_append_uint(&batch->names, 0, 1);
}

static int compare_names(const void *left, const void *right)
{
    const struct bytes a = ((const struct zset_item *)left)->member.name;
    const struct bytes b = ((const struct zset_item *)right)->member.name;
    const int order = bytes_compare(a, b);
    return order != 0 ? order : (a.data > b.data) - (a.data < b.data);
}

void zset_batch_sort_by_hash(struct zset_batch *batch, struct time_slice *slice)
{
    const uint8_t *name = buf_bytes(&batch->names).data;
    for (size_t i = 0; i < batch->count; i++) {
        batch->items[i].member.name.data = name;
        name += batch->items[i].member.name.size + 1;
    }
    slice_sort(slice, batch->items, batch->count, sizeof *batch->items, compare_names);
}

void zset_batch_sort_by_score(struct zset_batch *batch, struct time_slice *slice)
{
    for (size_t i = 0; i < batch->count; i++) {
        batch->items[i].prefix = double_encode_ordered(batch->items[i].member.score);
    }
    slice_sort(slice, batch->items, batch->count, sizeof *batch->items, compare_names);
}

void zset_batch_fill(const struct zset_batch *batch,
                     struct zset *zset,
                     void (*add)(struct zset *, struct zset_member))
{
    for (size_t i = 0; i < batch->count; i++) {
        if (i + PREFETCH_DISTANCE < batch->count) {
            prefetch_memory(batch->items[i + PREFETCH_DISTANCE].member.name.data, 1);
        }
        add(zset, batch->items[i].member);
        collection_spill(&zset->collection);
    }
}

bool zset_work_may_fit(struct work *work, uint64_t steps)
{
    const struct machine *machine = work->machine;
    /* Such an entry might pass its memory limit first, and would then have another reply. */
    const bool is_metered = machine->is_applying && machine->meta.layout.memory_limit != 0;
    return is_metered || work->steps + steps <= work_steps_max(machine) ||
           work_read(work, steps, 0);
}
