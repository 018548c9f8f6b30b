/* Enumerates every run of a model that has at most a given number of disturbances.
 *
 * Exploring all interleavings does not get to the end of a protocol with dozens of steps. So the
 * model has one fair schedule, and the search inserts each disturbance (a fault, a delay, a
 * request) before each of its steps. A state that was seen before is not explored again.
 */
#ifndef Q_TESTS_HARNESS_BOUNDED_SEARCH_H
#define Q_TESTS_HARNESS_BOUNDED_SEARCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct search_model {
    void *state; /* Saved and restored in place, so it may point into itself. */
    size_t state_size;
    const char *const *violation; /* In the state. The model sets it when a property fails. */
    unsigned disturbance_count;
    /* False, with the state unchanged, if that disturbance is impossible now. */
    bool (*disturb)(unsigned number);
    void (*print)(unsigned number);
    void (*step)(void);
    /* Called when the schedule repeats a state. Either ends the lasting disturbances and returns
     * true, or checks the final state and returns false. */
    bool (*at_rest)(void);
    uint64_t (*hash)(void);
};

/* Searches from the present state. Prints the number of states and returns true, or prints the
 * first run that has a violation. */
bool bounded_search(const struct search_model *model, unsigned disturbances_max);

#endif
