/* An actor that sets a key, MOVEs it to the database that the model clients select, and looks for
 * it in both. Whatever MOVE replies, the key must be in one of them; after a reply of 1, in the
 * target alone. Every fourth key is copied instead, and must stay in the source.
 */
#ifndef Q_SIM_WORKLOAD_MOVER_H
#define Q_SIM_WORKLOAD_MOVER_H

#include "sim/workload/actor.h"

struct mover {
    enum { MOVER_SETS, MOVER_MOVES, MOVER_LOOKS } step;
    uint32_t key;
    bool has_moved;
    bool has_left_source; /* By an earlier look. */
    bool has_selected;
    int64_t in_source; /* What EXISTS has replied; -1 = an error. */
};

void mover_init(struct world *world);

#endif
