#include "db/types/string/chunks.h"

#include "base/array.h"
#include "base/err.h"
#include "base/os/heap.h"

#define KEY_SIZE 4 /* The chunk's index, big endian. */
/* When more chunks than this are edited, they are moved to the tree, to keep the sorted array of
 * edits short. */
#define EDITS_MAX (VALUE_SIZE_MAX / CHUNK_SIZE)

struct edit {
    size_t index;
    uint8_t *bytes; /* Owned: CHUNK_SIZE bytes. */
};

static void note_corruption(struct collection *collection)
{
    collection->err = collection->err == Q_OK ? Q_ECORRUPT : collection->err;
}

static struct bytes key_of(size_t index, uint32_t *room)
{
    *room = __builtin_bswap32((uint32_t)index);
    return bytes_of(room, KEY_SIZE);
}

static size_t edit_count(const struct chunks *chunks)
{
    return buf_size(&chunks->edited) / sizeof(struct edit);
}

static struct edit *edit_at(const struct chunks *chunks, size_t place)
{
    return (struct edit *)(void *)chunks->edited.data + place;
}

/* The number of edited chunks with a lower index. */
static size_t edit_place(const struct chunks *chunks, size_t index)
{
    return LOWER_BOUND(i, edit_count(chunks), edit_at(chunks, i)->index < index);
}

static uint8_t *edited_at(const struct chunks *chunks, size_t index)
{
    const size_t place = edit_place(chunks, index);
    const bool is_edited = place < edit_count(chunks) && edit_at(chunks, place)->index == index;
    return is_edited ? edit_at(chunks, place)->bytes : NULL;
}

/* Returns a chunk, possibly without its trailing zeros. Borrowed until the next chunk is read. */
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
        note_corruption(&chunks->collection);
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
    (void)meter_take(chunks->collection.machine, CHUNK_SIZE); /* Checked when saving. */
    chunk = heap_alloc_raw(CHUNK_SIZE);
    memset(chunk + stored.size, 0, CHUNK_SIZE - stored.size);
    if (stored.size > 0) {
        memcpy(chunk, stored.data, stored.size);
    }
    const struct edit edit = {index, chunk};
    const size_t place = edit_place(chunks, index);
    const size_t later = edit_count(chunks) - place;
    buf_append(&chunks->edited, bytes_of(&edit, sizeof edit));
    memmove(edit_at(chunks, place + 1), edit_at(chunks, place), later * sizeof edit);
    *edit_at(chunks, place) = edit;
    return chunk;
}

/* Returns how many of the `size` bytes at `offset` lie in the first chunk. */
static size_t first_piece(size_t offset, size_t size)
{
    const size_t room = CHUNK_SIZE - offset % CHUNK_SIZE;
    return size < room ? size : room;
}

static void drop_edits(struct chunks *chunks)
{
    for (size_t i = 0; i < edit_count(chunks); i++) {
        heap_free(edit_at(chunks, i)->bytes);
    }
    buf_deinit(&chunks->edited);
}

static void put_edits(struct chunks *chunks, size_t size)
{
    for (size_t i = 0; i < edit_count(chunks); i++) {
        const struct edit *edit = edit_at(chunks, i);
        const size_t offset = edit->index * CHUNK_SIZE;
        const struct bytes bytes = bytes_of(edit->bytes, first_piece(offset, size - offset));
        chunks_put(&chunks->collection, (struct string_piece){offset, bytes});
    }
}

uint64_t chunks_size(struct collection *collection)
{
    struct reader r = reader_of(bytes_of(collection->header, sizeof collection->header));
    const uint64_t size = read_u64(&r);
    if (size > BITMAP_SIZE_MAX) {
        note_corruption(collection);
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

uint64_t chunks_stored_size(struct bytes contents)
{
    const struct bytes header = bytes_part(collection_stored_header(contents), 0, sizeof(uint64_t));
    struct reader r = reader_of(header);
    return header.size > 0 ? read_uint(&r, header.size) : 0;
}

bool chunks_piece_at(struct collection *collection, uint64_t rank, struct string_piece *out_piece)
{
    struct tree_entry entry;
    if (!tree_at(&collection->trees[0], rank, &entry)) {
        return false;
    }
    struct reader key = reader_of(entry.key);
    const size_t offset = __builtin_bswap32(read_u32(&key)) * CHUNK_SIZE;
    if (!reader_is_done(&key) || entry.value.size == 0 || entry.value.size > CHUNK_SIZE ||
        offset + entry.value.size > chunks_size(collection)) {
        note_corruption(collection);
        return false;
    }
    *out_piece = (struct string_piece){offset, entry.value};
    return true;
}

uint64_t chunks_rank_of(struct collection *collection, size_t offset)
{
    uint32_t room = 0;
    uint64_t rank = 0;
    /* The rank is set whether or not that chunk is stored. */
    (void)tree_find(&collection->trees[0], key_of(offset / CHUNK_SIZE, &room), &rank, NULL);
    return rank;
}

void chunks_patch(struct chunks *chunks, size_t offset, struct bytes part, size_t size)
{
    for (size_t done = 0; done < part.size && meter_expect(chunks->collection.machine, 0);) {
        const size_t at = offset + done;
        const size_t piece = first_piece(at, part.size - done);
        memcpy(edit_chunk(chunks, at / CHUNK_SIZE) + at % CHUNK_SIZE, part.data + done, piece);
        done += piece;
    }
    if (edit_count(chunks) > EDITS_MAX) {
        put_edits(chunks, size);
        chunks->collection.machine->meter.scratch -= edit_count(chunks) * CHUNK_SIZE;
        drop_edits(chunks);
    }
}

void chunks_put(struct collection *collection, struct string_piece chunk)
{
    uint32_t room = 0;
    (void)tree_put(&collection->trees[0], key_of(chunk.offset / CHUNK_SIZE, &room), chunk.bytes);
}

void chunks_save(struct chunks *chunks, size_t size)
{
    struct collection *collection = &chunks->collection;
    put_edits(chunks, size);
    struct writer w = writer_of(collection->header, sizeof collection->header);
    write_u64(&w, size);
    collection->keeps_empty = true;
    collection_save(collection);
}

int chunks_close(struct chunks *chunks)
{
    drop_edits(chunks);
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
