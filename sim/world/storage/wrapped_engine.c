#include "sim/world/storage/wrapped_engine.h"

static struct engine *inner_of(struct engine *engine)
{
    return ((struct wrapped_engine *)(void *)engine)->inner;
}

static int wrapped_get(struct engine *engine, struct bytes key, struct engine_value *out)
{
    struct engine *inner = inner_of(engine);
    return inner->ops->get(inner, key, out);
}

static int wrapped_get_at(struct engine *engine,
                          struct engine_snapshot *snapshot,
                          struct bytes key,
                          struct engine_value *out_value)
{
    return engine_get_at(inner_of(engine), snapshot, key, out_value);
}

static struct engine_snapshot *wrapped_snapshot_new(struct engine *engine)
{
    struct engine *inner = inner_of(engine);
    return inner->ops->snapshot_new(inner);
}

static void wrapped_snapshot_free(struct engine *engine, struct engine_snapshot *snapshot)
{
    struct engine *inner = inner_of(engine);
    inner->ops->snapshot_free(inner, snapshot);
}

static struct engine_iterator *wrapped_iterator_new(struct engine *engine,
                                                    struct engine_snapshot *snapshot,
                                                    struct bytes from,
                                                    struct bytes to)
{
    struct engine *inner = inner_of(engine);
    return inner->ops->iterator_new(inner, snapshot, from, to);
}

static struct engine_iterator *wrapped_iterator_new_limited(struct engine *engine,
                                                            struct engine_snapshot *snapshot,
                                                            struct bytes from,
                                                            struct bytes to,
                                                            uint64_t skips_max)
{
    return engine_iterator_new_limited(inner_of(engine), snapshot, from, to, skips_max);
}

static void wrapped_prefetch(struct engine *engine, const struct bytes *keys, size_t count)
{
    engine_prefetch(inner_of(engine), keys, count);
}

static struct engine *wrapped_reader_new(struct engine *engine)
{
    return engine_reader_new(inner_of(engine));
}

static bool wrapped_is_full_of_snapshots(struct engine *engine)
{
    return engine_is_full_of_snapshots(inner_of(engine));
}

void wrapped_engine_init(struct wrapped_engine *wrapped, struct engine *inner)
{
    wrapped->inner = inner;
    wrapped->ops = *inner->ops; /* Values and iterators are the inner engine's own. */
    wrapped->ops.get = wrapped_get;
    wrapped->ops.get_at = wrapped_get_at;
    wrapped->ops.snapshot_new = wrapped_snapshot_new;
    wrapped->ops.snapshot_free = wrapped_snapshot_free;
    wrapped->ops.iterator_new = wrapped_iterator_new;
    wrapped->ops.iterator_new_limited = wrapped_iterator_new_limited;
    wrapped->ops.prefetch = wrapped_prefetch;
    wrapped->ops.reader_new = inner->ops->reader_new != NULL ? wrapped_reader_new : NULL;
    wrapped->ops.is_full_of_snapshots = wrapped_is_full_of_snapshots;
    wrapped->base.ops = &wrapped->ops;
}
