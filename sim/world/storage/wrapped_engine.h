/* Base for a storage engine that wraps another one and overrides a few of its operations. */
#ifndef Q_SIM_WORLD_STORAGE_WRAPPED_ENGINE_H
#define Q_SIM_WORLD_STORAGE_WRAPPED_ENGINE_H

#include "store/engine.h"

/* Must be the first member of the wrapping engine's struct. */
struct wrapped_engine {
    struct engine base;
    struct engine_ops ops;
    struct engine *inner; /* Owned by the wrapper; may be replaced by an engine of the same kind. */
};

/* Forwards reads, snapshots and iterators to `inner`. The caller must still set the operations that
 * write, flush or close in `ops`. */
void wrapped_engine_init(struct wrapped_engine *wrapped, struct engine *inner);

#endif
