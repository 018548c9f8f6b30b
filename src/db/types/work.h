/* The work limit of commands whose cost is bounded neither by their arguments nor by their reply:
 * searches, set algebra, SORT and COPY. A node serves nobody else while one runs.
 *
 * Work is counted in steps of roughly equal cost, and not in time, because every replica must stop
 * at the same point. The weights are therefore part of the meaning of a log entry.
 */
#ifndef Q_DB_TYPES_WORK_H
#define Q_DB_TYPES_WORK_H

#include "db/machine/machine.h"

/* A few seconds; and the limit of requests before cluster version 3. */
#define WORK_STEPS_MAX       ((uint64_t)1 << 28)
#define WORK_STEPS_VERSION_2 ((uint64_t)1 << 25)

/* Steps for one element, besides those for its size. */
#define WORK_READ   2   /* The next one in order. */
#define WORK_LOOKUP 8   /* By its name. */
#define WORK_WRITE  16  /* Stored or removed. */
#define WORK_ROW    64  /* In a row of its own. */
#define WORK_OPEN   512 /* A collection that is one of many. */

/* Of one command. It also adds to machine->work_steps, which bounds a transaction. */
struct work {
    struct machine *machine;
    uint64_t steps;
};

static inline uint64_t work_steps_max(const struct machine *machine)
{
    return machine->follows_version_3 ? WORK_STEPS_MAX : WORK_STEPS_VERSION_2;
}

static inline bool work_is_spent(const struct work *work)
{
    return work->steps > work_steps_max(work->machine);
}

/* For a command that has limits of its own: counts toward that of a transaction or script only. */
static inline void work_add(struct machine *machine, uint64_t steps, size_t size)
{
    machine->work_steps += steps + size / 16;
}

/* Counts reading `size` bytes. False: the limit is passed. */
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
 * would pass the limit, the work is spent at once, and the result is false. */
static inline bool work_expect(struct work *work, uint64_t count, uint64_t steps)
{
    if (work->machine->follows_version_3 && work->steps + count * steps > WORK_STEPS_MAX) {
        work->steps = WORK_STEPS_MAX + 1;
    }
    return !work_is_spent(work);
}

/* The older text is part of what an entry of cluster version 2 replies. */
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
