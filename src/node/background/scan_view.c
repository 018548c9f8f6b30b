#include "node/background/scan_view.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"

/* A slice gets a chance to sleep each time it has read this many bytes. */
#define REST_SIZE 4096

struct engine_iterator {
    struct scan_view *view;
    struct engine_iterator *inner; /* Owned. */
    struct bytes key;
    struct bytes value;
};

static struct scan_view *view_of(struct engine *engine)
{
    return (struct scan_view *)(void *)engine;
}

static void count_read(struct scan_view *view, size_t size)
{
    const bool is_due = view->read_size % REST_SIZE + size >= REST_SIZE;
    view->read_size += size;
    if (is_due && view->fetch != NULL && view->fetch->rest != NULL) {
        view->fetch->rest(view->fetch);
    }
}

static int view_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    struct scan_view *view = view_of(engine);
    if (atomic_load(&view->is_cancelled)) {
        return Q_EAGAIN;
    }
    const int err = engine_get_at(view->reader, view->snapshot, key, out_value);
    count_read(view, key.size + (err == Q_OK ? out_value->bytes.size : 0));
    return err;
}

static struct engine_iterator *view_iterator_new(struct engine *engine,
                                                 struct engine_snapshot *snapshot,
                                                 struct bytes from,
                                                 struct bytes to)
{
    struct scan_view *view = view_of(engine);
    Q_CHECK(snapshot == NULL && view->snapshot != NULL);
    struct engine_iterator *iterator = heap_alloc(sizeof *iterator);
    iterator->view = view;
    iterator->inner = view->reader->ops->iterator_new(view->reader, view->snapshot, from, to);
    return iterator;
}

static bool view_iterator_next(struct engine_iterator *iterator)
{
    struct scan_view *view = iterator->view;
    const struct engine_ops *ops = view->reader->ops;
    if (atomic_load(&view->is_cancelled) || !ops->iterator_next(iterator->inner)) {
        return false;
    }
    iterator->key = ops->iterator_key(iterator->inner);
    iterator->value = ops->iterator_value(iterator->inner);
    count_read(view, iterator->key.size + iterator->value.size);
    return true;
}

static struct bytes view_iterator_key(const struct engine_iterator *iterator)
{
    return iterator->key;
}

static struct bytes view_iterator_value(const struct engine_iterator *iterator)
{
    return iterator->value;
}

static int view_iterator_error(const struct engine_iterator *iterator)
{
    struct scan_view *view = iterator->view;
    return atomic_load(&view->is_cancelled) ? Q_EAGAIN
                                            : view->reader->ops->iterator_error(iterator->inner);
}

static void view_iterator_free(struct engine_iterator *iterator)
{
    if (iterator != NULL) {
        iterator->view->reader->ops->iterator_free(iterator->inner);
        heap_free(iterator);
    }
}

void scan_view_init(struct scan_view *view, struct engine *source)
{
    *view = (struct scan_view){.engine.ops = &view->ops,
                               .ops = {.get = view_get,
                                       .iterator_new = view_iterator_new,
                                       .iterator_next = view_iterator_next,
                                       .iterator_key = view_iterator_key,
                                       .iterator_value = view_iterator_value,
                                       .iterator_error = view_iterator_error,
                                       .iterator_free = view_iterator_free},
                               .source = source};
}

void scan_view_deinit(struct scan_view *view)
{
    scan_view_close(view);
    engine_reader_free(view->source, view->reader);
}

void scan_view_open(struct scan_view *view)
{
    if (view->reader == NULL) {
        view->reader = engine_reader_new(view->source);
        view->ops.value_release = view->reader->ops->value_release;
    }
    if (view->snapshot == NULL) {
        view->snapshot = view->reader->ops->snapshot_new(view->reader);
    }
}

void scan_view_close(struct scan_view *view)
{
    if (view->snapshot != NULL) {
        view->reader->ops->snapshot_free(view->reader, view->snapshot);
        view->snapshot = NULL;
    }
}
