/* A machine for crash tests: a struct files and a struct engine that record their operations on a
 * tape (tape.h).
 *
 * Reads see everything written so far, as with a page cache; the tape tracks what is durable. The
 * only failure here is a sync that is told to fail, because that changes what a crash leaves. Other
 * I/O errors are injected by sim/world/storage/disk.h.
 */
#ifndef Q_SIM_CRASH_MACHINE_H
#define Q_SIM_CRASH_MACHINE_H

#include "sim/crash/tape.h"
#include "store/file.h"

struct crash_machine;

/* Boots a machine on a tape, which the machine takes over and keeps recording on. The engine
 * flushes by itself after `flush_every` batches, as RocksDB does when a memtable is full; 0 =
 * never. A flush that is not waited for completes at the second read of the persisted state. The
 * caller frees the machine with crash_machine_free, after closing every file and engine object. */
struct crash_machine *crash_machine_new(struct tape *tape, uint32_t flush_every);
void crash_machine_free(struct crash_machine *machine);

/* Makes the next sync of a file fail with Q_EIO, and lose what it was to make durable. */
void crash_machine_fail_sync(struct crash_machine *machine);
/* Simulates a kill of the process: the engine loses what it has not flushed. Call after every
 * engine object was released. */
void crash_machine_kill(struct crash_machine *machine);

/* These return the interfaces that a node uses. Borrowed for the machine's lifetime. */
struct files *crash_machine_files(struct crash_machine *machine);
struct engine *crash_machine_engine(struct crash_machine *machine);
/* Returns the tape, borrowed. */
const struct tape *crash_machine_tape(const struct crash_machine *machine);
/* Returns the number of operations recorded so far. */
size_t crash_machine_at(const struct crash_machine *machine);
uint64_t crash_machine_open_count(const struct crash_machine *machine);

#endif
