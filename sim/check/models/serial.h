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
/* `appends` has a bit for each list. Returns its number. Its outcome is unknown so far. */
uint32_t serial_begin(struct serial *serial, uint64_t now_us, uint32_t appends);
/* It has read the list before its own append, and found these numbers, joined by commas. */
void serial_read(struct serial *serial,
                 uint32_t number,
                 uint32_t list,
                 struct bytes elements,
                 struct violation *violation);
void serial_end(struct serial *serial,
                uint32_t number,
                enum serial_outcome outcome,
                uint64_t now_us);
/* After each list was read once more, when all others were over, and none had grown. */
void serial_check(const struct serial *serial, struct violation *violation);

#endif
