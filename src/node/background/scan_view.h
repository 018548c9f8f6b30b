/* A read-only view of one engine snapshot, which a worker thread reads during a slice of a
 * background scan.
 *
 * The view is a `struct engine` whose `get` and iterators need no snapshot argument, so the code
 * that reads rows and collections runs on it unchanged. It counts the bytes read, and can be
 * cancelled.
 */
#ifndef Q_NODE_BACKGROUND_SCAN_VIEW_H
#define Q_NODE_BACKGROUND_SCAN_VIEW_H

#include "node/env.h"

#include <stdatomic.h>

struct scan_view {
    struct engine engine; /* First, so that a pointer to it can be cast to the view. */
    struct engine_ops ops;
    struct engine *source; /* Borrowed. */
    struct engine *reader; /* Owned: a reader of `source`; NULL before the first snapshot. */
    struct engine_snapshot *snapshot; /* Owned; NULL = the view is closed. */
    uint64_t read_size;               /* Bytes of keys and values read. */
    struct fetch *fetch; /* Borrowed: the running slice, or NULL. Reads call its `rest` callback. */
    atomic_bool is_cancelled; /* Reads fail with Q_EAGAIN. */
};

/* Call these functions only from the node's thread, while no worker uses the view. */

void scan_view_init(struct scan_view *view, struct engine *source);
void scan_view_deinit(struct scan_view *view);
/* Takes a snapshot of the source's newest state, unless the view is open already. */
void scan_view_open(struct scan_view *view);
/* All values and iterators must have been released. */
void scan_view_close(struct scan_view *view);

#endif
