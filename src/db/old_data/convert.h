/* Converts the lists, hashes and sets of release 0.1.0 to trees, in bounded steps.
 *
 * A key stays in the old layout, and in use, until its tree is complete. Meanwhile the tree's root
 * is kept in a special row, the conversion row, and writes to the part that was copied go to both
 * layouts. The key keeps its version, and causes no change event.
 */
#ifndef Q_DB_OLD_DATA_CONVERT_H
#define Q_DB_OLD_DATA_CONVERT_H

#include "db/machine/machine_private.h"

/* Does one step. The engine must hold the rows of all earlier entries. Returns Q_OK, Q_ECORRUPT or
 * the engine's error. */
int convert_step(struct machine *machine);
/* As convert_step, but `key` comes next once the current key is done. Does nothing while keys move
 * between shards. */
int convert_step_at(struct machine *machine, struct bytes key);

/* The next two are for elements.c. Both do nothing unless the key is being converted; errors go to
 * machine_fail. */

/* Mirrors the write of an element row in the tree, or its deletion if `row` is NULL. */
void convert_follow(struct machine *machine,
                    struct bytes key,
                    uint64_t number,
                    const struct bytes *row);
/* Abandons the conversion, because the key is removed. */
void convert_cancel(struct machine *machine, struct bytes key);

#endif
