#include "db/machine/pinned.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/buf.h"
#include "base/os/heap.h"

struct pinned {
    struct engine engine;
    struct engine_ops ops; /* Iterators are those of `below`. */
    struct engine *below;
    struct engine_snapshot *snapshot; /* Owned. */
    struct buf bound;                 /* Owned: scratch. */
    bool has_changed;
};

/* What keeps a value alive: `iterator`, or else `value`. */
struct pin {
    struct engine *below;
    struct engine_iterator *iterator;
    struct engine_value value;
};

static struct engine_iterator *iterator_new(struct engine *engine,
                                            struct engine_snapshot *snapshot,
                                            struct bytes from,
                                            struct bytes to)
{
    const struct pinned *pinned = (struct pinned *)engine;
    Q_CHECK(snapshot == NULL);
    return pinned->below->ops->iterator_new(pinned->below, pinned->snapshot, from, to);
}

static int get_from_snapshot(struct pinned *pinned, struct bytes key, struct pin *pin)
{
    buf_clear(&pinned->bound);
    buf_append(&pinned->bound, key);
    buf_append_uint(&pinned->bound, 0, 1);
    pin->iterator = iterator_new(&pinned->engine, NULL, key, buf_bytes(&pinned->bound));
    if (pinned->ops.iterator_next(pin->iterator)) {
        pin->value.bytes = pinned->ops.iterator_value(pin->iterator);
        return Q_OK;
    }
    const int err = pinned->ops.iterator_error(pin->iterator);
    pinned->ops.iterator_free(pin->iterator);
    return err == Q_OK ? Q_ENOTFOUND : err;
}

static int get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct pinned *pinned = (struct pinned *)engine;
    struct pin found = {.below = pinned->below};
    const int err = pinned->has_changed ? get_from_snapshot(pinned, key, &found)
                                        : engine_get(pinned->below, key, &found.value);
    if (err == Q_OK) {
        struct pin *pin = heap_alloc_raw(sizeof *pin);
        *pin = found;
        *out_value = (struct engine_value){.bytes = found.value.bytes, .pin = pin};
    }
    return err;
}

static void value_release(struct engine_value *value)
{
    struct pin *pin = value->pin;
    if (pin != NULL && pin->iterator != NULL) {
        pin->below->ops->iterator_free(pin->iterator);
    } else if (pin != NULL) {
        engine_value_release(pin->below, &pin->value);
    }
    heap_free(pin);
}

static void close_pinned(struct engine *engine)
{
    struct pinned *pinned = (struct pinned *)engine;
    pinned->below->ops->snapshot_free(pinned->below, pinned->snapshot);
    buf_deinit(&pinned->bound);
    heap_free(pinned);
}

struct engine *pinned_new(struct engine *below)
{
    struct pinned *pinned = heap_alloc(sizeof *pinned);
    pinned->ops = (struct engine_ops){.get = get,
                                      .value_release = value_release,
                                      .iterator_new = iterator_new,
                                      .iterator_next = below->ops->iterator_next,
                                      .iterator_key = below->ops->iterator_key,
                                      .iterator_value = below->ops->iterator_value,
                                      .iterator_error = below->ops->iterator_error,
                                      .iterator_free = below->ops->iterator_free,
                                      .close = close_pinned};
    pinned->engine.ops = &pinned->ops;
    pinned->below = below;
    pinned->snapshot = below->ops->snapshot_new(below);
    return &pinned->engine;
}

void pinned_note_change(struct engine *engine)
{
    ((struct pinned *)engine)->has_changed = true;
}
