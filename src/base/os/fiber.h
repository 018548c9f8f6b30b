/* A function that runs on a stack of its own in the caller's thread, and can be suspended. */
#ifndef Q_BASE_OS_FIBER_H
#define Q_BASE_OS_FIBER_H

#include <stdbool.h>

struct fiber;

/* The function starts at the first fiber_resume. The caller owns the result. Never NULL. */
struct fiber *fiber_new(void (*function)(void *context), void *context);
/* The fiber must not be suspended. NULL is fine. */
void fiber_free(struct fiber *fiber);
/* Runs the function until it yields or returns. True once it has returned. */
bool fiber_resume(struct fiber *fiber);
/* Called by the fiber's function. Returns at the next fiber_resume. */
void fiber_yield(struct fiber *fiber);

#endif
