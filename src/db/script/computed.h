/* The rows and events that a leader's scripts have computed, kept until their entries are applied.
 *
 * An EFFECTS entry repeats the writes of a script. The leader has executed those already, on the
 * same state, so its machines copy the result instead (docs/decisions/0080). It is a cache of
 * bounded size: an entry that is not in it is executed, with the same outcome.
 */
#ifndef Q_DB_SCRIPT_COMPUTED_H
#define Q_DB_SCRIPT_COMPUTED_H

#include "db/machine/machine.h"

/* The caller owns the result, and lends it to machines as machine->computed. */
struct computed *computed_new(void);
/* NULL is fine. */
void computed_free(struct computed *computed);

/* These do nothing for a machine without a cache. */

/* Surround the commands that the entry in machine->meta will repeat; the overlay is empty before.
 * `is_exact`: nothing else in that entry changes the state before them. */
void computed_begin(struct machine *machine);
void computed_end(struct machine *machine, bool is_exact);
/* Writes what was computed for the entry that is being applied. False: that is not known. */
bool computed_apply(struct machine *machine);

#endif
