/* The work limit of commands whose cost is bounded neither by their arguments nor by their reply:
 * searches, set algebra, SORT and COPY. A node serves nobody else while one runs.
 *
 * Work is counted in steps of roughly equal cost, and not in time, because every replica must stop
 * at the same point. The weights are therefore part of the meaning of a log entry.
 */
#ifndef Q_DB_TYPES_WORK_H
#define Q_DB_TYPES_WORK_H

#include "db/machine/machine.h"

#define WORK_STEPS_MAX ((uint64_t)1 << 25)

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

static inline bool work_is_spent(const struct work *work)
{
    return work->steps > WORK_STEPS_MAX;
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

static inline void work_refuse(struct buf *reply)
{
    reply_error(reply, "TOOBIG",
                "the command would go through too many elements at once; nothing was done");
}

#endif
