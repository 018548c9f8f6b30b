/* Lets a leader check a request id against the time window of remembered ids, before the write's
 * entry is applied. */
#ifndef Q_DB_MACHINE_REQUEST_IDS_ID_WINDOW_H
#define Q_DB_MACHINE_REQUEST_IDS_ID_WINDOW_H

#include "base/bytes.h"
#include "base/ids.h"

struct machine;

/* Whether an entry with timestamp `stamp` would find the id's time outside the window. The write
 * would then be refused, but the refusal is not remembered, so a retry may run once shard time has
 * advanced. An id that is refused because it may have been evicted is not reported here, because
 * that refusal is permanent. Call it only when no change of the shard's clock offset is waiting to
 * be applied. */
bool id_is_untimely_at(const struct machine *machine, struct bytes id, hlc_time stamp);

#endif
