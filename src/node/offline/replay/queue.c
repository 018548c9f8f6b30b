#include "node/offline/replay/queue.h"

#include "base/check.h"
#include "base/err.h"
#include "db/machine/keys.h"

#define SPILL_GROUP UINT32_MAX
#define HEAD_SIZE   17 /* Term, timestamp and kind. */
/* An engine copies each row several times, so an entry is spilled in parts. The last part is always
 * smaller than this. */
#define PART_SIZE ((size_t)64 * 1024)
#define PART_BITS 16 /* Enough for an entry of 4 GiB. */

static struct bytes key_of(const struct replay_queue *queue,
                           raft_index index,
                           uint64_t part,
                           uint8_t room[STORAGE_KEY_PAGE_SIZE])
{
    return storage_key_page(room, SPILL_GROUP, queue->group, index << PART_BITS | part);
}

static struct bytes first_in_memory(const struct replay_queue *queue)
{
    struct reader r = reader_of(buf_bytes(&queue->memory));
    return read_sized(&r);
}

static void trim_memory(struct replay_queue *queue)
{
    buf_trim(&queue->memory, 4 + first_in_memory(queue).size);
    if (++queue->first_in_memory == queue->end) {
        buf_deinit(&queue->memory);
    }
}

static int spill_entry(const struct replay_queue *queue)
{
    struct reader r = reader_of(first_in_memory(queue));
    const size_t count = reader_left(&r) / PART_SIZE + 1;
    int err = Q_OK;
    for (size_t part = 0; err == Q_OK && part < count; part++) {
        uint8_t key[STORAGE_KEY_PAGE_SIZE];
        const struct engine_operation put = {
            .kind = ENGINE_PUT,
            .key = key_of(queue, queue->first_in_memory, part, key),
            .value = read_bytes(&r, part + 1 < count ? PART_SIZE : reader_left(&r))};
        err = queue->engine->ops->write(queue->engine, &put, 1);
    }
    return err;
}

/* Counts the parts of a spilled entry, and appends them to `out` unless that is NULL. Parts after
 * the first are read with an iterator, because lookups would fill the engine's caches with them. */
static int read_spilled(const struct replay_queue *queue,
                        raft_index index,
                        struct buf *out,
                        size_t *out_count)
{
    uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE];
    struct engine_value first;
    int err = engine_get(queue->engine, key_of(queue, index, 0, rooms[0]), &first);
    if (err != Q_OK) {
        return err;
    }
    const bool has_more = first.bytes.size == PART_SIZE;
    if (out != NULL) {
        buf_append(out, first.bytes);
    }
    engine_value_release(queue->engine, &first);
    *out_count = 1;
    if (!has_more) {
        return Q_OK;
    }
    const struct engine_ops *ops = queue->engine->ops;
    struct engine_iterator *parts =
        ops->iterator_new(queue->engine, NULL, key_of(queue, index, 1, rooms[0]),
                          key_of(queue, index + 1, 0, rooms[1]));
    for (; ops->iterator_next(parts); ++*out_count) {
        if (out != NULL) {
            buf_append(out, ops->iterator_value(parts));
        }
    }
    err = ops->iterator_error(parts);
    ops->iterator_free(parts);
    return err;
}

static int delete_spilled(const struct replay_queue *queue, raft_index index)
{
    size_t count = 0;
    int err = read_spilled(queue, index, NULL, &count);
    for (size_t part = 0; err == Q_OK && part < count; part++) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        const struct engine_operation removal = {.kind = ENGINE_DELETE,
                                                 .key = key_of(queue, index, part, room)};
        err = queue->engine->ops->write(queue->engine, &removal, 1);
    }
    return err;
}

struct replay_queue replay_queue_of(struct engine *engine, group_id group, raft_index first)
{
    return (struct replay_queue){
        .engine = engine, .group = group, .first = first, .first_in_memory = first, .end = first};
}

void replay_queue_deinit(struct replay_queue *queue)
{
    buf_deinit(&queue->memory);
}

void replay_queue_append(struct replay_queue *queue, const struct raft_entry *entry)
{
    buf_append_uint(&queue->memory, HEAD_SIZE + entry->payload.size, 4);
    buf_append_uint(&queue->memory, entry->term, 8);
    buf_append_uint(&queue->memory, entry->hlc, 8);
    buf_append_uint(&queue->memory, entry->kind, 1);
    buf_append(&queue->memory, entry->payload);
    queue->end++;
}

int replay_queue_peek(const struct replay_queue *queue,
                      struct buf *room,
                      struct raft_entry *out_entry)
{
    Q_CHECK(!replay_queue_is_empty(queue));
    const bool is_spilled = queue->first < queue->first_in_memory;
    buf_recycle(room, 2 * PART_SIZE);
    size_t part_count = 0;
    const int err = is_spilled ? read_spilled(queue, queue->first, room, &part_count) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    struct reader r = reader_of(is_spilled ? buf_bytes(room) : first_in_memory(queue));
    out_entry->term = read_u64(&r);
    out_entry->hlc = read_u64(&r);
    out_entry->kind = (enum raft_entry_kind)read_u8(&r);
    out_entry->payload = read_bytes(&r, reader_left(&r));
    return Q_OK;
}

int replay_queue_trim(struct replay_queue *queue)
{
    const raft_index index = queue->first++;
    if (index == queue->first_in_memory) {
        trim_memory(queue);
        return Q_OK;
    }
    return delete_spilled(queue, index);
}

int replay_queue_spill(struct replay_queue *queue)
{
    while (queue->first_in_memory < queue->end) {
        const int err = spill_entry(queue);
        if (err != Q_OK) {
            return err;
        }
        trim_memory(queue);
    }
    return Q_OK;
}
