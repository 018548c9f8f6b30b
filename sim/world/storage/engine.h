/* The storage engine of a simulated machine: the memory engine, with power.
 *
 * Between power loss and restart every write fails, so that a process being torn down cannot leave
 * anything behind, and what was not flushed is rolled back to some persisted prefix.
 */
#ifndef Q_SIM_WORLD_STORAGE_ENGINE_H
#define Q_SIM_WORLD_STORAGE_ENGINE_H

#include "base/ids.h"
#include "store/engine.h"

/* `flush_ppm`: how often a write makes everything persistent, as RocksDB does when a memtable is
 * full. A flush that nobody waits for takes up to `flush_polls_max` looks at what is persistent; 0:
 * it is done at once. With `table_memory` the server's table stands in front, and its flusher is
 * as late as it likes. The caller owns it: sim_engine_free. */
struct engine *sim_engine_new(uint64_t seed,
                              uint32_t flush_ppm,
                              uint32_t flush_polls_max,
                              uint32_t table_memory);
void sim_engine_free(struct engine *engine);
/* What it holds now, all of it persistent; it is off. The caller owns it: sim_engine_free. */
struct engine *sim_engine_copy(struct engine *engine);
/* Reads the key's row from below the table, if there is one, as a fetch thread does. */
void sim_engine_fetch(struct engine *engine, struct bytes key);
/* Offers the rows of sim_engine_fetch to the table. They may be outdated by now. */
void sim_engine_deliver_fetched(struct engine *engine);
/* The loader of its write-back cache, borrowed until the next power cycle; NULL without a cache.
 * From now on, some writes are followed by sim_engine_squeeze. */
struct cache_loader *sim_engine_loader(struct engine *engine);
/* If it has a loader, it may flush and then evict all that it can, as for a large command. */
void sim_engine_squeeze(struct engine *engine);
/* From now on a part of its keys (the `which`-th of `of_count` parts) reads as Q_ECORRUPT. No
 * parts: all is well. */
void sim_engine_rot(struct engine *engine, uint64_t which, uint64_t of_count);
/* Changes a value and nothing shows it: it reads as well as any other. */
void sim_engine_corrupt(struct engine *engine, struct bytes key, struct bytes value);
void sim_engine_power_off(struct engine *engine);
/* After the process has let go of its snapshots and iterators. */
void sim_engine_power_on(struct engine *engine);
/* Everything is lost: a new disk. */
void sim_engine_wipe(struct engine *engine);
/* A hash of everything it holds of a group (sim/audit/digest), at no cost. 0 before it was first
 * powered on. */
uint64_t sim_engine_digest(struct engine *engine, group_id group);
/* The group's applied index when its persistent state was last read. It outlasts the deletion of
 * that state. */
uint64_t sim_engine_persisted_index(struct engine *engine, group_id group);
/* The bytes of all its keys and values, at no cost. */
uint64_t sim_engine_size(struct engine *engine);
/* The same of the keys [from, to), which it reads. */
uint64_t sim_engine_size_of(struct engine *engine, struct bytes from, struct bytes to);

#endif
