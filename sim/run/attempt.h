/* Runs one simulation in a child process, so that the caller survives any crash and learns how the
 * run ended. */
#ifndef Q_SIM_RUN_ATTEMPT_H
#define Q_SIM_RUN_ATTEMPT_H

#include "sim/world/world.h"

#define ATTEMPT_PLACE_SIZE 128

struct attempt {
    /* If the process died, has_ended is false and there is a violation of the checker
     * `assertion`. */
    struct world_result result;
    char place[ATTEMPT_PLACE_SIZE]; /* The failed check or the sanitizer's summary; else empty. */
    bool timed_out; /* The child was killed at the time limit, and `result` is zero. */
};

/* Whether both failed in the same way: with the same checker and, if the processes died, at the
 * same place. */
bool attempt_is_alike(const struct attempt *a, const struct attempt *b);
/* Runs each of the `count` options in its own child, all at the same time, for at most `limit_ms`.
 * The children's stderr does not reach the terminal. */
void attempt_run(const struct sim_options *options,
                 size_t count,
                 uint64_t limit_ms,
                 struct attempt *out);

/* Runs these options in a child and returns the last `lines` lines of its trace. The caller owns
 * `out`. */
void attempt_trace(const struct sim_options *options, size_t lines, struct buf *out);

#endif
