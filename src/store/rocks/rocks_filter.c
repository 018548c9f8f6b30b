#include "store/rocks/rocks_filter.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "base/prefetch.h"
#include "store/rocks/rocks_cursor.h"
#include "store/rocks/rocks_properties.h"

#include <pthread.h>
#include <stdio.h>

/* A key sets this many bits, all in one word. */
#define BITS_PER_KEY 4
/* The filter is not rebuilt with more keys per word than this, because over a quarter of the absent
 * keys would pass it even then. */
#define KEYS_PER_WORD_MAX 20
/* Keys whose words are fetched from memory together. */
#define ADD_COUNT 32

/* A rebuild is considered once per this many lookups of absent keys. */
#define LOOKUPS_MIN 4096
/* One lookup takes about as long as scanning this many keys, or bytes. */
#define KEYS_PER_LOOKUP  8
#define BYTES_PER_LOOKUP 4096
/* A usable filter is unavailable during a rebuild, so it is replaced only after false positives
 * have cost as much as this many scans. */
#define SCANS_TO_REPLACE 8
/* An iterator keeps files from being deleted, so the scan takes a new one after this many bytes. */
#define PART_SIZE ((size_t)4 * 1024 * 1024)

#define ERROR_SIZE 256

struct rocks_filter {
    rocksdb_t *db;                 /* Borrowed. */
    const struct rocks_pace *pace; /* Borrowed. */
    _Atomic uint64_t *words;       /* Owned. */
    uint32_t word_count;
    uint64_t absent_count; /* Since the last rebuild. */
    pthread_t thread;
    bool has_thread;
    /* Keys bypassed the filter. Overrides `is_usable`, which an earlier rebuild may set. */
    bool lacks_keys;
    atomic_bool is_usable; /* The filter has every key. Only the owner clears this. */
    atomic_bool is_stale;  /* Keys were deleted since the last rebuild. */
    atomic_bool is_building;
    atomic_bool is_closing;
    /* Orders a rebuild against a writer. A rebuild increments this after clearing `words`, and a
     * writer before setting bits. So either the rebuild's scan sees the write, or the write's bits
     * are set after the clearing. */
    atomic_uint barrier;
    char error[ERROR_SIZE]; /* Why the last scan failed, or empty. A running rebuild owns it. */
    bool is_error_taken;
};

static _Atomic uint64_t *word_of(const struct rocks_filter *filter, uint64_t hash)
{
    return &filter->words[(hash >> 32) * filter->word_count >> 32];
}

static uint64_t bits_of(uint64_t hash)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < BITS_PER_KEY; i++, hash /= 64) {
        bits |= UINT64_C(1) << hash % 64;
    }
    return bits;
}

static void add_hash(struct rocks_filter *filter, uint64_t hash)
{
    atomic_fetch_or_explicit(word_of(filter, hash), bits_of(hash), memory_order_relaxed);
}

/* ---- rebuilding ---- */

enum scan_state { SCAN_MORE, SCAN_COMPLETE, SCAN_FAILED };

static enum pace_need scan_need(void *context)
{
    const struct rocks_filter *filter = context;
    return atomic_load(&filter->is_closing) ? PACE_NOW : PACE_SOON;
}

/* Adds some keys starting at `from`, and sets `from` to the next key. */
static enum scan_state scan_part(struct rocks_filter *filter, struct buf *from)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_fill_cache(read, 0);
    struct rocks_cursor cursor;
    rocks_cursor_open(&cursor, filter->db, read);
    rocks_cursor_seek(&cursor, buf_bytes(from));
    struct paced_job job = {.pace = filter->pace, .need = scan_need, .context = filter};
    enum scan_state state = SCAN_COMPLETE;
    for (size_t size = 0; cursor.is_valid; rocks_cursor_advance(&cursor)) {
        if (size >= PART_SIZE || atomic_load(&filter->is_closing)) {
            buf_clear(from);
            buf_append(from, rocks_cursor_key(&cursor));
            state = SCAN_MORE;
            break;
        }
        add_hash(filter, hash_bytes(rocks_cursor_key(&cursor)));
        const size_t row_size = rocks_cursor_row_size(&cursor);
        size += row_size;
        paced_job_step(&job, row_size);
    }
    const char *error = cursor.error;
    state = error != NULL ? SCAN_FAILED : state;
    (void)snprintf(filter->error, sizeof filter->error, "%s", error != NULL ? error : "");
    rocks_cursor_close(&cursor);
    rocksdb_readoptions_destroy(read);
    return state;
}

static void *rebuild_filter(void *context)
{
    struct rocks_filter *filter = context;
    for (size_t i = 0; i < filter->word_count; i++) {
        atomic_store_explicit(&filter->words[i], 0, memory_order_relaxed);
    }
    (void)atomic_fetch_add(&filter->barrier, 1);
    struct buf from = {0};
    enum scan_state state = SCAN_MORE;
    while (state == SCAN_MORE && !atomic_load(&filter->is_closing)) {
        state = scan_part(filter, &from);
    }
    buf_deinit(&from);
    atomic_store(&filter->is_usable, state == SCAN_COMPLETE);
    atomic_store(&filter->is_building, false);
    return NULL;
}

static bool is_worth_rebuilding(const struct rocks_filter *filter)
{
    const uint64_t keys = rocks_number(filter->db, ROCKS_KEYS);
    const uint64_t size = rocks_number(filter->db, ROCKS_LIVE_SIZE);
    const uint64_t scans =
        filter->absent_count / (keys / KEYS_PER_LOOKUP + size / BYTES_PER_LOOKUP + 1);
    if (keys / KEYS_PER_WORD_MAX > filter->word_count) {
        return false;
    }
    return atomic_load(&filter->is_usable) && !filter->lacks_keys
               ? atomic_load(&filter->is_stale) && scans >= SCANS_TO_REPLACE
               : scans > 0;
}

static void join_thread(struct rocks_filter *filter)
{
    if (filter->has_thread) {
        Q_CHECK(pthread_join(filter->thread, NULL) == 0);
    }
}

static void start_rebuild(struct rocks_filter *filter)
{
    join_thread(filter);
    filter->absent_count = 0;
    filter->lacks_keys = false;
    filter->is_error_taken &= filter->error[0] != '\0';
    atomic_store(&filter->is_usable, false);
    atomic_store(&filter->is_stale, false);
    atomic_store(&filter->is_building, true);
    filter->has_thread = thread_start(&filter->thread, rebuild_filter, filter) == 0;
    if (filter->has_thread) {
        (void)pthread_setname_np(filter->thread, "filter"); /* For top and perf. */
    } else {
        atomic_store(&filter->is_building, false);
    }
}

/* ---- interface ---- */

struct rocks_filter *rocks_filter_new(rocksdb_t *db, const struct rocks_pace *pace, size_t size)
{
    struct rocks_filter *filter = heap_alloc(sizeof *filter);
    const size_t word_count = size / sizeof *filter->words + 1;
    filter->db = db;
    filter->pace = pace;
    filter->word_count = word_count < UINT32_MAX ? (uint32_t)word_count : UINT32_MAX;
    filter->words = heap_alloc(filter->word_count * sizeof *filter->words);
    atomic_store(&filter->is_usable, rocks_number(filter->db, ROCKS_LIVE_SIZE) == 0);
    return filter;
}

void rocks_filter_free(struct rocks_filter *filter)
{
    if (filter != NULL) {
        atomic_store(&filter->is_closing, true);
        join_thread(filter);
        heap_free(filter->words);
        heap_free(filter);
    }
}

void rocks_filter_add(struct rocks_filter *filter,
                      const struct engine_operation *operations,
                      size_t count)
{
    (void)atomic_fetch_add(&filter->barrier, 1);
    for (size_t next = 0; next < count;) {
        uint64_t hashes[ADD_COUNT];
        size_t found = 0;
        for (; next < count && found < ADD_COUNT; next++) {
            if (next + ADD_COUNT < count) {
                __builtin_prefetch(operations[next + ADD_COUNT].key.data);
            }
            if (operations[next].kind == ENGINE_PUT) {
                hashes[found] = hash_bytes(operations[next].key);
                __builtin_prefetch(word_of(filter, hashes[found++]));
            } else {
                atomic_store_explicit(&filter->is_stale, true, memory_order_relaxed);
            }
        }
        for (size_t i = 0; i < found; i++) {
            add_hash(filter, hashes[i]);
        }
    }
}

bool rocks_filter_may_have(const struct rocks_filter *filter, struct bytes key)
{
    if (!atomic_load(&filter->is_usable) || filter->lacks_keys) {
        return true;
    }
    const uint64_t hash = hash_bytes(key);
    return (~atomic_load_explicit(word_of(filter, hash), memory_order_relaxed) & bits_of(hash)) ==
           0;
}

void rocks_filter_prefetch(const struct rocks_filter *filter, struct bytes key)
{
    prefetch_memory(word_of(filter, hash_bytes(key)), 1);
}

void rocks_filter_note_absent(struct rocks_filter *filter)
{
    if (!atomic_load(&filter->is_building) && ++filter->absent_count % LOOKUPS_MIN == 0 &&
        is_worth_rebuilding(filter)) {
        start_rebuild(filter);
    }
}

void rocks_filter_invalidate(struct rocks_filter *filter)
{
    filter->lacks_keys = true;
}

const char *rocks_filter_take_error(struct rocks_filter *filter)
{
    if (atomic_load(&filter->is_building) || filter->error[0] == '\0' || filter->is_error_taken) {
        return NULL;
    }
    filter->is_error_taken = true;
    return filter->error;
}
