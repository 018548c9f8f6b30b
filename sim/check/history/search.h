/* The state of Wing and Gong's linearizability search on one key. Private to search.c and
 * options.c.
 *
 * A "step" is an operation in the search. A "sure" step was acknowledged; an "unsure" one has an
 * unknown outcome.
 */
#ifndef Q_SIM_CHECK_HISTORY_SEARCH_H
#define Q_SIM_CHECK_HISTORY_SEARCH_H

#include "sim/check/history/checker.h"
#include "sim/check/history/values.h"
#include "sim/check/history/zones.h"

#define NONE SIZE_MAX

/* One operation, with its values replaced by their numbers in `struct values`. */
struct step {
    const struct timed_op *op;
    uint32_t argument;
    uint32_t expected;
    uint32_t result;  /* For READ and RANGE; VALUE_ABSENT if the key was absent. */
    bool observed;    /* An unsure write whose value another operation mentions. */
    bool done;        /* Already in the order being tried. */
    size_t block;     /* The block (zones.h) that this step begins, or BLOCK_NONE. */
    uint64_t mark[2]; /* Random; the xor of the done steps' marks identifies that set. */
};

/* Counts of the steps that mention a value and are not yet done. */
struct mentions {
    uint32_t observers; /* Sure steps that need the value. */
    uint32_t producers; /* Steps that write the value, including unsure ones. */
};

/* The steps to take, in order, to make another step possible. */
struct plan {
    size_t *steps; /* Borrowed: room for all steps. */
    size_t count;
};

struct search {
    const struct key_history *key_history;
    /* Owned. */
    struct values values;
    struct step *steps;        /* In order of start. */
    size_t *unsure;            /* Indices of the unsure steps, in the same order. */
    struct mentions *mentions; /* By value; only for lazy searches. */
    size_t count;
    size_t unsure_count;
    bool lazy; /* Unsure steps are taken only when a sure one needs them. */
};

/* Computes the state after `step`. Returns false if the step's result is impossible in `state`. */
bool step_apply(struct search *search, size_t step, uint32_t state, uint32_t *out_state);

/* True when `step` is possible in `state` and leaves it as it is. */
bool step_is_free(const struct search *search, size_t step, uint32_t state);

/* Counts `step` as done, or as not done again. Only for lazy searches. */
void step_count(struct search *search, size_t step, bool done);

/* Whether `value` may be overwritten: no remaining step needs it, or a remaining step writes it
 * again. Only for lazy searches. */
bool value_may_go(const struct search *search, uint32_t value);

/* The `option`-th way to make `step` possible in `state` by unsure steps that started before the
 * stamp `deadline`. False when there are no more ways. Only for lazy searches. */
bool plan_option(const struct search *search,
                 size_t step,
                 uint32_t state,
                 uint64_t deadline,
                 size_t option,
                 struct plan *out_plan);

#endif
