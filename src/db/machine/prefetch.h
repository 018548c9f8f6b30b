/* Tells the engine which keys the next requests name, so that their cache misses overlap. */
#ifndef Q_DB_MACHINE_PREFETCH_H
#define Q_DB_MACHINE_PREFETCH_H

#include "db/machine/machine.h"

#define PREFETCH_REQUESTS_MAX 16

/* `keys` has one key of each request, or an empty key; at most PREFETCH_REQUESTS_MAX. Fills in each
 * key's `place` (its hash position) where it computes one, so that machine->placed can reuse it. */
void machine_prefetch(const struct machine *machine, struct placed_key *keys, size_t count);
/* As machine_prefetch, for the first PREFETCH_REQUESTS_MAX of `left` keys of one command. */
void machine_prefetch_keys(const struct machine *machine,
                           const struct bytes *names,
                           size_t left,
                           struct placed_key keys[PREFETCH_REQUESTS_MAX]);
/* Runs a command of a transaction or script, with its key from machine_prefetch or a zeroed one. */
int machine_operate_placed(struct machine *machine,
                           const struct request *request,
                           struct placed_key key,
                           struct buf *reply);

#endif
