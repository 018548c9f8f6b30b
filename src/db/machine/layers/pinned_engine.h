/* A read-only storage engine that shows another engine as it was at one moment. */
#ifndef Q_DB_MACHINE_LAYERS_PINNED_ENGINE_H
#define Q_DB_MACHINE_LAYERS_PINNED_ENGINE_H

#include "store/engine.h"

/* Takes a snapshot of `below`, which is borrowed. The caller closes the result. */
struct engine *pinned_new(struct engine *below);
/* Tells the engine that rows which will be read may have changed below. Until this call, point
 * reads bypass the snapshot, which is several times faster. */
void pinned_note_change(struct engine *engine);

#endif
