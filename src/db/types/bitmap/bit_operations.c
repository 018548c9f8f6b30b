/* BITOP. A small result is built in one buffer, and stored as one row. A large one is built in
 * chunks, a window at a time, from the chunks that its sources have stored. */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/parse.h"
#include "db/types/string/string_value.h"
#include "db/types/work.h"

/* The most bytes that one BITOP may read from all its sources. */
#define BITOP_BYTES_MAX       ((size_t)2 * 1024 * 1024 * 1024)
#define BITOP_BYTES_VERSION_2 ((size_t)64 * 1024 * 1024)
/* A result in one row takes several times its size in memory. Above 1/FLAT_RESULT_PART of the
 * shard's memory limit, it is built in chunks. */
#define FLAT_RESULT_PART 8
#define WINDOW_CHUNKS    ((size_t)256)
#define WINDOW_SIZE      (WINDOW_CHUNKS * CHUNK_SIZE)
#define FIRST_SOURCE     2 /* Index of the first source key among the arguments. */

/* The operators from BIT_DIFF on combine the first source with the OR of the others, so the first
 * source is read last. */
enum bit_operator { BIT_AND, BIT_OR, BIT_XOR, BIT_NOT, BIT_ONE, BIT_DIFF, BIT_DIFF1, BIT_ANDOR };

struct combination {
    const struct request *request;
    struct buf result;
    struct buf seen;  /* For BIT_ONE: the OR of the sources so far. */
    size_t mask_size; /* The shortest source that masks the result; SIZE_MAX = none. */
    size_t bytes_read;
    enum bit_operator kind;
    bool is_refused;
    bool needs_chunks; /* A source is too long for a result in one row. */
};

static bool parse_operator(const struct request *request, enum bit_operator *out, struct buf *error)
{
    static const char *const names[] = {"AND", "OR", "XOR", "NOT", "ONE", "DIFF", "DIFF1", "ANDOR"};
    enum bit_operator kind = BIT_AND;
    for (; !bytes_equal_word(request->args[0], names[kind]); kind++) {
        if (kind == BIT_ANDOR) {
            return parse_syntax_error(error);
        }
    }
    const bool has_one_source = request->arg_count == FIRST_SOURCE + 1;
    if (has_one_source ? kind >= BIT_DIFF : kind == BIT_NOT) {
        reply_error(error, "ERR", "BITOP %s must be called with %s.", names[kind],
                    has_one_source ? "at least two source keys" : "a single source key");
        return false;
    }
    *out = kind;
    return true;
}

/* One step of BITOP, which combines a source with the result so far. That begins as zeros. */
struct step {
    struct bytes key;
    enum bit_operator kind;
};

static struct step step_at(const struct request *request, enum bit_operator kind, size_t index)
{
    const size_t count = request->arg_count - FIRST_SOURCE;
    const size_t source = kind >= BIT_DIFF ? (index + 1) % count : index;
    const bool gathers = kind >= BIT_DIFF ? source > 0 : kind == BIT_AND && source == 0;
    return (struct step){request->args[FIRST_SOURCE + source], gathers ? BIT_OR : kind};
}

/* Whether the step leaves zeros wherever its source has zeros, or has ended. */
static bool is_mask(enum bit_operator kind)
{
    return kind == BIT_AND || kind == BIT_DIFF || kind == BIT_ANDOR;
}

typedef uint64_t block __attribute__((vector_size(16)));

static inline block apply_operator(enum bit_operator kind, block result, block source, block seen)
{
    switch (kind) {
    case BIT_AND:
    case BIT_ANDOR: return result & source;
    case BIT_OR: return result | source;
    case BIT_XOR: return result ^ source;
    case BIT_ONE: return (result & ~source) | (source & ~seen);
    case BIT_DIFF: return source & ~result;
    case BIT_DIFF1: return result & ~source;
    case BIT_NOT: break;
    }
    return ~source;
}

/* `size` is at most that of a block. */
static inline void operate_on_block(
    enum bit_operator kind, uint8_t *result, const uint8_t *source, uint8_t *seen, size_t size)
{
    block blocks[3] = {{0}};
    memcpy(&blocks[0], result, size);
    memcpy(&blocks[1], source, size);
    if (kind == BIT_ONE) {
        memcpy(&blocks[2], seen, size);
        const block seen_now = blocks[2] | blocks[1];
        memcpy(seen, &seen_now, size);
    }
    blocks[0] = apply_operator(kind, blocks[0], blocks[1], blocks[2]);
    memcpy(result, &blocks[0], size);
}

/* For BIT_ONE, `seen` is the OR of the earlier sources, and is updated. */
static void operate_on_bytes(enum bit_operator kind,
                             uint8_t *result,
                             struct bytes source,
                             uint8_t *seen)
{
    seen = kind == BIT_ONE ? seen : result;
    size_t at = 0;
    for (; at + sizeof(block) <= source.size; at += sizeof(block)) {
        operate_on_block(kind, result + at, source.data + at, seen + at, sizeof(block));
    }
    if (at < source.size) {
        operate_on_block(kind, result + at, source.data + at, seen + at, source.size - at);
    }
}

/* False after an error reply. `bytes_read` includes this source. */
static bool source_is_usable(const struct string *source,
                             const struct request *request,
                             size_t bytes_read,
                             struct buf *reply)
{
    const struct machine *machine = source->machine;
    const size_t bytes_max = machine->follows_version_3 ? BITOP_BYTES_MAX : BITOP_BYTES_VERSION_2;
    if (source->is_wrong_type) {
        reply_wrong_type(reply);
        return false;
    }
    if (bytes_read > bytes_max) {
        reply_error(reply, "TOOBIG", "the sources of BITOP exceed %zu MiB in sum", bytes_max >> 20);
        return false;
    }
    return bitmap_size_fits(machine, request, source->size, reply);
}

/* ---- a result in one row ---- */

static void pad_with_zeros(struct buf *buf, size_t size)
{
    buf_append_zeros(buf, minus_u64(size, buf_size(buf)));
}

static void combine_source(struct combination *all, enum bit_operator kind, struct bytes source)
{
    pad_with_zeros(&all->result, source.size);
    pad_with_zeros(&all->seen, kind == BIT_ONE ? source.size : 0);
    operate_on_bytes(kind, all->result.data, source, all->seen.data);
    if (is_mask(kind)) {
        all->mask_size = min_u64(all->mask_size, source.size);
    }
}

static bool needs_chunks(const struct string *source, const struct request *request)
{
    const uint64_t memory_limit = source->machine->meta.layout.memory_limit;
    return request->a != 0 &&
           source->size > min_nonzero(VALUE_SIZE_MAX, memory_limit / FLAT_RESULT_PART);
}

static int add_source(struct machine *machine,
                      struct step step,
                      struct combination *all,
                      struct buf *reply)
{
    struct string string;
    int err = string_open(machine, step.key, &string);
    all->bytes_read += string.size;
    all->needs_chunks = needs_chunks(&string, all->request);
    const bool is_wanted = err == Q_OK && !all->needs_chunks;
    all->is_refused = is_wanted && !source_is_usable(&string, all->request, all->bytes_read, reply);
    if (is_wanted && !all->is_refused) {
        struct bytes source = {0};
        err = string_view(&string, 0, string.size, &source);
        combine_source(all, step.kind, source);
        work_add(machine, 0, source.size);
    }
    string_close(&string);
    return err;
}

static int store_result(struct machine *machine, struct bytes key, struct combination *all)
{
    const size_t size = buf_size(&all->result);
    if (all->mask_size < size) {
        memset(all->result.data + all->mask_size, 0, size - all->mask_size);
    }
    /* The result is one row, which flushes and compactions copy whole. If that exceeds the memory
     * limit, the next read fails. */
    (void)meter_take(machine, 4 * size);
    const int err = key_delete_one(machine, key, NULL);
    if (err == Q_OK && size > 0) {
        string_write(machine, key, buf_bytes(&all->result), 0);
    }
    return err;
}

/* ---- a result in chunks ---- */

/* Only one source is open at a time, so memory does not grow with their number or their sizes. */
struct merge {
    struct work work;
    const struct request *request;
    size_t key_count;
    uint32_t *resume_at; /* Owned. For each source, the offset of its next unread data. */
    size_t size;         /* Size of the result. */
    enum bit_operator kind;
    size_t window_offset;
    uint8_t *window; /* Owned: WINDOW_SIZE bytes. */
    uint8_t *seen;   /* Owned, for BIT_ONE: the OR of the sources so far, as large as the window. */
    /* For each chunk: 1 + the index of the last step that has changed it; 0 = it is all zeros. */
    uint32_t last_steps[WINDOW_CHUNKS];
};

static size_t stored_size(const struct string *string)
{
    return string->chunks == NULL
               ? string->size
               : min_u64(string->size,
                         tree_count(&string->chunks->collection.trees[0]) * CHUNK_SIZE);
}

/* Inside a transaction or script the result stays in memory, and is copied when it is saved. False
 * after replying TOOBIG. */
static bool result_fits(struct machine *machine, size_t stored, struct buf *reply)
{
    if (machine->meter.may_spill) {
        return true;
    }
    if (stored > TRANSACTION_WRITES_MAX) {
        reply_error(reply, "TOOBIG",
                    "the result of BITOP would store more than %zu MiB; send it outside a "
                    "transaction or script, with keys of one shard",
                    TRANSACTION_WRITES_MAX >> 20);
        return false;
    }
    (void)meter_fits(machine, stored); /* If this exceeds the limit, the next read fails. */
    return true;
}

/* Sets merge->size, which stays 0 after an error reply. */
static int measure_sources(struct merge *merge, struct buf *reply)
{
    const struct request *request = merge->request;
    size_t size = 0;
    size_t bytes_read = 0;
    for (size_t i = 0; i < merge->key_count; i++) {
        struct string source;
        const int err = string_open(merge->work.machine, request->args[FIRST_SOURCE + i], &source);
        bytes_read += stored_size(&source);
        size = max_u64(size, source.size);
        const bool is_usable = err == Q_OK && source_is_usable(&source, request, bytes_read, reply);
        string_close(&source);
        if (!is_usable) {
            return err;
        }
    }
    const size_t stored_min = merge->kind == BIT_NOT ? size - bytes_read : 0;
    merge->size = result_fits(merge->work.machine, stored_min, reply) ? size : 0;
    return Q_OK;
}

/* Merges a piece of a source, which begins a chunk of the window. NOT is applied later, when the
 * chunk is stored. */
static void merge_piece(struct merge *merge,
                        size_t index,
                        enum bit_operator kind,
                        struct string_piece piece)
{
    const size_t at = piece.offset - merge->window_offset;
    uint32_t *last_step = &merge->last_steps[at / CHUNK_SIZE];
    uint8_t *seen = kind == BIT_ONE ? merge->seen + at : NULL;
    if (kind == BIT_AND && *last_step < index) {
        return; /* An earlier source lacks the chunk. */
    }
    if (*last_step == 0) {
        memset(merge->window + at, 0, CHUNK_SIZE);
    }
    if (*last_step == 0 && seen != NULL) {
        memset(seen, 0, CHUNK_SIZE);
    }
    *last_step = (uint32_t)index + 1;
    operate_on_bytes(kind == BIT_NOT ? BIT_OR : kind, merge->window + at, piece.bytes, seen);
    if (is_mask(kind)) {
        memset(merge->window + at + piece.bytes.size, 0, CHUNK_SIZE - piece.bytes.size);
    }
}

static int merge_source(struct merge *merge, size_t index)
{
    const size_t end = merge->window_offset + WINDOW_SIZE;
    if (merge->resume_at[index] >= end) {
        return Q_OK;
    }
    struct string source;
    struct string_piece piece = {0};
    const struct step step = step_at(merge->request, merge->kind, index);
    int err = string_open(merge->work.machine, step.key, &source);
    /* Each window reads the whole row again. The caller checks the work limit. */
    (void)work_read(&merge->work, WORK_ROW, source.value.contents.size);
    err = err == Q_OK ? string_next_piece(&source, merge->resume_at[index], &piece) : err;
    while (err == Q_OK && piece.bytes.size > 0 && piece.offset < end) {
        merge_piece(merge, index, step.kind, piece);
        err = string_next_piece(&source, piece.offset + CHUNK_SIZE, &piece);
    }
    merge->resume_at[index] = piece.bytes.size > 0 ? (uint32_t)piece.offset : UINT32_MAX;
    string_close(&source);
    return err;
}

/* Chunks of zeros are left out. */
static void store_window(struct merge *merge, struct collection *result)
{
    const size_t size = min_u64(merge->size - merge->window_offset, WINDOW_SIZE);
    for (size_t at = 0; at < size && result->err == Q_OK; at += CHUNK_SIZE) {
        const size_t last_step = merge->last_steps[at / CHUNK_SIZE];
        const struct bytes chunk = bytes_of(merge->window + at, min_u64(size - at, CHUNK_SIZE));
        if (merge->kind == BIT_NOT && last_step == 0) {
            memset(merge->window + at, UINT8_MAX, chunk.size);
        } else if (merge->kind == BIT_NOT) {
            operate_on_bytes(BIT_NOT, merge->window + at, chunk, NULL);
        } else if (last_step < (is_mask(merge->kind) ? merge->key_count : 1)) {
            continue;
        }
        if (!bytes_are_zero(chunk)) {
            work_add(merge->work.machine, WORK_WRITE + chunk.size / 4, 0);
            chunks_put(result, (struct string_piece){merge->window_offset + at, chunk});
            collection_spill(result);
        }
    }
}

/* Saves the result and replies with its size, or replies with an error. */
static int merge_windows(struct merge *merge, struct chunks *result, struct buf *reply)
{
    struct collection *collection = &result->collection;
    for (; merge->window_offset < merge->size && collection->err == Q_OK;
         merge->window_offset += WINDOW_SIZE) {
        if (!work_read(&merge->work, WORK_ROW, merge->key_count)) {
            work_refuse(&merge->work, reply);
            return Q_OK;
        }
        memset(merge->last_steps, 0, sizeof merge->last_steps);
        for (size_t i = 0; i < merge->key_count; i++) {
            const int err = merge_source(merge, i);
            if (err != Q_OK) {
                return err;
            }
        }
        store_window(merge, collection);
        if (!result_fits(merge->work.machine, tree_count(&collection->trees[0]) * CHUNK_SIZE,
                         reply)) {
            return Q_OK;
        }
    }
    chunks_save(result, merge->size);
    reply_integer(reply, (int64_t)merge->size);
    return Q_OK;
}

static int operate_in_chunks(struct machine *machine,
                             const struct request *request,
                             enum bit_operator kind,
                             struct buf *reply)
{
    struct merge merge = {.work = {.machine = machine},
                          .request = request,
                          .key_count = request->arg_count - FIRST_SOURCE,
                          .kind = kind};
    int err = measure_sources(&merge, reply);
    if (merge.size == 0) {
        return err;
    }
    (void)meter_take(machine,
                     merge.key_count * sizeof *merge.resume_at); /* Checked by the next read. */
    merge.resume_at = heap_alloc(merge.key_count * sizeof *merge.resume_at);
    merge.window = heap_alloc_raw(WINDOW_SIZE);
    merge.seen = kind == BIT_ONE ? heap_alloc_raw(WINDOW_SIZE) : NULL;
    struct chunks result = {0};
    collection_open_new(&result.collection, machine, request->args[1], VALUE_STRING_TREE);
    result.collection.always_spills = true;
    err = merge_windows(&merge, &result, reply);
    heap_free(merge.window);
    heap_free(merge.seen);
    heap_free(merge.resume_at);
    const int close_err = chunks_close(&result);
    return err != Q_OK ? err : close_err;
}

int bitmap_operate(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct combination all = {.request = request, .mask_size = SIZE_MAX};
    if (!parse_operator(request, &all.kind, reply)) {
        return Q_OK;
    }
    int err = Q_OK;
    bool is_flat = true;
    for (size_t i = 0; FIRST_SOURCE + i < request->arg_count && is_flat; i++) {
        err = add_source(machine, step_at(request, all.kind, i), &all, reply);
        is_flat = err == Q_OK && !all.is_refused && !all.needs_chunks;
    }
    buf_deinit(&all.seen);
    if (is_flat) {
        err = store_result(machine, request->args[1], &all);
        reply_integer(reply, (int64_t)buf_size(&all.result));
    }
    buf_deinit(&all.result);
    return err == Q_OK && all.needs_chunks ? operate_in_chunks(machine, request, all.kind, reply)
                                           : err;
}
