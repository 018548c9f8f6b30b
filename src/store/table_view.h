/* Snapshots and iterators of the table: its unflushed layers as they were, over the engine below.
 *
 * A layer that is being flushed may be below already; seeing it twice changes nothing.
 */
#ifndef Q_STORE_TABLE_VIEW_H
#define Q_STORE_TABLE_VIEW_H

#include "store/memtable.h"

#define TABLE_LAYERS_MAX 4

/* Holds the layers, newest first. The caller owns it: table_snapshot_free. */
struct engine_snapshot *table_snapshot_new(struct engine *below,
                                           struct memtable *const *layers,
                                           size_t layer_count);
void table_snapshot_free(struct engine_snapshot *snapshot);

/* Keeps the snapshot alive. This and the following are the operations of store/engine.h. */
struct engine_iterator *table_iterator_new(struct engine_snapshot *snapshot,
                                           struct bytes from,
                                           struct bytes to);
bool table_iterator_next(struct engine_iterator *iterator);
struct bytes table_iterator_key(const struct engine_iterator *iterator);
struct bytes table_iterator_value(const struct engine_iterator *iterator);
int table_iterator_error(const struct engine_iterator *iterator);
void table_iterator_free(struct engine_iterator *iterator);

#endif
