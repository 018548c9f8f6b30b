/* A storage engine for speculative state: it keeps its own writes in memory, and reads everything
 * else from another engine, which it never changes. It has no snapshots and persists nothing. */
#ifndef Q_DB_MACHINE_LAYERS_LAYERED_ENGINE_H
#define Q_DB_MACHINE_LAYERS_LAYERED_ENGINE_H

#include "store/engine.h"

/* `below` is borrowed. The caller closes the result. */
struct engine *layered_new(struct engine *below);
/* Memory that the writes take. */
size_t layered_size(const struct engine *engine);
/* Labels the writes that follow. */
void layered_set_label(struct engine *engine, uint64_t label);
/* The label of the last put or delete of that key; 0 when there was none. */
uint64_t layered_label_of(const struct engine *engine, struct bytes key);

#endif
