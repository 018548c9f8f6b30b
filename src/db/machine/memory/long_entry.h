/* Applies a long log entry in a fiber, so that it can be suspended at the end of each time slice
 * (db/machine/slice.h). Such an entry may *spill*: write the pages of a large result to the engine
 * early (db/collection/spill.c).
 *
 * A suspended entry has changed nothing in the engine but pages to which no key refers. Its changes
 * to the machine are set aside, so the machine can be read, and shows the state before the entry.
 */
#ifndef Q_DB_MACHINE_MEMORY_LONG_ENTRY_H
#define Q_DB_MACHINE_MEMORY_LONG_ENTRY_H

#include "db/machine/keys.h"
#include "db/machine/machine.h"

struct long_entry;

/* Creates a runner for one entry at a time. `plan` is that of a first try. `is_stalled` says
 * whether a write to the engine would wait. The caller owns the result. */
struct long_entry *long_entry_new(struct slice_plan plan,
                                  bool (*is_stalled)(void *context),
                                  void *context);
/* No entry may be suspended. Accepts NULL. */
void long_entry_free(struct long_entry *run);

/* As machine_try_apply, for a machine whose batch is committed. Returns Q_EAGAIN if the entry is
 * suspended; the next call, with the same machine and entry, resumes it, and machine_deinit cancels
 * it. The payload is borrowed until then. Once the entry has ended, its notifications are in
 * machine->notifications, which the caller resets. */
int long_entry_apply(struct long_entry *run,
                     struct machine *machine,
                     const struct raft_entry *entry,
                     struct buf *reply);
/* The machine whose entry is suspended, or NULL. */
const struct machine *long_entry_machine(const struct long_entry *run);
/* As the counts of notify.h. They accept NULL. */
uint64_t long_entry_expired_count(const struct long_entry *run);
uint64_t long_entry_expired_field_count(const struct long_entry *run);

struct page_range {
    struct bytes from;
    struct bytes to;
};
/* Returns the range of storage keys that the machine's suspended entry may have written, which are
 * not part of the state yet. The bounds are built in `rooms`. Both are empty if no entry is
 * suspended. */
struct page_range long_entry_pages(const struct machine *machine,
                                   uint8_t rooms[2][STORAGE_KEY_PAGE_SIZE]);

/* Called by the entry after it has spilled `size` bytes; may suspend it. Returns Q_OK, or
 * Q_EUNAVAILABLE if the entry is cancelled and must write nothing more. */
int long_entry_pause(struct long_entry *run, size_t size);
/* Called by the entry after a spill has freed its pages. If a compaction of the engine has been
 * waiting for the memory that was granted to the entry, suspends the entry while the compaction
 * runs. Returns as long_entry_pause does. */
int long_entry_yield_grant(struct long_entry *run);
/* Whether the entry is suspended in long_entry_yield_grant. */
bool long_entry_awaits_grant(const struct long_entry *run);
/* Unwinds the suspended entry. Its pages stay in the engine, as after a crash. */
void long_entry_cancel(struct long_entry *run);

/* As machine_init_with, for the machine that applies the log: it also deletes the pages of an
 * unfinished entry, which a crash or a snapshot may have left. */
int machine_recover(struct machine *machine,
                    struct engine *engine,
                    group_id group,
                    struct machine_shared *shared);

#endif
