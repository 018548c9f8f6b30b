/* Limits the work of commands whose cost is bounded neither by their arguments nor by their reply:
 * searches, set algebra, SORT and COPY. Counting work also lets them give way (db/machine/slice.h).
 *
 * Work is counted in steps of roughly equal cost, and not in time, because every replica must stop
 * at the same point. So the weights decide the results of log entries, and must not change.
 */
#ifndef Q_DB_TYPES_WORK_H
#define Q_DB_TYPES_WORK_H

#include "db/machine/machine.h"

/* The limit, which takes a few seconds; and the limit for requests from before cluster version
 * 3. */
#define WORK_STEPS_MAX       ((uint64_t)1 << 28)
#define WORK_STEPS_VERSION_2 ((uint64_t)1 << 25)

/* Steps for one element, besides those for its size. */
#define WORK_READ   2   /* Reading the next element in order. */
#define WORK_LOOKUP 8   /* Finding an element by its name. */
#define WORK_WRITE  16  /* Storing or removing an element. */
#define WORK_ROW    64  /* Reading an element that has a row of its own. */
#define WORK_OPEN   512 /* Opening one of many collections. */

/* The work of one command. It is also added to machine->work_steps, which bounds a transaction. */
struct work {
    struct machine *machine;
    uint64_t steps;
};

static inline uint64_t work_steps_max(const struct machine *machine)
{
    return min_nonzero(machine->follows_version_3 ? WORK_STEPS_MAX : WORK_STEPS_VERSION_2,
                       machine->work_max);
}

/* Also true for an interrupted command, whose reply is discarded. */
static inline bool work_is_spent(const struct work *work)
{
    return work->steps > work_steps_max(work->machine) || work->machine->slice.is_interrupted;
}

/* For a command that has limits of its own: counts only toward the limit of a transaction or
 * script. */
static inline void work_add(struct machine *machine, uint64_t steps, size_t size)
{
    machine->work_steps += steps + size / 16;
    (void)slice_spend(&machine->slice, steps + size / 16); /* If not, the next read fails. */
}

/* Counts `steps`, and reading `size` bytes. Returns false if the limit is exceeded. */
static inline bool work_read(struct work *work, uint64_t steps, size_t size)
{
    work->steps += steps + size / 16;
    work_add(work->machine, steps, size);
    return !work_is_spent(work);
}

/* Counts storing or removing an element. */
static inline bool work_write(struct work *work, size_t size)
{
    return work_read(work, WORK_WRITE + size / 4, 0);
}

/* For a command that is certain to spend at least `steps` on each of `count` elements. If that
 * would exceed the limit, the work is marked as spent at once, and the result is false. */
static inline bool work_expect(struct work *work, uint64_t count, uint64_t steps)
{
    const uint64_t most = work_steps_max(work->machine);
    if (work->machine->follows_version_3 && work->steps + count * steps > most) {
        work->steps = most + 1;
    }
    return !work_is_spent(work);
}

/* Appends the TOOBIG error. Entries of cluster version 2 must keep the shorter text, because
 * replies are replicated state. */
static inline void work_refuse(const struct work *work, struct buf *reply)
{
    reply_error(
        reply, "TOOBIG",
        "the command would go through too many elements at once%s; nothing was done",
        work->machine->follows_version_3
            ? " (over 2^28 steps of work, which no setting raises: split it into smaller commands)"
            : "");
}

#endif
