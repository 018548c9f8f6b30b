/* Records the first invariant violation of a run: the checker that found it, and the reason. */
#ifndef Q_SIM_CHECK_VIOLATION_H
#define Q_SIM_CHECK_VIOLATION_H

#include <stdbool.h>
#include <stdint.h>

struct violation {
    bool found;
    uint64_t at_us; /* Simulated time, which the run keeps current. */
    char checker[32];
    char reason[1200];
};

/* Keeps only the first report, since later ones are mostly its consequences. */
void violation_report(struct violation *violation, const char *checker, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
