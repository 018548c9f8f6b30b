/* A node's /metrics, line by line: Prometheus' text form, as far as nodes print it. */
#ifndef Q_CLI_CONNECT_METRICS_PAGE_H
#define Q_CLI_CONNECT_METRICS_PAGE_H

#include "base/bytes.h"

struct metrics_line {
    struct bytes name;
    struct bytes labels; /* What stands between the braces: a="1",b="x". */
    double value;
};

/* The next sample of `page`, which moves behind it; false at the end. `page` is a C string of that
 * size. What is borrowed from it stays good. */
bool metrics_next(struct bytes *page, struct metrics_line *out_line);
/* The value of a label; empty when there is none. */
struct bytes metrics_label(const struct metrics_line *line, const char *name);
/* The same as a number; -1 when it is none. */
double metrics_label_number(const struct metrics_line *line, const char *name);

#endif
