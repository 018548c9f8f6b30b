#include "node/raft/snapshot/source.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "store/ingester.h"

/* A snapshot has about this many parts (files at the receiver); a restart of the receiver loses at
 * most one. */
#define PART_COUNT    16
#define PART_SIZE_MAX ((uint64_t)64 * 1024 * 1024)
/* Chunks read in one slice of the scan. The number restarts at the minimum after a rewind, because
 * another rewind may follow, and then doubles. */
#define SLICE_COUNT_MIN 4
#define SLICE_COUNT_MAX 16
/* The next slice is requested when less than this is ready. */
#define READY_COUNT_MIN 4
#define READY_SIZE_MIN  ((size_t)256 * 1024)

struct source_chunk {
    struct list link;
    uint32_t rows_size;
    uint64_t key_count;  /* In it and all chunks before it. */
    struct buf packed;   /* Owned, as is `next_key`. */
    struct buf next_key; /* Key of the row after the chunk; empty at the end. */
};

static struct snapshot_source_position *position_at(struct list *link)
{
    return LIST_ITEM(link, struct snapshot_source_position, link);
}

static struct snapshot_source_position *add_position(struct snapshot_source *source,
                                                     struct bytes key)
{
    struct snapshot_source_position *position = heap_alloc(sizeof *position + key.size);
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

static struct source_chunk *chunk_at(struct list *link)
{
    return LIST_ITEM(link, struct source_chunk, link);
}

static void chunk_free(struct source_chunk *chunk)
{
    if (chunk != NULL) {
        buf_deinit(&chunk->packed);
        buf_deinit(&chunk->next_key);
        heap_free(chunk);
    }
}

static void free_chunks(struct list *chunks)
{
    struct list *next = NULL;
    for (struct list *at = chunks->next; at != chunks; at = next) {
        next = at->next;
        chunk_free(chunk_at(at));
    }
    list_init(chunks);
}

static void drop_taken(struct snapshot_source *source)
{
    chunk_free(source->taken);
    source->taken = NULL;
}

static void drop_chunks(struct snapshot_source *source)
{
    bulk_scan_cancel(source->scan);
    free_chunks(&source->slice);
    free_chunks(&source->ready);
    drop_taken(source);
    source->slice_count_max = SLICE_COUNT_MIN;
}

static int read_chunks(void *owner, struct engine *view)
{
    (void)view; /* source->reader already has the view. */
    struct snapshot_source *source = owner;
    size_t size = 0;
    for (size_t i = 0; i < source->slice_count_max && !bulk_scan_is_full(source->scan) &&
                       !chunk_reader_is_at_end(&source->reader);
         i++) {
        struct source_chunk *chunk = heap_alloc(sizeof *chunk);
        list_append(&source->slice, &chunk->link);
        const int err = chunk_reader_next(&source->reader, &chunk->packed, &chunk->rows_size);
        if (err != Q_OK) {
            return err;
        }
        buf_append(&chunk->next_key, buf_bytes(&source->reader.next_key));
        chunk->key_count = source->reader.key_count;
        size += buf_size(&chunk->packed);
    }
    bulk_scan_set_output(source->scan, size);
    return Q_OK;
}

static void on_chunks_read(void *owner, int err)
{
    struct snapshot_source *source = owner;
    if (err == Q_OK && chunk_reader_is_at_end(&source->reader)) {
        source->tally.read = source->reader.key_count;
        source->is_miscounted = key_tally_differs(&source->tally);
        err = source->is_miscounted ? Q_ECORRUPT : Q_OK;
    }
    source->err = err;
    source->slice_count_max *= source->slice_count_max < SLICE_COUNT_MAX ? 2 : 1;
    while (err == Q_OK && !list_is_empty(&source->slice)) {
        struct list *link = source->slice.next;
        list_remove(link);
        list_append(&source->ready, link);
    }
}

static bool ends_part(const struct snapshot_source *source,
                      const struct snapshot_source_position *after)
{
    const struct ingester *ingester = source->ctx->engine->ingester;
    const uint64_t size = after->offset - after->part_offset;
    const uint64_t total = source->total > after->offset ? source->total : after->offset;
    return !source->is_overtaking && (ingester == NULL || size >= ingester->part_size_min) &&
           (size >= total / PART_COUNT || size >= PART_SIZE_MAX);
}

void snapshot_source_init(struct snapshot_source *source,
                          const struct node_context *ctx,
                          group_id group,
                          bool is_overtaking)
{
    static const struct bulk_scan_ops ops = {.read = read_chunks, .end = on_chunks_read};
    *source = (struct snapshot_source){.ctx = ctx,
                                       .is_overtaking = is_overtaking,
                                       .scan = bulk_scan_new(ctx, JOB_SNAPSHOT, &ops, source),
                                       .slice_count_max = SLICE_COUNT_MIN};
    list_init(&source->positions);
    list_init(&source->ready);
    list_init(&source->slice);
    chunk_reader_init(&source->reader, ctx, bulk_scan_pin(source->scan), group, !is_overtaking);
    (void)add_position(source, buf_bytes(&source->reader.next_key));
}

void snapshot_source_deinit(struct snapshot_source *source)
{
    drop_chunks(source);
    chunk_reader_deinit(&source->reader);
    bulk_scan_free(source->scan);
    free_positions_after(source, &source->positions);
}

struct snapshot_source_position *snapshot_source_head(const struct snapshot_source *source)
{
    return position_at(source->positions.previous);
}

struct snapshot_source_position *snapshot_source_find(const struct snapshot_source *source,
                                                      uint32_t sequence)
{
    for (struct list *at = source->positions.next; at != &source->positions; at = at->next) {
        if (position_at(at)->sequence == sequence) {
            return position_at(at);
        }
    }
    return NULL;
}

bool snapshot_source_is_at_end(const struct snapshot_source *source)
{
    return snapshot_source_head(source)->key_size == 0;
}

void snapshot_source_read_ahead(struct snapshot_source *source)
{
    drop_taken(source);
    size_t count = 0;
    size_t size = 0;
    for (struct list *at = source->ready.next; at != &source->ready; at = at->next) {
        count++;
        size += chunk_at(at)->rows_size;
    }
    if (count < READY_COUNT_MIN && size < READY_SIZE_MIN && bulk_scan_is_idle(source->scan) &&
        !chunk_reader_is_at_end(&source->reader)) {
        /* Group 0 skips the rate limit: the cluster map is small, and a node can do nothing without
         * it. */
        const bool is_map = source->reader.group == CLUSTER_GROUP_ROOT;
        bulk_scan_request(source->scan, is_map ? 0 : BULK_SCAN_PATIENT);
    }
}

bool snapshot_source_is_ready(const struct snapshot_source *source)
{
    return !list_is_empty(&source->ready);
}

void snapshot_source_next(struct snapshot_source *source, struct snapshot_data *chunk)
{
    Q_CHECK(snapshot_source_is_ready(source));
    drop_taken(source);
    source->taken = chunk_at(source->ready.next);
    list_remove(&source->taken->link);
    const struct snapshot_source_position *before = snapshot_source_head(source);
    const struct bytes next_key = buf_bytes(&source->taken->next_key);
    chunk->kind = SNAPSHOT_DATA_CHUNK;
    chunk->sequence = before->sequence;
    chunk->rows_size = source->taken->rows_size;
    chunk->packed = buf_bytes(&source->taken->packed);
    chunk->checksum = hash_bytes_seeded(chunk->packed, before->checksum);
    struct snapshot_source_position *after = add_position(source, next_key);
    after->sequence = before->sequence + 1;
    after->key_count = source->taken->key_count;
    after->offset = before->offset + chunk->packed.size;
    after->part_offset = before->part_offset;
    after->checksum = chunk->checksum;
    if (next_key.size == 0) {
        chunk->kind = SNAPSHOT_DATA_LAST;
    } else if (ends_part(source, after)) {
        chunk->kind = SNAPSHOT_DATA_PART_END;
        after->part_offset = after->offset;
    }
}

bool snapshot_source_rewind(struct snapshot_source *source, uint32_t sequence)
{
    const struct snapshot_source_position *position = snapshot_source_find(source, sequence);
    if (position == NULL) {
        return false;
    }
    const uint32_t distance = snapshot_source_head(source)->sequence - sequence;
    if (distance == 1 && source->taken != NULL) {
        list_append(source->ready.next, &source->taken->link); /* Back to the front. */
        source->taken = NULL;
    } else if (distance > 0) {
        drop_chunks(source);
        chunk_reader_seek(&source->reader, bytes_of(position->key, position->key_size),
                          position->key_count);
    }
    free_positions_after(source, &position->link);
    return true;
}

void snapshot_source_forget(struct snapshot_source *source, uint32_t acked, uint32_t durable)
{
    Q_CHECK(acked <= snapshot_source_head(source)->sequence);
    struct list *next = NULL;
    for (struct list *at = source->positions.next; position_at(at)->sequence < acked; at = next) {
        struct snapshot_source_position *position = position_at(at);
        next = at->next;
        if (position->sequence < durable || position->part_offset != position->offset) {
            list_remove(at);
            heap_free(position);
        }
    }
}

void snapshot_source_pause(struct snapshot_source *source)
{
    drop_taken(source);
    if (!bulk_scan_is_running(source->scan)) {
        chunk_reader_pause(&source->reader);
    }
}
