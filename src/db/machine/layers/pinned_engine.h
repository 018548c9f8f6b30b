/* A read-only storage engine that shows another engine as it was at one moment. */
#ifndef Q_DB_MACHINE_LAYERS_PINNED_ENGINE_H
#define Q_DB_MACHINE_LAYERS_PINNED_ENGINE_H

#include "store/engine.h"

/* Takes a snapshot of `below`, which is borrowed. The caller closes the result. */
struct engine *pinned_new(struct engine *below);

#endif
