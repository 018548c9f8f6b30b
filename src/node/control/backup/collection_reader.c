/* Reads a whole collection (a tree of pages) in entry order. If its pages are scattered on disk,
 * they are first sorted into buckets in a temporary file, the spool (collection_reader.h). A rank
 * is an entry's position. */
#include "node/control/backup/collection_reader.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/collection/leaf_list.h"
#include "db/collection/rows.h"
#include "db/types/hash/field_expiry.h"
#include "db/types/type.h"
#include "node/control/backup/page_spool.h"

/* Bytes that the engine reads to fetch one row. */
#define BLOCK_SIZE ((size_t)4096)
/* Pages whose numbers differ by at most this much probably share a block. */
#define NEAR_PAGES 4
/* The reader decides again whether to sort after each sample of this many pages. */
#define SAMPLE_PAGES 32
/* Sorting reads the data 2.3 times, so it pays only if direct reads fetch more than this multiple
 * of the data. */
#define SCATTER_FACTOR_MIN 3
/* Inner pages stay loaded until their collection is closed, so the collection is reopened after
 * this many reads. */
#define REOPEN_PAGES     1024
#define BUCKET_PAGES_MAX 4096
#define CHUNK_SIZE_MAX   ((size_t)256 * 1024)
/* Page numbers that one step may pass without finding a page. */
#define STEP_NUMBERS_MAX 65536

enum phase {
    PHASE_SAMPLING,
    PHASE_RESERVING,
    PHASE_LISTING,
    PHASE_SPOOLING,
    PHASE_SERVING,
    PHASE_DIRECT
};

/* Statistics of the page reads since `rank`. */
struct sample {
    uint64_t rank;
    uint64_t page_count;
    uint64_t size;
    uint64_t jump_count;
};

/* How far the leaves of one tree have been assigned to buckets. */
struct listing {
    struct tree *tree; /* NULL = all its leaves are assigned. */
    uint64_t rank;
    struct buf key; /* Owned: the last_key of the last list. */
};

struct collection_reader {
    struct engine engine; /* Must be first: get_page casts the engine to the reader. */
    struct engine_ops ops;
    struct engine *source;
    group_id group;
    uint8_t tag;
    struct bytes contents;
    const struct sort_limits *limits;
    struct sort_memory memory;
    struct collection collection; /* Reads through `engine`. */
    uint64_t opened_pages;        /* Pages read since the collection was opened. */
    enum phase phase;
    struct sample sample;
    uint64_t recent[2]; /* The last two pages read; two trees may alternate. */
    struct listing entries;
    struct listing times;     /* The tree of a hash's field expiry times, read alongside. */
    uint16_t *buckets;        /* Owned: by page number, its bucket plus 1, or 0. */
    uint64_t *end_ranks;      /* Owned: by bucket, the rank after its last entry. */
    size_t bucket_count;      /* Completed buckets. */
    size_t bucket_pages;      /* Pages in the bucket being listed. */
    uint64_t next_number;     /* Next page to spool. */
    size_t next_bucket;       /* Next bucket to load. */
    struct page_spool *spool; /* Owned. */
};

static bool is_near(uint64_t a, uint64_t b)
{
    return max_u64(a, b) - min_u64(a, b) <= NEAR_PAGES;
}

static int get_page(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct collection_reader *reader = (struct collection_reader *)(void *)engine;
    uint64_t id = 0;
    uint64_t number = 0;
    struct bytes page;
    (void)storage_key_page_split(key, &id, &number); /* A collection reads only pages. */
    reader->opened_pages++;
    if (reader->spool != NULL && page_spool_find(reader->spool, number, &page)) {
        *out_value = (struct engine_value){.bytes = page};
        return Q_OK;
    }
    const int err = engine_get(reader->source, key, out_value);
    reader->sample.page_count++;
    reader->sample.size += err == Q_OK ? out_value->bytes.size : 0;
    reader->sample.jump_count +=
        !is_near(number, reader->recent[0]) && !is_near(number, reader->recent[1]);
    reader->recent[1] = reader->recent[0];
    reader->recent[0] = number;
    return err;
}

static void reopen_collection(struct collection_reader *reader)
{
    if (reader->collection.err == Q_OK) {
        (void)collection_close(&reader->collection); /* The collection has no error. */
        collection_open_stored(&reader->collection, &reader->engine, NULL, reader->group,
                               reader->contents);
        reader->opened_pages = 0;
    }
}

/* Half of a sort's memory is for the spool's write buffers. The other half holds the array
 * `buckets` while pages are spooled, and the loaded bucket afterwards. */
static uint64_t half_memory(const struct collection_reader *reader)
{
    return reader->memory.wanted / 2;
}

static size_t bucket_pages_max(const struct collection_reader *reader)
{
    return min_u64(half_memory(reader) / SPOOL_PAGE_SIZE_MAX, BUCKET_PAGES_MAX);
}

static size_t bucket_count_max(const struct collection_reader *reader)
{
    return min_u64(half_memory(reader) / SPOOL_CHUNK_SIZE_MIN, UINT16_MAX);
}

static size_t number_count(struct collection_reader *reader)
{
    return collection_last_page(&reader->collection) + 1;
}

static void stop_sorting(struct collection_reader *reader)
{
    heap_free(reader->buckets);
    heap_free(reader->end_ranks);
    page_spool_free(reader->spool);
    reader->buckets = NULL;
    reader->end_ranks = NULL;
    reader->spool = NULL;
    reader->memory = (struct sort_memory){0};
    reader->phase = PHASE_DIRECT;
}

static void evaluate_sample(struct collection_reader *reader, uint64_t rank)
{
    struct tree *trees = reader->collection.trees;
    const struct sample sample = reader->sample;
    reader->sample = (struct sample){.rank = rank};
    const uint64_t size_left =
        minus_u64(tree_count(&trees[0]), rank) * sample.size / max_u64(rank - sample.rank, 1);
    /* After the first sample, twice the minimum size is required. Estimates vary between samples,
     * and a collection near the minimum is mostly in the block cache after a few of them. */
    const uint64_t size_min = reader->limits->size_min * (sample.rank == 0 ? 1 : 2);
    if (sample.jump_count * BLOCK_SIZE <= SCATTER_FACTOR_MIN * sample.size ||
        size_left < size_min || size_left > reader->limits->disk_max) {
        return;
    }
    const uint64_t half = reader->limits->memory_max / 2;
    if (number_count(reader) <= min_u64(half / sizeof *reader->buckets, UINT32_MAX) &&
        half >= SPOOL_CHUNK_SIZE_MIN) {
        reader->memory.wanted = reader->limits->memory_max;
        reader->phase = PHASE_RESERVING;
    }
}

static void begin_listing(struct collection_reader *reader, uint64_t rank)
{
    struct tree *trees = reader->collection.trees;
    reader->buckets = heap_alloc(number_count(reader) * sizeof *reader->buckets);
    reader->end_ranks = heap_alloc(bucket_count_max(reader) * sizeof *reader->end_ranks);
    reader->entries = (struct listing){.tree = &trees[0], .rank = rank};
    reader->times.tree = reader->tag == VALUE_HASH_TREE ? &trees[TIME_OF_FIELD] : NULL;
    reader->phase = PHASE_LISTING;
}

static void end_bucket(struct collection_reader *reader)
{
    reader->end_ranks[reader->bucket_count++] = reader->entries.rank;
    reader->bucket_pages = 0;
}

static void begin_spooling(struct collection_reader *reader)
{
    const size_t chunk_size = min_u64(half_memory(reader) / reader->bucket_count, CHUNK_SIZE_MAX);
    reader->spool = page_spool_new(reader->limits->files, reader->bucket_count, chunk_size,
                                   reader->limits->disk_max);
    reader->phase = PHASE_SPOOLING;
    if (reader->spool == NULL) {
        stop_sorting(reader);
    }
}

/* Assigns the leaves of one parent page to the current bucket. A hash has two trees, for its
 * entries and their expiry times; the tree whose last listed key is lower goes next. */
static void list_leaves(struct collection_reader *reader)
{
    const bool is_times_turn =
        reader->times.tree != NULL &&
        bytes_compare(buf_bytes(&reader->times.key), buf_bytes(&reader->entries.key)) < 0;
    struct listing *listing = is_times_turn ? &reader->times : &reader->entries;
    struct leaf_list list = {.end_rank = listing->rank};
    if (!tree_list_leaves(listing->tree, listing->rank, &list)) {
        listing->tree = NULL;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (list.numbers[i] <= collection_last_page(&reader->collection)) {
            reader->buckets[list.numbers[i]] = (uint16_t)(reader->bucket_count + 1);
        }
    }
    reader->bucket_pages += list.count;
    listing->rank = list.end_rank;
    buf_clear(&listing->key);
    buf_append(&listing->key, list.last_key);
    if (reader->entries.tree == NULL || reader->bucket_pages >= bucket_pages_max(reader)) {
        end_bucket(reader);
    }
    if (reader->entries.tree == NULL || reader->bucket_count == bucket_count_max(reader)) {
        begin_spooling(reader);
    }
}

/* Returns the size of the page that it has read. */
static size_t spool_page(struct collection_reader *reader)
{
    const uint64_t last = collection_last_page(&reader->collection);
    const uint64_t step_last = min_u64(last, reader->next_number + STEP_NUMBERS_MAX);
    uint64_t number = reader->next_number;
    while (number < step_last && reader->buckets[number] == 0) {
        number++;
    }
    reader->next_number = number + 1;
    size_t size = BLOCK_SIZE;
    bool has_room = true;
    if (reader->buckets[number] != 0) {
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        struct engine_value page;
        const int err = engine_get(
            reader->source,
            storage_key_page(room, reader->group, collection_id(reader->contents), number), &page);
        if (err != Q_OK) {
            reader->collection.err = err == Q_ENOTFOUND ? Q_ECORRUPT : err;
            return 0;
        }
        size = page.bytes.size;
        has_room = page_spool_add(reader->spool, reader->buckets[number] - 1U, (uint32_t)number,
                                  page.bytes);
        engine_value_release(reader->source, &page);
    }
    if (number == last || !has_room) {
        heap_free(reader->buckets);
        reader->buckets = NULL;
        reader->phase = PHASE_SERVING;
    }
    return size;
}

/* Returns the bytes that it has read. */
static size_t load_bucket(struct collection_reader *reader, uint64_t rank)
{
    reopen_collection(reader); /* Its pages point into the previous bucket. */
    while (reader->next_bucket < reader->bucket_count &&
           reader->end_ranks[reader->next_bucket] <= rank) {
        reader->next_bucket++;
    }
    if (reader->next_bucket == reader->bucket_count) {
        stop_sorting(reader);
        return 0;
    }
    return page_spool_load(reader->spool, reader->next_bucket++);
}

struct collection_reader *collection_reader_new(struct engine *engine,
                                                group_id group,
                                                uint8_t tag,
                                                struct bytes contents,
                                                const struct sort_limits *limits)
{
    struct collection_reader *reader = heap_alloc(sizeof *reader);
    reader->engine.ops = &reader->ops;
    /* A page from the spool pins no engine memory. Every engine's value_release accepts such a
     * value. */
    reader->ops = (struct engine_ops){.get = get_page, .value_release = engine->ops->value_release};
    reader->source = engine;
    reader->group = group;
    reader->tag = tag;
    reader->contents = contents;
    reader->limits = limits;
    /* Sorting assumes that entries are read in the rank order of the collection's first tree. That
     * is not so for streams and strings. */
    const bool may_sort = limits->files != NULL && type_of(tag)->dump_entry != NULL;
    reader->phase = may_sort ? PHASE_SAMPLING : PHASE_DIRECT;
    reopen_collection(reader);
    return reader;
}

void collection_reader_free(struct collection_reader *reader)
{
    if (reader != NULL) {
        (void)collection_close(&reader->collection); /* The caller has seen its error. */
        stop_sorting(reader);
        buf_deinit(&reader->entries.key);
        buf_deinit(&reader->times.key);
        heap_free(reader);
    }
}

struct collection *collection_reader_collection(struct collection_reader *reader)
{
    return &reader->collection;
}

struct sort_memory collection_reader_memory(const struct collection_reader *reader)
{
    return reader != NULL ? reader->memory : (struct sort_memory){0};
}

void collection_reader_suspend(struct collection_reader *reader)
{
    if (reader->spool != NULL) {
        reopen_collection(reader); /* Its pages point into the loaded bucket. */
        page_spool_shrink(reader->spool);
        reader->next_bucket = 0;
    }
    reader->memory.held =
        reader->buckets != NULL ? number_count(reader) * sizeof *reader->buckets : 0;
}

bool collection_reader_prepare(struct collection_reader *reader,
                               uint64_t rank,
                               struct sort_step *out_step)
{
    *out_step = (struct sort_step){0};
    if (reader->opened_pages >= (reader->phase == PHASE_LISTING ? SAMPLE_PAGES : REOPEN_PAGES)) {
        reopen_collection(reader);
    }
    if (reader->collection.err != Q_OK) {
        return true;
    }
    if (reader->limits->reserved < reader->memory.wanted) {
        if (reader->memory.held == reader->memory.wanted) {
            collection_reader_suspend(reader);
        }
        return true;
    }
    reader->memory.held = reader->memory.wanted;
    switch (reader->phase) {
    case PHASE_SAMPLING:
        if (reader->sample.page_count >= SAMPLE_PAGES) {
            evaluate_sample(reader, rank);
        }
        out_step->wants_memory = reader->phase == PHASE_RESERVING;
        return !out_step->wants_memory;
    case PHASE_RESERVING: begin_listing(reader, rank); return false;
    case PHASE_LISTING:
        list_leaves(reader);
        out_step->size = BLOCK_SIZE;
        return false;
    case PHASE_SPOOLING: out_step->size = spool_page(reader); return false;
    case PHASE_SERVING:
        if (reader->next_bucket > 0 && rank < reader->end_ranks[reader->next_bucket - 1]) {
            return true;
        }
        out_step->size = out_step->spool_size = load_bucket(reader, rank);
        return false;
    case PHASE_DIRECT: break;
    }
    return true;
}
