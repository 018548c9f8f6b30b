/* Parses a node's /metrics line by line. Supports as much of the Prometheus text format as nodes
 * print. */
#ifndef Q_CLI_CONNECT_METRICS_PAGE_H
#define Q_CLI_CONNECT_METRICS_PAGE_H

#include "base/bytes.h"

struct metrics_line {
    struct bytes name;
    struct bytes labels; /* The text between the braces: a="1",b="x". */
    double value;
};

/* Reads the next sample and advances `page` past it. Returns false at the end. The text of `page`
 * must be followed by a NUL. The result borrows from that text. */
bool metrics_next(struct bytes *page, struct metrics_line *out_line);
/* Returns the value of the sample `name`, which includes any labels, or `otherwise` if the page
 * lacks it. The first line of a page is never a sample. */
double metrics_value(const char *page, const char *name, double otherwise);
/* Returns the value of a label, or empty bytes if there is none. */
struct bytes metrics_label(const struct metrics_line *line, const char *name);
/* Returns the value of a label as a number, or -1 if it is missing or not a number. */
double metrics_label_number(const struct metrics_line *line, const char *name);

#endif
