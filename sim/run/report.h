/* Formats the report of a failed seed: the violation, the options, and how to run it again. */
#ifndef Q_SIM_RUN_REPORT_H
#define Q_SIM_RUN_REPORT_H

#include "sim/run/option_text.h"
#include "sim/world/world.h"

/* What a run depends on besides its seed. All borrowed. */
struct origin {
    const char *program; /* The name by which the program was called. */
    const char *commit;  /* The sources' commit; "unknown" outside of git. */
    const char *plant;   /* The planted bug that is on; NULL = none. */
};

/* The command that runs the seed with these changes again, without a newline. */
void report_replay(const struct origin *origin,
                   const struct option_changes *changes,
                   uint64_t seed,
                   struct buf *out);
/* Appends the line for tests/seeds.txt that replays this run, without a newline. */
void report_line(const struct sim_options *options, struct buf *out);
/* Appends the whole report of a violation. Scripts parse its first line. */
void report_violation(const struct origin *origin,
                      const struct option_changes *changes,
                      const struct world_result *result,
                      struct buf *out);

#endif
