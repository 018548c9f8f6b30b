#include "sim/world/storage/engine.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/buf.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "sim/audit/digest.h"
#include "sim/audit/snapshot_audit.h"
#include "sim/world/draw.h"
#include "sim/world/storage/wrapped_engine.h"
#include "store/cache/cache_loader.h"
#include "store/cache/fetched_rows.h"
#include "store/cache/write_cache.h"

/* Below the size of a layer. */
#define SQUEEZED_MEMORY 1024
/* One in so many writes comes with memory pressure. */
#define SQUEEZE_EVERY_WRITES 32

struct sim_engine {
    struct wrapped_engine wrapped; /* Wraps `memory`, or an owned write-back cache over it. */
    struct engine *memory;         /* Owned. */
    uint32_t table_memory;
    struct cache_loader *loader; /* Owned by the write-back cache; may be NULL. */
    struct fetched_rows fetched;
    int (*job)(void *argument); /* The cache's pending flush job; NULL = none. */
    void *job_argument;
    int job_result;
    struct prng prng;
    uint32_t flush_ppm;
    uint32_t flush_polls_max;
    uint32_t flush_polls; /* Polls until the current flush is done; 0 = no flush. */
    bool is_off;
    uint64_t rotten_which; /* Keys whose hash % rotten_of equals this fail; rotten_of 0 = none. */
    uint64_t rotten_of;
    struct digest digest; /* Digest of the inner engine's contents. */
    struct snapshot_audit snapshots;
    uint64_t persisted_indexes[SIM_GROUPS_MAX];
};

static struct sim_engine *of(struct engine *engine)
{
    return (struct sim_engine *)(void *)engine;
}

static void start_job(void *context, int (*job)(void *argument), void *argument)
{
    struct sim_engine *sim = context;
    sim->job = job;
    sim->job_argument = argument;
}

/* Polls the write-back cache's flush job. The job runs at a random poll, and its completion may be
 * reported later still. */
static bool finish_job(void *context, enum flusher_need need, int *out_result)
{
    struct sim_engine *sim = context;
    const bool wait = need == FLUSHER_NOW;
    if (sim->job != NULL && (wait || prng_chance(&sim->prng, 1, 8))) {
        sim->job_result = sim->is_off ? Q_EIO : sim->job(sim->job_argument);
        sim->job = NULL;
    }
    if (sim->job != NULL || (!wait && prng_chance(&sim->prng, 1, 2))) {
        return false;
    }
    *out_result = sim->job_result;
    return true;
}

static void open_write_cache(struct sim_engine *sim)
{
    const struct write_cache_options options = {.memory_max = sim->table_memory,
                                                .gap_rows_min = 2,
                                                .flusher = {sim, start_job, finish_job}};
    sim->wrapped.inner =
        sim->table_memory > 0 ? write_cache_new(sim->memory, &options) : sim->memory;
}

static void close_write_cache(struct sim_engine *sim)
{
    snapshot_audit_close_own(&sim->snapshots);
    fetched_rows_deinit(&sim->fetched);
    sim->loader = NULL;
    if (sim->wrapped.inner != sim->memory) {
        sim->wrapped.inner->ops->close(sim->wrapped.inner);
    }
}

static const char *sim_error_text(const struct engine *engine)
{
    const struct engine *memory = ((const struct sim_engine *)(const void *)engine)->memory;
    return memory->ops->error_text(memory);
}

static int sim_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    const struct sim_engine *sim = of(engine);
    if (sim->rotten_of > 0 && hash_bytes(key) % sim->rotten_of == sim->rotten_which) {
        return Q_ECORRUPT;
    }
    return sim->wrapped.inner->ops->get(sim->wrapped.inner, key, out_value);
}

static void note_persisted(struct sim_engine *sim, struct bytes key, struct bytes value)
{
    /* A key begins with its group, big endian, and the simulator's groups fit in one byte. */
    const group_id group = key.size > 3 ? key.data[3] % SIM_GROUPS_MAX : 0;
    struct storage_key meta_key;
    storage_key_meta(&meta_key, group);
    if (bytes_equal(key, storage_key_bytes(&meta_key))) {
        struct reader meta = reader_of(value);
        sim->persisted_indexes[group] = read_u64(&meta);
    }
}

static int sim_get_persisted(struct engine *engine, struct bytes key, struct engine_value *out)
{
    struct sim_engine *sim = of(engine);
    if (sim->flush_polls > 0 && --sim->flush_polls == 0) {
        const int err = sim->wrapped.inner->ops->flush(sim->wrapped.inner, true);
        if (err != Q_OK) {
            return err;
        }
    }
    const int err = sim->wrapped.inner->ops->get_persisted(sim->wrapped.inner, key, out);
    if (err == Q_OK) {
        note_persisted(sim, key, out->bytes);
    }
    return err;
}

static int sim_write(struct engine *engine, const struct engine_operation *operations, size_t count)
{
    struct sim_engine *sim = of(engine);
    if (sim->is_off) {
        return Q_EIO;
    }
    if (sim->table_memory > 0) {
        snapshot_audit_write(&sim->snapshots, sim->wrapped.inner, operations, count);
    }
    const int err = digest_write(&sim->digest, sim->wrapped.inner, operations, count);
    if (sim->loader != NULL && prng_chance(&sim->prng, 1, SQUEEZE_EVERY_WRITES)) {
        sim_engine_squeeze(engine);
    }
    if (err == Q_OK && draw_ppm(&sim->prng, sim->flush_ppm)) {
        return sim->wrapped.inner->ops->flush(sim->wrapped.inner, false);
    }
    return err;
}

static int sim_flush(struct engine *engine, bool wait)
{
    struct sim_engine *sim = of(engine);
    if (sim->is_off) {
        return Q_EIO;
    }
    if (!wait && sim->flush_polls_max > 0) {
        const uint32_t polls = (uint32_t)prng_between(&sim->prng, 1, sim->flush_polls_max);
        if (sim->flush_polls == 0 || polls < sim->flush_polls) {
            sim->flush_polls = polls; /* Never delay a flush in progress. */
        }
        return Q_OK;
    }
    sim->flush_polls = 0;
    return sim->wrapped.inner->ops->flush(sim->wrapped.inner, true);
}

static struct engine_snapshot *sim_snapshot_new(struct engine *engine)
{
    return snapshot_audit_open(&of(engine)->snapshots, of(engine)->wrapped.inner);
}

static void sim_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    snapshot_audit_close(&of(engine)->snapshots, snapshot);
}

/* The simulator's snapshots seldom fill the memory, so at times the engine only says so. */
static bool sim_is_full_of_snapshots(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    return engine_is_full_of_snapshots(sim->wrapped.inner) ||
           prng_chance(&sim->snapshots.prng, 1, 2);
}

static void sim_close(struct engine *engine)
{
    sim_engine_free(engine);
}

struct engine *sim_engine_new(uint64_t seed,
                              uint32_t flush_ppm,
                              uint32_t flush_polls_max,
                              uint32_t table_memory)
{
    struct sim_engine *sim = heap_alloc(sizeof *sim);
    struct wrapped_engine *wrapped = &sim->wrapped;
    sim->memory = memory_engine_new();
    sim->table_memory = table_memory;
    open_write_cache(sim);
    wrapped_engine_init(wrapped, wrapped->inner);
    sim->flush_ppm = flush_ppm;
    sim->flush_polls_max = flush_polls_max;
    prng_init(&sim->prng, seed);
    snapshot_audit_init(&sim->snapshots, ~seed);
    if (table_memory > 0) {
        wrapped->ops.snapshot_new = sim_snapshot_new;
        wrapped->ops.snapshot_free = sim_snapshot_free;
    }
    wrapped->ops.is_full_of_snapshots = sim_is_full_of_snapshots;
    wrapped->ops.get = sim_get;
    wrapped->ops.get_persisted = sim_get_persisted;
    wrapped->ops.write = sim_write;
    wrapped->ops.flush = sim_flush;
    wrapped->ops.error_text = sim_error_text;
    wrapped->ops.close = sim_close;
    return &wrapped->base;
}

void sim_engine_free(struct engine *engine)
{
    if (engine == NULL) {
        return;
    }
    struct sim_engine *sim = of(engine);
    close_write_cache(sim);
    sim->memory->ops->close(sim->memory);
    heap_free(sim);
}

/* Copies all rows in one batch, because the memory engine keeps a version of its tree for each
 * batch. */
static void copy_pairs(struct engine *from, struct engine *to)
{
    struct buf puts = {0};
    struct engine_iterator *iterator =
        from->ops->iterator_new(from, NULL, (struct bytes){0}, (struct bytes){0});
    while (from->ops->iterator_next(iterator)) {
        const struct engine_operation put = {.kind = ENGINE_PUT,
                                             .key = from->ops->iterator_key(iterator),
                                             .value = from->ops->iterator_value(iterator)};
        buf_append(&puts, bytes_of(&put, sizeof put));
    }
    /* The pointers are still valid: neither the memory engine nor the write-back cache moves a row
     * while an iterator is open. */
    const struct engine_operation *operations = (const void *)puts.data;
    Q_CHECK(to->ops->write(to, operations, buf_size(&puts) / sizeof *operations) == Q_OK);
    from->ops->iterator_free(iterator);
    buf_deinit(&puts);
}

struct engine *sim_engine_copy(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    struct prng prng = sim->prng; /* Copying must not change the engine's own draws. */
    struct engine *copy =
        sim_engine_new(prng_next(&prng), sim->flush_ppm, sim->flush_polls_max, sim->table_memory);
    struct engine *inner = of(copy)->memory;
    copy_pairs(sim->wrapped.inner, inner);
    Q_CHECK(inner->ops->flush(inner, true) == Q_OK);
    of(copy)->is_off = true;
    return copy;
}

void sim_engine_fetch(struct engine *engine, struct bytes key)
{
    struct sim_engine *sim = of(engine);
    struct engine_value value;
    if (sim->table_memory > 0 && engine_get(sim->memory, key, &value) == Q_OK) {
        const struct write_cache_offer row = {write_cache_below_version(sim->wrapped.inner), key,
                                              value.bytes};
        /* If dropped, the row is read from below later. */
        (void)fetched_rows_add(&sim->fetched, row);
        engine_value_release(sim->memory, &value);
    }
}

void sim_engine_deliver_fetched(struct engine *engine)
{
    fetched_rows_deliver(&of(engine)->fetched, of(engine)->wrapped.inner);
}

static bool measure_rows(struct engine *memory, struct row_total *out_total)
{
    const struct engine_ops *ops = memory->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(memory, NULL, (struct bytes){0}, (struct bytes){0});
    *out_total = (struct row_total){0};
    while (ops->iterator_next(iterator)) {
        out_total->count++;
        out_total->size += ops->iterator_key(iterator).size + ops->iterator_value(iterator).size;
    }
    ops->iterator_free(iterator);
    return true;
}

struct cache_loader *sim_engine_loader(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    if (sim->loader == NULL && sim->table_memory > 0) {
        sim->loader = cache_loader_new(sim->wrapped.inner, measure_rows);
    }
    return sim->loader;
}

void sim_engine_squeeze(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    if (sim->loader == NULL || sim->is_off || prng_chance(&sim->prng, 1, 2)) {
        return;
    }
    struct engine *cache = sim->wrapped.inner;
    (void)cache->ops->flush(cache, true); /* A failure stays, for the next write. */
    write_cache_resize(cache, SQUEEZED_MEMORY);
    write_cache_resize(cache, sim->table_memory);
}

void sim_engine_rot(struct engine *engine, uint64_t which, uint64_t of_count)
{
    Q_CHECK(which < of_count || of_count == 0);
    of(engine)->rotten_which = which;
    of(engine)->rotten_of = of_count;
}

void sim_engine_corrupt(struct engine *engine, struct bytes key, struct bytes value)
{
    struct sim_engine *sim = of(engine);
    const struct engine_operation spoil = {
        .kind = value.size > 0 ? ENGINE_PUT : ENGINE_DELETE, .key = key, .value = value};
    Q_CHECK(digest_write(&sim->digest, sim->wrapped.inner, &spoil, 1) == Q_OK);
}

void sim_engine_power_off(struct engine *engine)
{
    of(engine)->is_off = true;
    of(engine)->flush_polls = 0;
}

void sim_engine_power_on(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    close_write_cache(sim);
    const uint64_t unflushed = memory_engine_unflushed(sim->memory);
    memory_engine_crash(sim->memory, (size_t)prng_below(&sim->prng, unflushed + 1));
    open_write_cache(sim);
    sim->is_off = false;
    digest_of(sim->wrapped.inner, &sim->digest);
}

void sim_engine_wipe(struct engine *engine)
{
    struct sim_engine *sim = of(engine);
    close_write_cache(sim);
    sim->memory->ops->close(sim->memory);
    sim->memory = memory_engine_new();
    open_write_cache(sim);
    sim->rotten_of = 0;
    sim->digest = (struct digest){0};
}

uint64_t sim_engine_digest(struct engine *engine, group_id group)
{
    Q_CHECK(group < SIM_GROUPS_MAX);
    return of(engine)->digest.of[group];
}

uint64_t sim_engine_persisted_index(struct engine *engine, group_id group)
{
    Q_CHECK(group < SIM_GROUPS_MAX);
    return of(engine)->persisted_indexes[group];
}

uint64_t sim_engine_size(struct engine *engine)
{
    return of(engine)->digest.size;
}

uint64_t sim_engine_size_of(struct engine *engine, struct bytes from, struct bytes to)
{
    const struct engine_ops *ops = engine->ops;
    struct engine_iterator *iterator = ops->iterator_new(engine, NULL, from, to);
    uint64_t size = 0;
    while (ops->iterator_next(iterator)) {
        size += ops->iterator_key(iterator).size + ops->iterator_value(iterator).size;
    }
    ops->iterator_free(iterator);
    return size;
}
