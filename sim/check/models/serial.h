/* Checks that transactions on lists are strictly serializable, from what their clients saw.
 *
 * A transaction appends its own number to some lists, and reads whole lists. So the longest read of
 * a list gives the order of its writes, and every read names the writes before and after it. Those
 * edges and the order in real time must have no cycle (Adya's graph, as Elle builds it).
 */
#ifndef Q_SIM_CHECK_MODELS_SERIAL_H
#define Q_SIM_CHECK_MODELS_SERIAL_H

#include "base/os/buf.h"
#include "sim/check/violation.h"

#define SERIAL_LISTS 6

enum serial_outcome { SERIAL_UNKNOWN, SERIAL_DONE, SERIAL_REFUSED };

/* Zeroed = empty. */
struct serial {
    struct buf transactions;
    struct buf orders[SERIAL_LISTS]; /* The longest read of each list: numbers, u32 each. */
};

void serial_deinit(struct serial *serial);
/* Begins a transaction of unknown outcome, and returns its number. `appends` has a bit for each
 * list that it appends to. */
uint32_t serial_begin(struct serial *serial, uint64_t now_us, uint32_t appends);
/* Records that transaction `number` read the list before its own append, and found `elements`:
 * numbers joined by commas. */
void serial_read(struct serial *serial,
                 uint32_t number,
                 uint32_t list,
                 struct bytes elements,
                 struct violation *violation);
void serial_end(struct serial *serial,
                uint32_t number,
                enum serial_outcome outcome,
                uint64_t now_us);
/* Call after a final read of each list, made when all other transactions had ended and no list was
 * still growing. */
void serial_check(const struct serial *serial, struct violation *violation);

#endif
