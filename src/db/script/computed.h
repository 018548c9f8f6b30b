/* Caches the rows and events that a leader's scripts have computed, until their log entries are
 * applied.
 *
 * An EFFECTS entry repeats the writes of a script. The leader has executed those already, on the
 * same state, so its state machines copy the result instead (docs/decisions/0063). The cache has a
 * bounded size: an entry that is not in it is executed, with the same outcome.
 */
#ifndef Q_DB_SCRIPT_COMPUTED_H
#define Q_DB_SCRIPT_COMPUTED_H

#include "db/machine/machine.h"

/* The caller owns the result, and lends it to machines as machine->computed. */
struct computed *computed_new(void);
/* Accepts NULL. */
void computed_free(struct computed *computed);

/* The remaining functions do nothing for a machine without this cache. */

/* Call these before and after the leader runs a script's commands. Their result is cached for the
 * log entry that machine->meta describes. The overlay must be empty before. `is_exact` means that
 * nothing else in that entry changes the state before those commands. */
void computed_begin(struct machine *machine);
void computed_end(struct machine *machine, bool is_exact);
/* Writes what was computed for the entry that is being applied. Returns false if that is not
 * cached. */
bool computed_apply(struct machine *machine);

#endif
