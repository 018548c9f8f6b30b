#include "db/types/chunks.h"

#include "base/err.h"
#include "base/os/heap.h"

#define KEY_SIZE 4 /* The chunk's index, big endian. */

static void corrupt(struct collection *collection)
{
    collection->err = collection->err == Q_OK ? Q_ECORRUPT : collection->err;
}

static struct bytes key_of(size_t index, uint32_t *room)
{
    *room = __builtin_bswap32((uint32_t)index);
    return bytes_of(room, KEY_SIZE);
}

static size_t edited_count(const struct chunks *chunks)
{
    return buf_size(&chunks->edited) / sizeof(uint8_t *);
}

static uint8_t *edited_at(const struct chunks *chunks, size_t index)
{
    uint8_t *chunk = NULL;
    if (index < edited_count(chunks)) {
        memcpy((void *)&chunk, chunks->edited.data + index * sizeof chunk, sizeof chunk);
    }
    return chunk;
}

/* Without the zeros at its end, possibly. Borrowed until the next one is read. */
static struct bytes chunk_at(struct chunks *chunks, size_t index)
{
    const uint8_t *edited = edited_at(chunks, index);
    if (edited != NULL) {
        return bytes_of(edited, CHUNK_SIZE);
    }
    uint32_t room = 0;
    struct tree_entry entry;
    if (!tree_find(&chunks->collection.trees[0], key_of(index, &room), NULL, &entry)) {
        return bytes_of(NULL, 0);
    }
    if (entry.value.size > CHUNK_SIZE) {
        corrupt(&chunks->collection);
        return bytes_of(NULL, 0);
    }
    return entry.value;
}

static uint8_t *edit_chunk(struct chunks *chunks, size_t index)
{
    uint8_t *chunk = edited_at(chunks, index);
    if (chunk != NULL) {
        return chunk;
    }
    const struct bytes stored = chunk_at(chunks, index);
    (void)meter_take(chunks->collection.machine, CHUNK_SIZE); /* Saving checks. */
    chunk = heap_alloc_raw(CHUNK_SIZE);
    memset(chunk + stored.size, 0, CHUNK_SIZE - stored.size);
    if (stored.size > 0) {
        memcpy(chunk, stored.data, stored.size);
    }
    if (edited_count(chunks) == 0 || index < chunks->first_edited) {
        chunks->first_edited = index;
    }
    if (index >= edited_count(chunks)) {
        buf_append_zeros(&chunks->edited, (index + 1 - edited_count(chunks)) * sizeof chunk);
    }
    memcpy(chunks->edited.data + index * sizeof chunk, (const void *)&chunk, sizeof chunk);
    return chunk;
}

/* How much of `size` bytes at `offset` is in the first chunk. */
static size_t first_piece(size_t offset, size_t size)
{
    const size_t room = CHUNK_SIZE - offset % CHUNK_SIZE;
    return size < room ? size : room;
}

uint64_t chunks_size(struct collection *collection)
{
    struct reader r = reader_of(bytes_of(collection->header, sizeof collection->header));
    const uint64_t size = read_u64(&r);
    if (size > VALUE_SIZE_MAX) {
        corrupt(collection);
        return 0;
    }
    return size;
}

void chunks_read(struct chunks *chunks, size_t offset, size_t size, struct buf *out)
{
    (void)buf_reserve(out, size);
    while (size > 0) {
        const struct bytes chunk = chunk_at(chunks, offset / CHUNK_SIZE);
        const size_t piece = first_piece(offset, size);
        const struct bytes held = bytes_part(chunk, offset % CHUNK_SIZE, piece);
        buf_append(out, held);
        buf_append_zeros(out, piece - held.size);
        offset += piece;
        size -= piece;
    }
}

void chunks_patch(struct chunks *chunks, size_t offset, struct bytes part)
{
    for (size_t done = 0; done < part.size;) {
        const size_t at = offset + done;
        const size_t piece = first_piece(at, part.size - done);
        memcpy(edit_chunk(chunks, at / CHUNK_SIZE) + at % CHUNK_SIZE, part.data + done, piece);
        done += piece;
    }
}

void chunks_save(struct chunks *chunks, size_t size)
{
    struct collection *collection = &chunks->collection;
    for (size_t index = chunks->first_edited; index < edited_count(chunks); index++) {
        const uint8_t *chunk = edited_at(chunks, index);
        if (chunk != NULL) {
            uint32_t room = 0;
            const size_t offset = index * CHUNK_SIZE;
            (void)tree_put(&collection->trees[0], key_of(index, &room),
                           bytes_of(chunk, first_piece(offset, size - offset)));
        }
    }
    struct writer w = writer_of(collection->header, sizeof collection->header);
    write_u64(&w, size);
    collection->keeps_empty = true;
    collection_save(collection);
}

int chunks_close(struct chunks *chunks)
{
    for (size_t index = chunks->first_edited; index < edited_count(chunks); index++) {
        uint8_t *chunk = edited_at(chunks, index);
        if (chunk != NULL) {
            heap_free(chunk);
        }
    }
    buf_deinit(&chunks->edited);
    return collection_close(&chunks->collection);
}

int chunks_read_stored(struct engine *engine,
                       struct engine_snapshot *snapshot,
                       group_id group,
                       struct bytes contents,
                       struct buf *out)
{
    struct chunks chunks = {0};
    collection_open_stored(&chunks.collection, engine, snapshot, group, contents);
    chunks_read(&chunks, 0, chunks_size(&chunks.collection), out);
    return chunks_close(&chunks);
}
