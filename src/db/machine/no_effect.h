/* Finds out, without a log entry, whether a command or transaction would change nothing, and what
 * it would reply (docs/decisions/0198-writes-without-effect.md). */
#ifndef Q_DB_MACHINE_NO_EFFECT_H
#define Q_DB_MACHINE_NO_EFFECT_H

#include "db/machine/machine.h"

/* Whether the write is of a kind that often finds nothing to do: a transaction that publishes
 * nothing, a conditional write, a pop, a removal or a change of expiry. Looks at no data. */
bool request_may_lack_effect(const struct request *write);

/* Tests a write of that kind, without a script, on the machine's state, as an entry with the
 * timestamp `stamp`. Returns true, and its reply in the empty buffer `reply`, if it would write no
 * row and meet no overdue key. Its accesses and conflicts are then counted. Returns false
 * otherwise, and also if the test takes more than `plan` allows, or cannot be made now. The state
 * stays as it is. The arguments of a transaction must be the machine's `args`.
 *
 * With a NULL `plan` it only predicts that result: it runs none of a transaction's reads, counts
 * nothing, and uses `reply` as scratch. */
bool machine_finds_no_effect(struct machine *machine,
                             const struct request *write,
                             hlc_time stamp,
                             const struct slice_plan *plan,
                             struct buf *reply);

#endif
