/* Converts the lists, hashes and sets of release 0.1.0 to trees, in bounded steps.
 *
 * A key stays in the old layout, and in use, until its tree is complete. Meanwhile the tree is kept
 * in the conversion row, and writes to the part that was copied go to both. The key keeps its
 * version, and causes no change event.
 */
#ifndef Q_DB_TYPES_CONVERT_H
#define Q_DB_TYPES_CONVERT_H

#include "db/machine/machine_private.h"

/* The engine must hold the rows of all earlier entries. Q_OK, Q_ECORRUPT or the engine's error. */
int convert_step(struct machine *machine);
/* The same, but this key comes next once the current one is done. Does nothing while keys move. */
int convert_step_at(struct machine *machine, struct bytes key);

/* For elements.c. Both do nothing unless the key is being converted; errors go to machine_fail. */

/* An element row is written, or deleted if `row` is NULL. */
void convert_follow(struct machine *machine,
                    struct bytes key,
                    uint64_t number,
                    const struct bytes *row);
/* The key is removed. */
void convert_cancel(struct machine *machine, struct bytes key);

#endif
