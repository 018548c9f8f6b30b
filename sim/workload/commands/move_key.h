/* An actor that sets a key, MOVEs it to the database that the model clients select, and looks for
 * it in both. Whatever MOVE replies, the key must be in one of them; after a reply of 1, in the
 * target alone. Every fourth key is copied instead, and must stay in the source.
 *
 * The source is read first, in a batch of its own: a pipeline has no order across keyspaces, and a
 * MOVE that is still under way writes the target before it deletes.
 */
#ifndef Q_SIM_WORKLOAD_COMMANDS_MOVE_KEY_H
#define Q_SIM_WORKLOAD_COMMANDS_MOVE_KEY_H

#include "sim/workload/actor.h"

enum move_key_step { MOVE_KEY_SETS, MOVE_KEY_MOVES, MOVE_KEY_READS_SOURCE, MOVE_KEY_READS_TARGET };

struct move_key {
    enum move_key_step step; /* Of the next batch. */
    enum move_key_step sent; /* Of the last batch. */
    uint32_t key;
    bool has_moved;
    bool has_selected;
    int64_t in_source; /* What EXISTS has replied. */
};

void move_key_init(struct world *world);

#endif
