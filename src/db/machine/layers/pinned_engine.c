/* A read-only view of another storage engine, through a snapshot of it. */
#include "db/machine/layers/pinned_engine.h"

#include "base/check.h"
#include "base/os/heap.h"

struct pinned {
    struct engine engine;
    struct engine_ops ops; /* Values and iterators are those of `below`. */
    struct engine *below;
    struct engine_snapshot *snapshot; /* Owned. */
};

static struct engine_iterator *iterator_new_limited(struct engine *engine,
                                                    struct engine_snapshot *snapshot,
                                                    struct bytes from,
                                                    struct bytes to,
                                                    uint64_t skips_max)
{
    const struct pinned *pinned = (struct pinned *)engine;
    Q_CHECK(snapshot == NULL);
    return engine_iterator_new_limited(pinned->below, pinned->snapshot, from, to, skips_max);
}

static struct engine_iterator *iterator_new(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    return iterator_new_limited(engine, snapshot, from, to, 0);
}

static int get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    const struct pinned *pinned = (struct pinned *)engine;
    return engine_get_at(pinned->below, pinned->snapshot, key, out_value);
}

static void prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    engine_prefetch(((struct pinned *)engine)->below, keys, count);
}

static void close_pinned(struct engine *engine)
{
    struct pinned *pinned = (struct pinned *)engine;
    pinned->below->ops->snapshot_free(pinned->below, pinned->snapshot);
    heap_free(pinned);
}

struct engine *pinned_new(struct engine *below)
{
    struct pinned *pinned = heap_alloc(sizeof *pinned);
    pinned->ops = (struct engine_ops){.get = get,
                                      .value_release = below->ops->value_release,
                                      .iterator_new = iterator_new,
                                      .iterator_new_limited = iterator_new_limited,
                                      .iterator_rest = below->ops->iterator_rest,
                                      .iterator_next = below->ops->iterator_next,
                                      .iterator_key = below->ops->iterator_key,
                                      .iterator_value = below->ops->iterator_value,
                                      .iterator_error = below->ops->iterator_error,
                                      .iterator_free = below->ops->iterator_free,
                                      .prefetch = prefetch,
                                      .close = close_pinned};
    pinned->engine.ops = &pinned->ops;
    pinned->below = below;
    pinned->snapshot = below->ops->snapshot_new(below);
    return &pinned->engine;
}
