/* The storage engine of a simulated machine: the memory engine, with simulated power loss and
 * damage.
 *
 * Between a power loss and the restart every write fails, so that a process being torn down cannot
 * store anything. At the restart, only a random prefix of the unflushed writes survives.
 */
#ifndef Q_SIM_WORLD_STORAGE_ENGINE_H
#define Q_SIM_WORLD_STORAGE_ENGINE_H

#include "base/ids.h"
#include "store/engine.h"

/* Creates an engine, which the caller frees with sim_engine_free.
 * - `flush_ppm`: the chance that a write triggers a flush, as a full memtable does in RocksDB.
 * - `flush_polls_max`: a background flush completes within this many get_persisted calls; 0 = at
 *   once.
 * - `table_memory`: if not 0, a write-back cache of this size is put in front, and its flush jobs
 *   are delayed at random. */
struct engine *sim_engine_new(uint64_t seed,
                              uint32_t flush_ppm,
                              uint32_t flush_polls_max,
                              uint32_t table_memory);
void sim_engine_free(struct engine *engine);
/* Returns a powered-off copy of the current contents, all of them persistent. The caller frees it
 * with sim_engine_free. */
struct engine *sim_engine_copy(struct engine *engine);
/* Reads the key's row from below the write-back cache, if there is a cache, as a fetch thread
 * does. */
void sim_engine_fetch(struct engine *engine, struct bytes key);
/* Offers the rows read by sim_engine_fetch to the write-back cache. They may be outdated by now. */
void sim_engine_deliver_fetched(struct engine *engine);
/* Returns the loader that fills the write-back cache from stored rows, borrowed until the next
 * power cycle; NULL without a cache. From this call on, some writes are followed by
 * sim_engine_squeeze. */
struct cache_loader *sim_engine_loader(struct engine *engine);
/* At random, flushes the write-back cache and evicts all that it can, as a large command would make
 * it do. Does nothing if the engine has no loader. */
void sim_engine_squeeze(struct engine *engine);
/* Makes reads fail with Q_ECORRUPT for the keys whose hash modulo `of_count` is `which`. An
 * `of_count` of 0 ends the fault. */
void sim_engine_rot(struct engine *engine, uint64_t which, uint64_t of_count);
/* Silently changes a value, or deletes the key if `value` is empty. Reads report no error. */
void sim_engine_corrupt(struct engine *engine, struct bytes key, struct bytes value);
void sim_engine_power_off(struct engine *engine);
/* The old process must have released its snapshots and iterators. */
void sim_engine_power_on(struct engine *engine);
/* Erases everything, as if the disk were replaced. */
void sim_engine_wipe(struct engine *engine);
/* Returns a hash of all rows of a group (sim/audit/digest.h) in constant time. The hash is 0 before
 * the first power-on. */
uint64_t sim_engine_digest(struct engine *engine, group_id group);
/* Returns the group's applied index as of the last read of its persistent state. The value survives
 * the deletion of that state. */
uint64_t sim_engine_persisted_index(struct engine *engine, group_id group);
/* Returns the total bytes of all keys and values, in constant time. */
uint64_t sim_engine_size(struct engine *engine);
/* Returns the bytes of the keys and values in [from, to), by scanning them. */
uint64_t sim_engine_size_of(struct engine *engine, struct bytes from, struct bytes to);

#endif
