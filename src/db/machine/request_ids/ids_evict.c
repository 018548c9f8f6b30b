/* Evicts a shard's remembered request ids, oldest first.
 *
 * Every log entry with an id looks at the oldest rows of ID_ORDER, the index of ids by time, as
 * earlier entries have left them. An iterator for each entry would cost several times what the
 * write does, so those rows are read ahead. The moment of reading ahead differs between replicas,
 * and must not show in the state.
 */
#include "base/mark.h"
#include "db/machine/machine_private.h"

/* The most rows or pages that one entry evicts, so that no entry pays for a whole backlog. */
#define EVICTIONS_PER_ENTRY 8
#define READ_AHEAD_ROWS     64

bool ids_must_read_ahead(const struct machine *machine)
{
    const struct oldest_ids *oldest = &machine->oldest_ids;
    return oldest->count < EVICTIONS_PER_ENTRY || oldest->is_stale;
}

int ids_read_ahead(struct machine *machine)
{
    /* Nothing older is left: starting there skips what was deleted. */
    const struct shard_time *time = &machine->time;
    const uint64_t from_ms = time->is_stored ? time->id_scan_ms : machine->meta.id_evicted_ms;
    const struct engine_ops *ops = machine->engine->ops;
    struct engine_iterator *iterator =
        space_iterate(machine->engine, machine->group, SPACE_ID_ORDER, from_ms);
    struct oldest_ids *oldest = &machine->oldest_ids;
    buf_clear(&oldest->rows);
    oldest->count = 0;
    oldest->is_stale = false;
    for (; oldest->count < READ_AHEAD_ROWS && ops->iterator_next(iterator); oldest->count++) {
        const struct bytes order = ops->iterator_key(iterator);
        uint64_t count = 0;
        uint64_t size = 0;
        id_store_weigh(order, ops->iterator_value(iterator), &count, &size);
        buf_append_uint(&oldest->rows, count, 4);
        buf_append_uint(&oldest->rows, size, 4);
        buf_append_sized(&oldest->rows, order);
        oldest->last_ms = storage_key_id_order_ms(order);
    }
    const int err = ops->iterator_error(iterator);
    ops->iterator_free(iterator);
    return err;
}

void ids_evict(struct machine *machine, uint64_t id_ms)
{
    const struct shard_meta *meta = &machine->meta;
    struct oldest_ids *oldest = &machine->oldest_ids;
    for (size_t i = 0; i < EVICTIONS_PER_ENTRY && oldest->count > 0; i++) {
        struct reader r = reader_of(buf_bytes(&oldest->rows));
        const uint64_t count = read_u32(&r);
        const uint64_t size = read_u32(&r);
        const struct bytes order = read_sized(&r);
        const uint64_t ms = storage_key_id_order_ms(order);
        const bool is_over = meta->id_rows > ID_ROWS_MAX || meta->id_bytes > ID_BYTES_MAX;
        if (!is_over && ms + ID_KEEP_MS >= machine_ms(machine)) {
            return;
        }
        Q_MARK(ID_EVICTED);
        id_store_forget(machine, order, count, size);
        shard_time_note_evicted(machine, (struct id_range){ms, ms});
        if (machine->time.is_stored) {
            /* The entry's own row is not among those that were read ahead. */
            machine->time.id_scan_ms = ms < id_ms ? ms : id_ms;
            oldest->is_stale |= id_ms < ms; /* A new read-ahead would begin earlier. */
        }
        buf_trim(&oldest->rows, 12 + order.size);
        oldest->count--;
    }
}
