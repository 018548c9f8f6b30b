/* Parses tests/seeds.txt, which lists seeds to replay, one per line, with the options that they
 * failed with.
 *   line := [seed {name=value}] ['#' comment]
 *
 * A seed alone draws its options anew, so they may change with the simulator. Given pairs replace
 * drawn options. With draw=0 among them nothing is drawn, and the line's options never change.
 */
#ifndef Q_SIM_RUN_SEEDS_FILE_H
#define Q_SIM_RUN_SEEDS_FILE_H

#include "sim/run/option_text.h"

struct seeds_line {
    bool has_seed; /* False: an empty line, or only a comment. */
    uint64_t seed;
    struct option_changes changes;
};

/* Returns false, with a message in `out_error`, if the line is malformed. `line` excludes its
 * newline. */
bool seeds_line_parse(const char *line, struct seeds_line *out, char *out_error, size_t error_size);

/* Called for each line with a seed. */
typedef void (*seeds_line_fn)(void *context, const struct seeds_line *line);

/* Checks the whole file, and then calls `visit` for each seed, in order. If the file cannot be read
 * or a line is malformed, returns false without calling `visit`, and `out_error` has a message with
 * the line number. */
bool seeds_file_read(
    const char *path, seeds_line_fn visit, void *context, char *out_error, size_t error_size);

#endif
