/* Runs a function on a stack of its own in the caller's thread, so that it can be suspended,
 * resumed and cancelled. Long log entries, long reads and long scripts all run this way. */
#ifndef Q_BASE_OS_FIBER_H
#define Q_BASE_OS_FIBER_H

#include <stdbool.h>

/* Zeroed at first. Runs one function at a time, and keeps its stack for the next one. */
struct fiber {
    struct fiber_stack *stack; /* Owned; NULL until a function begins. */
    bool is_under_way;         /* A function has begun, and has not returned. */
    /* The function is not suspended again. The owner may set it; it is cleared at the return. */
    bool must_stop;
};

/* Resumes the function that is under way, or else begins `function`. Returns false when it yields,
 * and true when it has returned. */
bool fiber_resume(struct fiber *fiber, void (*function)(void *context), void *context);
/* Called by the function, which is suspended until the next fiber_resume. Returns false if it must
 * stop, and from then on returns at once. */
bool fiber_yield(struct fiber *fiber);
/* Makes the suspended function stop, and runs it until it has returned. */
void fiber_cancel(struct fiber *fiber);
/* No function may be under way. */
void fiber_deinit(struct fiber *fiber);

#endif
