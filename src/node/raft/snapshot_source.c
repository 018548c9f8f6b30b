#include "node/raft/snapshot_source.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "store/ingester.h"

/* Bytes of rows. LZ4 looks no further back than this. */
#define CHUNK_SIZE        ((size_t)64 * 1024)
#define LEGACY_CHUNK_SIZE ((size_t)256 * 1024)
/* Of group 0, whose window is small. */
#define MAP_CHUNK_SIZE ((size_t)16 * 1024)
/* A restart of the receiver loses at most one of so many parts. */
#define PART_COUNT    16
#define PART_SIZE_MAX ((uint64_t)64 * 1024 * 1024)
/* An iterator keeps files from being deleted, so a new one is taken after so many bytes. */
#define ITERATED_SIZE_MAX ((uint64_t)8 * 1024 * 1024)

static struct source_position *position_at(struct list *link)
{
    return LIST_ITEM(link, struct source_position, link);
}

static struct source_position *add_position(struct snapshot_source *source, struct bytes key)
{
    struct source_position *position = heap_alloc(sizeof *position + key.size);
    position->key_size = key.size;
    if (key.size > 0) {
        memcpy(position->key, key.data, key.size);
    }
    list_append(&source->positions, &position->link);
    return position;
}

static void free_positions_after(struct snapshot_source *source, const struct list *link)
{
    struct list *next = NULL;
    for (struct list *at = link->next; at != &source->positions; at = next) {
        next = at->next;
        list_remove(at);
        heap_free(position_at(at));
    }
}

/* Moves a new iterator to the head's row. False if there is none. */
static bool seek(struct snapshot_source *source)
{
    const struct source_position *head = source_head(source);
    struct storage_key end;
    storage_key_space(&end, source->group, SPACE_END);
    source->iterator = source->engine->ops->iterator_new(source->engine, source->snapshot,
                                                         bytes_of(head->key, head->key_size),
                                                         storage_key_bytes(&end));
    return source->engine->ops->iterator_next(source->iterator);
}

/* A row is: key size u32, value size u32, the key without its group, the value. */
static void append_row(struct buf *rows, struct bytes key, struct bytes value)
{
    Q_CHECK(key.size > sizeof(group_id));
    buf_append_uint(rows, key.size - sizeof(group_id), 4);
    buf_append_uint(rows, value.size, 4);
    buf_append(rows, bytes_of(key.data + sizeof(group_id), key.size - sizeof(group_id)));
    buf_append(rows, value);
}

/* Fills `rows`. Returns the key of the row that follows them; empty at the end or on an error. */
static struct bytes read_rows(struct snapshot_source *source)
{
    const struct engine_ops *ops = source->engine->ops;
    if (source->iterated_size >= ITERATED_SIZE_MAX) {
        source_pause(source);
    }
    buf_clear(&source->rows);
    bool has_row = source->iterator != NULL || seek(source);
    while (has_row && buf_size(&source->rows) < source->chunk_size) {
        append_row(&source->rows, ops->iterator_key(source->iterator),
                   ops->iterator_value(source->iterator));
        has_row = ops->iterator_next(source->iterator);
    }
    source->iterated_size += buf_size(&source->rows);
    return has_row ? ops->iterator_key(source->iterator) : (struct bytes){0};
}

static bool ends_part(const struct snapshot_source *source, const struct source_position *after)
{
    const struct ingester *ingester = source->engine->ingester;
    const uint64_t size = after->offset - after->part_offset;
    const uint64_t total = source->total > after->offset ? source->total : after->offset;
    return !source->is_legacy && (ingester == NULL || size >= ingester->part_size_min) &&
           (size >= total / PART_COUNT || size >= PART_SIZE_MAX);
}

void source_init(struct snapshot_source *source,
                 const struct node_context *ctx,
                 group_id group,
                 bool is_legacy)
{
    struct engine *engine = ctx->engine;
    const size_t size = !node_has_version(ctx, CLUSTER_VERSION_4) ? LEGACY_CHUNK_SIZE
                        : ctx->options.snapshot_chunk_size > 0    ? ctx->options.snapshot_chunk_size
                        : group == CLUSTER_GROUP_ROOT             ? MAP_CHUNK_SIZE
                                                                  : CHUNK_SIZE;
    *source = (struct snapshot_source){.engine = engine,
                                       .group = group,
                                       .chunk_size = size,
                                       .is_legacy = is_legacy,
                                       .snapshot = engine->ops->snapshot_new(engine)};
    list_init(&source->positions);
    struct storage_key first;
    storage_key_space(&first, group, SPACE_META);
    (void)add_position(source, storage_key_bytes(&first));
}

void source_deinit(struct snapshot_source *source)
{
    source_pause(source);
    source->engine->ops->snapshot_free(source->engine, source->snapshot);
    free_positions_after(source, &source->positions);
}

struct source_position *source_head(const struct snapshot_source *source)
{
    return position_at(source->positions.previous);
}

struct source_position *source_find(const struct snapshot_source *source, uint32_t sequence)
{
    for (struct list *at = source->positions.next; at != &source->positions; at = at->next) {
        if (position_at(at)->sequence == sequence) {
            return position_at(at);
        }
    }
    return NULL;
}

bool source_is_at_end(const struct snapshot_source *source)
{
    return source_head(source)->key_size == 0;
}

int source_next(struct snapshot_source *source, struct snapshot_data *chunk)
{
    Q_CHECK(!source_is_at_end(source));
    const struct source_position *before = source_head(source);
    const struct bytes next_key = read_rows(source);
    const int err = source->engine->ops->iterator_error(source->iterator);
    if (err != Q_OK) {
        return err;
    }
    if (!source->is_legacy) {
        snapshot_pack(buf_bytes(&source->rows), &source->packed);
    }
    chunk->kind = SNAPSHOT_DATA_CHUNK;
    chunk->sequence = before->sequence;
    chunk->rows_size = (uint32_t)buf_size(&source->rows);
    chunk->packed = buf_bytes(source->is_legacy ? &source->rows : &source->packed);
    chunk->checksum = hash_bytes_seeded(chunk->packed, before->checksum);
    struct source_position *after = add_position(source, next_key);
    after->sequence = before->sequence + 1;
    after->offset = before->offset + chunk->packed.size;
    after->part_offset = before->part_offset;
    after->checksum = chunk->checksum;
    if (next_key.size == 0) {
        chunk->kind = SNAPSHOT_DATA_LAST;
    } else if (ends_part(source, after)) {
        chunk->kind = SNAPSHOT_DATA_PART_END;
        after->part_offset = after->offset;
    }
    return Q_OK;
}

bool source_rewind(struct snapshot_source *source, uint32_t sequence)
{
    const struct source_position *position = source_find(source, sequence);
    if (position == NULL) {
        return false;
    }
    free_positions_after(source, &position->link);
    source_pause(source);
    return true;
}

void source_forget(struct snapshot_source *source, uint32_t acked, uint32_t durable)
{
    Q_CHECK(acked <= source_head(source)->sequence);
    struct list *next = NULL;
    for (struct list *at = source->positions.next; position_at(at)->sequence < acked; at = next) {
        struct source_position *position = position_at(at);
        next = at->next;
        if (position->sequence < durable || position->part_offset != position->offset) {
            list_remove(at);
            heap_free(position);
        }
    }
}

void source_pause(struct snapshot_source *source)
{
    if (source->iterator != NULL) {
        source->engine->ops->iterator_free(source->iterator);
        source->iterator = NULL;
    }
    source->iterated_size = 0;
    buf_deinit(&source->rows);
    buf_deinit(&source->packed);
}
