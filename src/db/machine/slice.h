/* Time slices: how a long command gives way to the node's other work
 * (docs/decisions/0119).
 *
 * A command reports its progress with slice_spend. Reading keys and pages, changing trees and
 * counting work (db/types/work.h) do so already, so only a long loop that does none of these has to
 * call it. When the slice's time is up, the command is either suspended, if it runs on a fiber, or
 * *interrupted*: all its further reads fail, and its caller undoes it and runs it again on a fiber.
 *
 * Slices end at different points on each replica, so they must not affect any result.
 */
#ifndef Q_DB_MACHINE_SLICE_H
#define Q_DB_MACHINE_SLICE_H

#include "base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The result of an interrupted command. */
#define SLICE_INTERRUPTED Q_EBUSY

/* Progress is counted in the steps of db/types/work.h. */
#define SLICE_CHECK_STEPS 1024 /* Between two readings of the clock. */
#define SLICE_COST_LOOKUP 16   /* Finding or changing an element of a tree. */

/* A first try is repeated if it takes longer than its slice, so that slice is the longer one. */
#define FIRST_SLICE_MS 25
#define LATER_SLICE_MS 10
/* A first try whose time is up gets this much more, once: the process may only have been paused. */
#define SLICE_GRACE_MS 3

struct slice_plan {
    uint64_t (*clock_ms)(void *context); /* Monotonic. */
    void *clock_context;
    uint32_t ms;          /* The length of a slice. */
    uint32_t fixed_steps; /* For tests: a slice ends after this many steps; 0 = by time. */
    /* Suspends the command, and returns true when it may go on. False or NULL interrupts it. */
    bool (*extend)(void *context);
    void *context;
};

/* Zeroed: commands run to their end. */
struct time_slice {
    const struct slice_plan *plan; /* Borrowed; may be NULL. */
    int64_t steps_left;            /* Until the next slice_check. */
    uint64_t ends_ms;              /* 0 = the clock was not read yet. */
    uint16_t op;                   /* The outermost running operation; 0 = none. */
    bool is_interrupted;
    bool has_grace; /* This is a first try, and has not used SLICE_GRACE_MS yet. */
};

/* The steps for reading or writing a row of `size` bytes. */
static inline uint64_t slice_cost_of_row(size_t size)
{
    return 64 + size / 16;
}

static inline int64_t slice_steps_between_checks(const struct slice_plan *plan)
{
    return plan->fixed_steps > 0 ? plan->fixed_steps : SLICE_CHECK_STEPS;
}

/* Limits the following commands by `plan`, which may be NULL. */
static inline void slice_begin(struct time_slice *slice, const struct slice_plan *plan)
{
    *slice = (struct time_slice){.plan = plan,
                                 .steps_left = plan != NULL ? slice_steps_between_checks(plan) : 0,
                                 .has_grace = plan != NULL && plan->extend == NULL};
}

/* Lifts the limit. Returns whether a command was interrupted. */
static inline bool slice_end(struct time_slice *slice)
{
    const bool is_interrupted = slice->is_interrupted;
    slice->plan = NULL;
    slice->is_interrupted = false;
    return is_interrupted;
}

/* Whether the running command is on its first try, which its caller can undo and repeat. */
static inline bool slice_is_first_try(const struct time_slice *slice)
{
    return slice->plan != NULL && slice->plan->extend == NULL;
}

/* Interrupts a first try at once, because the command has reached work that needs a fiber. */
static inline void slice_interrupt(struct time_slice *slice)
{
    slice->is_interrupted = true;
    slice->steps_left = 0;
}

/* Notes that operation `op` begins. The outermost one decides whether the command may give way.
 * Returns the argument for slice_leave. */
static inline uint16_t slice_enter(struct time_slice *slice, uint16_t op)
{
    const uint16_t outer_op = slice->op;
    slice->op = outer_op != 0 ? outer_op : op;
    return outer_op;
}

/* Returns `err`, the operation's result, unless it was interrupted. */
static inline int slice_leave(struct time_slice *slice, uint16_t outer_op, int err)
{
    slice->op = outer_op;
    return slice->is_interrupted ? SLICE_INTERRUPTED : err;
}

/* Call it when the command or its script is suspended: the next slice begins at the next check. */
static inline void slice_restart(struct time_slice *slice)
{
    slice->ends_ms = 0;
}

/* radix_sort that gives way. The items of an interrupted command are left in some order. */
void slice_sort(struct time_slice *slice,
                void *items,
                size_t count,
                size_t size,
                int (*break_tie)(const void *, const void *));

/* The slow path of slice_spend. */
bool slice_check(struct time_slice *slice);

/* Counts `steps` toward the next slice_spend. */
static inline void slice_charge(struct time_slice *slice, uint64_t steps)
{
    slice->steps_left -= (int64_t)steps;
}

/* Counts `steps`; may suspend the running command. Returns false if it is interrupted, and so do
 * all later calls. What it has read from the engine stays valid during a suspension. */
static inline bool slice_spend(struct time_slice *slice, uint64_t steps)
{
    slice_charge(slice, steps);
    return slice->steps_left > 0 || slice_check(slice);
}

#endif
