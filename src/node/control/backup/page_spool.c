/* A temporary file that sorts a collection's pages into buckets (page_spool.h). The file is a
 * sequence of chunks, each with pages of one bucket: a link to the bucket's previous chunk, and for
 * each page its number u32, its size u32 and its bytes. */
#include "node/control/backup/page_spool.h"

#include "base/array.h"
#include "base/check.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"

#define FILE_NAME      "backup.spool"
#define PAGE_HEAD_SIZE 8
/* The file is synced at this interval, so that the log's syncs never queue behind much of it. */
#define SYNC_SIZE ((uint64_t)1024 * 1024)

struct chunk_link {
    uint64_t offset;
    uint64_t size; /* Including the chunk's own link; 0 = there is no chunk. */
    uint64_t checksum;
};

struct bucket {
    struct chunk_link last;
    size_t size;        /* Bytes of all its pages, with their headers. */
    size_t buffer_size; /* The part of `size` that is not written yet. */
    size_t page_count;
};

struct loaded_page {
    uint32_t number;
    struct bytes bytes;
};

struct page_spool {
    struct files *files;
    struct file *file; /* Owned. */
    uint64_t file_size;
    uint64_t file_size_max;
    uint64_t synced_size;
    size_t chunk_size;
    uint8_t *buffers;          /* Owned: the next chunk of each bucket; NULL = all are empty. */
    uint8_t *loaded;           /* Owned. */
    struct loaded_page *pages; /* Owned: the pages in `loaded`, sorted by number. */
    size_t page_count;
    size_t bucket_count;
    struct bucket buckets[];
};

static uint8_t *buffer_of(const struct page_spool *spool, size_t bucket)
{
    Q_CHECK(bucket < spool->bucket_count);
    return spool->buffers + bucket * spool->chunk_size;
}

static bool write_chunk(struct page_spool *spool, size_t index)
{
    const struct files *files = spool->files;
    struct bucket *bucket = &spool->buckets[index];
    uint8_t *buffer = memcpy(buffer_of(spool, index), &bucket->last, sizeof bucket->last);
    const struct bytes chunk = bytes_of(buffer, sizeof bucket->last + bucket->buffer_size);
    if (spool->file_size + chunk.size > spool->file_size_max ||
        files->write(files->context, spool->file, spool->file_size, chunk) != Q_OK) {
        return false;
    }
    bucket->last = (struct chunk_link){spool->file_size, chunk.size, hash_bytes(chunk)};
    bucket->buffer_size = 0;
    spool->file_size += chunk.size;
    if (spool->file_size < spool->synced_size + SYNC_SIZE) {
        return true;
    }
    spool->synced_size = spool->file_size;
    return files->sync(files->context, spool->file) == Q_OK;
}

static bool read_chunk(const struct page_spool *spool, struct chunk_link link, uint8_t *out)
{
    const struct files *files = spool->files;
    size_t size = 0;
    return files->read(files->context, spool->file, link.offset, out, link.size, &size) == Q_OK &&
           size == link.size && hash_bytes(bytes_of(out, size)) == link.checksum;
}

static void index_pages(struct page_spool *spool, struct bytes bytes, size_t count_max)
{
    spool->pages = heap_alloc_raw((count_max + 1) * sizeof *spool->pages);
    for (struct reader r = reader_of(bytes); reader_left(&r) > 0; spool->page_count++) {
        Q_CHECK(spool->page_count < count_max);
        spool->pages[spool->page_count].number = read_u32(&r);
        spool->pages[spool->page_count].bytes = read_sized(&r);
    }
}

static void unload_bucket(struct page_spool *spool)
{
    heap_free(spool->loaded);
    heap_free(spool->pages);
    spool->loaded = NULL;
    spool->pages = NULL;
    spool->page_count = 0;
}

struct page_spool *page_spool_new(struct files *files,
                                  size_t bucket_count,
                                  size_t chunk_size,
                                  uint64_t file_size_max)
{
    Q_CHECK(bucket_count > 0 && chunk_size >= SPOOL_CHUNK_SIZE_MIN);
    struct file *file = NULL;
    const int err = files->open(files->context, FILE_NAME, true, &file);
    /* If this fails, the next spool removes the file. */
    (void)files->remove(files->context, FILE_NAME);
    if (err != Q_OK) {
        return NULL;
    }
    struct page_spool *spool = heap_alloc(sizeof *spool + bucket_count * sizeof spool->buckets[0]);
    spool->files = files;
    spool->file = file;
    spool->file_size_max = file_size_max;
    spool->chunk_size = chunk_size;
    spool->bucket_count = bucket_count;
    return spool;
}

void page_spool_free(struct page_spool *spool)
{
    if (spool != NULL) {
        spool->files->close(spool->files->context, spool->file);
        heap_free(spool->buffers);
        unload_bucket(spool);
        heap_free(spool);
    }
}

bool page_spool_add(struct page_spool *spool, size_t bucket, uint32_t number, struct bytes page)
{
    if (page.size > SPOOL_PAGE_SIZE_MAX) {
        return true;
    }
    if (spool->buffers == NULL) {
        spool->buffers = heap_alloc_raw(spool->bucket_count * spool->chunk_size);
    }
    uint8_t *room = buffer_of(spool, bucket) + sizeof(struct chunk_link);
    struct bucket *to = &spool->buckets[bucket];
    const size_t size = PAGE_HEAD_SIZE + page.size;
    if (sizeof(struct chunk_link) + to->buffer_size + size > spool->chunk_size &&
        !write_chunk(spool, bucket)) {
        return false;
    }
    struct writer w = writer_of(room + to->buffer_size, size);
    write_u32(&w, number);
    write_u32(&w, (uint32_t)page.size);
    write_bytes(&w, page);
    to->buffer_size += size;
    to->size += size;
    to->page_count++;
    return true;
}

/* Fills `loaded` from its end, newest chunk first. A chunk is read together with its leading link,
 * which the pages of the next older chunk then overwrite. */
size_t page_spool_load(struct page_spool *spool, size_t bucket)
{
    const size_t link_size = sizeof(struct chunk_link);
    Q_CHECK(bucket < spool->bucket_count);
    const struct bucket *from = &spool->buckets[bucket];
    unload_bucket(spool);
    spool->loaded = heap_alloc_raw(link_size + from->size);
    uint8_t *pages = spool->loaded + link_size;
    size_t start = from->size - from->buffer_size;
    if (from->buffer_size > 0) {
        memcpy(pages + start, buffer_of(spool, bucket) + link_size, from->buffer_size);
    }
    size_t read_size = 0;
    for (struct chunk_link link = from->last; link.size > 0;) {
        Q_CHECK(link.size <= link_size + start);
        uint8_t *chunk = spool->loaded + (link_size + start - link.size);
        read_size += link.size;
        if (!read_chunk(spool, link, chunk)) {
            break;
        }
        start -= link.size - link_size;
        memcpy(&link, chunk, link_size);
    }
    index_pages(spool, bytes_of(pages + start, from->size - start), from->page_count);
    return read_size;
}

void page_spool_shrink(struct page_spool *spool)
{
    for (size_t i = 0; i < spool->bucket_count; i++) {
        struct bucket *bucket = &spool->buckets[i];
        if (bucket->buffer_size > 0 && !write_chunk(spool, i)) {
            bucket->size -= bucket->buffer_size;
            bucket->buffer_size = 0;
        }
    }
    heap_free(spool->buffers);
    spool->buffers = NULL;
    unload_bucket(spool);
}

bool page_spool_find(const struct page_spool *spool, uint64_t number, struct bytes *out_page)
{
    const size_t at = LOWER_BOUND(i, spool->page_count, spool->pages[i].number < number);
    if (at == spool->page_count || spool->pages[at].number != number) {
        return false;
    }
    *out_page = spool->pages[at].bytes;
    return true;
}
