#include "sim/world/storage/cold_engine.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/resources/disk_allowance.h"
#include "node/background/pacer.h"
#include "node/router/read/async_read.h"
#include "sim/world/draw.h"
#include "sim/world/storage/engine.h"
#include "sim/world/storage/wrapped_engine.h"
#include "sim/world/world.h"

#define FETCH_MEAN_US 2000
/* A slow fetch takes up to this many times longer. Fetches are always slow on a slow or hanging
 * disk, and occasionally otherwise. */
#define FETCH_SLOW_FACTOR 200
#define ROWS_BEFORE_MISS  16
/* A pause between slices is checked only up to this length, because the pacer may shorten a longer
 * one. */
#define CHECKED_REST_MS_MAX 1000

struct cold_engine {
    struct wrapped_engine wrapped;
    struct fetcher fetcher;
    struct host *host;
    struct list fetches;
    uint64_t rows_left; /* The current try misses at the last of these rows; 0 = no miss. */
    bool has_missed;
    bool is_scan;
    struct buf missed;
    uint64_t rests_until_ms; /* No paced slice may start before this time on the node's clock. */
};

struct engine_iterator {
    struct cold_engine *cold;
    const struct engine_ops *ops;
    struct engine_iterator *inner; /* Owned. */
    bool has_missed;
};

static struct cold_engine *cold_engine_of(struct engine *engine)
{
    return (struct cold_engine *)(void *)engine;
}

static bool misses(struct cold_engine *cold, struct bytes key, bool is_scan)
{
    if (cold->rows_left == 0 || --cold->rows_left > 0) {
        return false;
    }
    cold->has_missed = true;
    cold->is_scan = is_scan;
    buf_clear(&cold->missed);
    buf_append(&cold->missed, key);
    return true;
}

/* ---- the engine ---- */

static int cold_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    return misses(cold_engine_of(engine), key, false)
               ? Q_EAGAIN
               : engine_get(cold_engine_of(engine)->wrapped.inner, key, out_value);
}

static int cold_get_persisted(struct engine *engine, struct bytes key, struct engine_value *out)
{
    struct engine *inner = cold_engine_of(engine)->wrapped.inner;
    return inner->ops->get_persisted(inner, key, out);
}

static int cold_write(struct engine *engine,
                      const struct engine_operation *operations,
                      size_t count)
{
    struct engine *inner = cold_engine_of(engine)->wrapped.inner;
    return inner->ops->write(inner, operations, count);
}

static int cold_flush(struct engine *engine, bool wait)
{
    struct engine *inner = cold_engine_of(engine)->wrapped.inner;
    return inner->ops->flush(inner, wait);
}

static const char *cold_error_text(const struct engine *engine)
{
    const struct engine *inner = ((const struct cold_engine *)(const void *)engine)->wrapped.inner;
    return inner->ops->error_text(inner);
}

static struct engine_iterator *cold_iterator_new_limited(struct engine *engine,
                                                         struct engine_snapshot *snapshot,
                                                         struct bytes from,
                                                         struct bytes to,
                                                         uint64_t skips_max)
{
    struct engine *inner = cold_engine_of(engine)->wrapped.inner;
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator);
    iterator->cold = cold_engine_of(engine);
    iterator->ops = inner->ops;
    iterator->inner = engine_iterator_new_limited(inner, snapshot, from, to, skips_max);
    return iterator;
}

static struct engine_iterator *cold_iterator_new(struct engine *engine,
                                                 struct engine_snapshot *snapshot,
                                                 struct bytes from,
                                                 struct bytes to)
{
    return cold_iterator_new_limited(engine, snapshot, from, to, 0);
}

static struct bytes cold_iterator_rest(const struct engine_iterator *iterator)
{
    return iterator->has_missed ? (struct bytes){0}
                                : engine_iterator_rest(iterator->ops, iterator->inner);
}

static bool cold_iterator_next(struct engine_iterator *iterator)
{
    iterator->has_missed = iterator->has_missed || misses(iterator->cold, (struct bytes){0}, true);
    return !iterator->has_missed && iterator->ops->iterator_next(iterator->inner);
}

static struct bytes cold_iterator_key(const struct engine_iterator *iterator)
{
    return iterator->ops->iterator_key(iterator->inner);
}

static struct bytes cold_iterator_value(const struct engine_iterator *iterator)
{
    return iterator->ops->iterator_value(iterator->inner);
}

static int cold_iterator_error(const struct engine_iterator *iterator)
{
    return iterator->has_missed ? Q_EAGAIN : iterator->ops->iterator_error(iterator->inner);
}

static void cold_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        iterator->ops->iterator_free(iterator->inner);
        heap_free(iterator);
    }
}

/* ---- the fetcher ---- */

static bool is_slow(void *context)
{
    (void)context;
    return true;
}

static void begin_try(void *context)
{
    struct cold_engine *cold = context;
    struct world *world = cold->host->world;
    Q_CHECK(cold->rows_left == 0 && !cold->has_missed);
    if (draw_ppm(&world->prng, world->options.cold_read_ppm)) {
        cold->rows_left = draw_log_uniform(&world->prng, 1, ROWS_BEFORE_MISS);
    }
}

static bool end_try(void *context, struct engine_miss *out_miss)
{
    struct cold_engine *cold = context;
    const bool has_missed = cold->has_missed;
    cold->rows_left = 0;
    cold->has_missed = false;
    *out_miss = (struct engine_miss){.key = buf_bytes(&cold->missed), .is_scan = cold->is_scan};
    return has_missed;
}

static uint64_t node_ms(const struct host *host)
{
    return host->env.monotonic_ms(host->env.context);
}

/* The work of a slice runs either at its start or at its end, so that the node's concurrent writes
 * are tested both after and before it. */
static void start_slice(const struct cold_engine *cold, struct fetch *fetch, uint64_t takes_us)
{
    struct world *world = cold->host->world;
    if (!fetch->is_early && node_ms(cold->host) < cold->rests_until_ms) {
        violation_report(
            &world->violation, "pacer", "node %u begins a slice %llu ms too early for its slow log",
            cold->host->id, (unsigned long long)(cold->rests_until_ms - node_ms(cold->host)));
    }
    fetch->disk_us = takes_us;
    fetch->cpu_us = prng_below(&world->prng, FETCH_MEAN_US);
    fetch->is_running = prng_chance(&world->prng, 1, 2);
    if (!fetch->is_running) {
        fetch->run(fetch);
    }
}

static void end_slice(struct cold_engine *cold, struct fetch *fetch)
{
    if (fetch->is_running) {
        fetch->run(fetch);
    }
    const uint64_t now_ms = node_ms(cold->host);
    const unsigned percent = pacer_disk_percent(node_pacer(cold->host->node->ctx), now_ms);
    const uint64_t rest_ms =
        fetch->is_early ? 0 : disk_allowance_rest(percent, fetch->disk_us) / 1000;
    cold->rests_until_ms =
        max_u64(cold->rests_until_ms, now_ms + min_u64(rest_ms, CHECKED_REST_MS_MAX));
}

/* A cancelled slice may already have begun, and then fails. Its EVENT_FETCH completes another
 * fetch, or none. */
static void cancel(void *context, struct fetch *fetch)
{
    const struct cold_engine *cold = context;
    list_remove(&fetch->link);
    if (fetch->is_running && prng_chance(&cold->host->world->prng, 1, 2)) {
        fetch->run(fetch);
    }
}

static void start_fetch(void *context, struct fetch *fetch)
{
    struct cold_engine *cold = context;
    const struct host *host = cold->host;
    struct world *world = host->world;
    const bool is_ill = world->now_us < host->slow_until_us ||
                        world->now_us < host->hung_until_us ||
                        (world->phase == PHASE_FIRE && prng_chance(&world->prng, 1, 12));
    const uint64_t usual_us = draw_exponential(&world->prng, FETCH_MEAN_US);
    const uint64_t takes_us =
        usual_us * (is_ill ? prng_between(&world->prng, 1, FETCH_SLOW_FACTOR) : 1);
    if (fetch->run != NULL) {
        start_slice(cold, fetch, takes_us);
    } else if (!fetch->miss.is_scan) {
        sim_engine_fetch(cold->wrapped.inner, fetch->miss.key);
    }
    list_append(&cold->fetches, &fetch->link);
    events_push(&world->events, (struct event){.at_us = world->now_us + 10 + takes_us,
                                               .kind = EVENT_FETCH,
                                               .node = host->id,
                                               .incarnation = host->incarnation});
}

void cold_engine_attach(struct host *host)
{
    cold_engine_free(host);
    if (host->world->options.cold_read_ppm == 0) {
        return;
    }
    struct cold_engine *cold = heap_alloc(sizeof *cold);
    wrapped_engine_init(&cold->wrapped, host->engine);
    struct engine_ops *ops = &cold->wrapped.ops;
    ops->get = cold_get;
    ops->get_persisted = cold_get_persisted;
    ops->write = cold_write;
    ops->flush = cold_flush;
    ops->error_text = cold_error_text;
    ops->iterator_new = cold_iterator_new;
    ops->iterator_new_limited = cold_iterator_new_limited;
    ops->iterator_rest = cold_iterator_rest;
    ops->iterator_next = cold_iterator_next;
    ops->iterator_key = cold_iterator_key;
    ops->iterator_value = cold_iterator_value;
    ops->iterator_error = cold_iterator_error;
    ops->iterator_free = cold_iterator_free;
    ops->close = NULL; /* The machine's engine outlives the process. */
    cold->fetcher = (struct fetcher){cold, is_slow, begin_try, end_try, start_fetch, cancel};
    cold->host = host;
    list_init(&cold->fetches);
    host->env.engine = &cold->wrapped.base;
    host->env.fetcher = &cold->fetcher;
}

void cold_engine_free(struct host *host)
{
    if (host->env.fetcher != NULL) {
        struct cold_engine *cold = host->env.fetcher->context;
        host->env.fetcher = NULL;
        host->env.engine = host->engine;
        buf_deinit(&cold->missed);
        heap_free(cold);
    }
}

void cold_engine_fetched(struct host *host)
{
    struct cold_engine *cold = host->env.fetcher->context;
    struct prng *prng = &host->world->prng;
    if (list_is_empty(&cold->fetches)) {
        return;
    }
    struct list *link = prng_chance(prng, 3, 4) ? cold->fetches.next : cold->fetches.previous;
    list_remove(link);
    struct fetch *fetch = LIST_ITEM(link, struct fetch, link);
    fetch->has_failed = prng_chance(prng, 1, 32);
    if (fetch->run != NULL) {
        end_slice(cold, fetch);
        sim_engine_squeeze(cold->wrapped.inner);
    }
    sim_engine_deliver_fetched(cold->wrapped.inner);
    router_fetched(host->node->router, fetch);
    host_touch(host);
}
