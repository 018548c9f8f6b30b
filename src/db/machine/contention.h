/* Reports contended keys to the node, for statistics. This has no effect on the state or on
 * replies. */
#ifndef Q_DB_MACHINE_CONTENTION_H
#define Q_DB_MACHINE_CONTENTION_H

#include "db/machine/machine.h"

static inline void machine_note_conflict(const struct machine *machine, struct bytes key)
{
    const struct key_history *history = machine->history;
    const bool is_in_entry = machine->meter.is_in_entry;
    if (history != NULL && history->note_conflict != NULL &&
        !(is_in_entry && machine->is_speculative)) {
        history->note_conflict(history->context, machine->group, key, is_in_entry);
    }
}

#endif
