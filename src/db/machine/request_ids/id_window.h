/* What a leader may ask about a request id before the write's entry is applied. */
#ifndef Q_DB_MACHINE_REQUEST_IDS_ID_WINDOW_H
#define Q_DB_MACHINE_REQUEST_IDS_ID_WINDOW_H

#include "base/bytes.h"
#include "base/ids.h"

struct machine;

/* Whether an entry with this stamp finds the id's time outside the window. Such a refusal is not
 * stored, so a repeat of the write may run once shard time has moved. Evicted ids do not count,
 * because their refusal is permanent. Call it only when no change of the offset awaits applying. */
bool id_is_untimely_at(const struct machine *machine, struct bytes id, hlc_time stamp);

#endif
