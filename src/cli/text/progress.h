/* A line on a terminal that says how far something long is: part done, bytes, rate, time left. */
#ifndef Q_CLI_TEXT_PROGRESS_H
#define Q_CLI_TEXT_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

struct progress {
    FILE *out; /* NULL: nobody looks. */
    const char *what;
    uint64_t began_ms;
    uint64_t told_ms;
};

/* `out` gets something only if it is a terminal. */
void progress_begin(struct progress *progress, FILE *out, const char *what);
/* Now and then it says so; `part` is from 0 to 1. */
void progress_update(struct progress *progress, double part, uint64_t bytes);
/* The line goes; what comes next stands in its place. */
void progress_end(struct progress *progress);
/* Since progress_begin, at least 1. */
uint64_t progress_ms(const struct progress *progress);

#endif
