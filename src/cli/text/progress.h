/* Prints the progress of a long job: the part done, the bytes, their rate and the time left.
 *
 * A terminal gets one line, which is redrawn. Any other stream gets nothing or, after
 * progress_begin_logged, a line every PROGRESS_LOG_MS.
 */
#ifndef Q_CLI_TEXT_PROGRESS_H
#define Q_CLI_TEXT_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define PROGRESS_LOG_MS 10000

struct progress {
    FILE *out; /* NULL if the output is not a terminal. */
    const char *what;
    bool is_terminal;
    uint64_t began_ms;
    uint64_t told_ms;
};

void progress_begin(struct progress *progress, FILE *out, const char *what);
void progress_begin_logged(struct progress *progress, FILE *out, const char *what);
/* Prints the progress if the next update is due. `part` is from 0 to 1. */
void progress_update(struct progress *progress, double part, uint64_t bytes);
/* Erases the line of a terminal. */
void progress_end(struct progress *progress);
/* Returns the milliseconds since progress_begin, at least 1. */
uint64_t progress_ms(const struct progress *progress);

#endif
