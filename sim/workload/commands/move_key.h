/* Workload that checks MOVE and COPY between databases.
 *
 * An actor sets a key, moves it to the database that the model clients select, and looks for the
 * key in both databases. Whatever MOVE replies, the key must be in at least one of them; after a
 * reply of 1, in the target only. Every fourth key is copied instead, and must stay in the source.
 *
 * The source is read first, in a separate batch: a pipeline has no order across keyspaces, and a
 * MOVE that is still running writes the target before it deletes the source.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_MOVE_KEY_H
#define Q_SIM_WORKLOAD_COMMANDS_MOVE_KEY_H

#include "sim/workload/actor.h"

enum move_key_step { MOVE_KEY_SETS, MOVE_KEY_MOVES, MOVE_KEY_READS_SOURCE, MOVE_KEY_READS_TARGET };

struct move_key {
    enum move_key_step step; /* The step of the next batch. */
    enum move_key_step sent; /* The step of the last batch sent. */
    uint32_t key;
    bool has_moved;
    bool has_selected;
    int64_t in_source; /* The reply of EXISTS in the source database. */
};

void move_key_init(struct world *world);

#endif
