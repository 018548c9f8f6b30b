/* Prints and parses the simulator's options as `name=value` pairs.
 *
 * A run is determined by the program, the seed and the options, so a line of pairs reproduces it.
 * Options that are not given are drawn from the seed; an option's "plain" value is its simplest
 * one. Besides the rows of the tables in sim/run/options.h, there is `<class>_every_us` for each
 * class of fault, and there are two special names:
 *   draw=0                   draw nothing: options not given have their plain value
 *   faults=kill:2,power:1-3  only these faults happen (numbered from 1 per class); all; none
 */
#ifndef Q_SIM_RUN_OPTION_TEXT_H
#define Q_SIM_RUN_OPTION_TEXT_H

#include "base/os/buf.h"
#include "sim/run/options.h"

#define X(...) 0,
enum { OPTION_COUNT = sizeof((const char[]){OPTION_MAP(X) NETWORK_OPTION_MAP(X) FAULT_MAP(X)}) };
#undef X

struct option {
    const char *name;
    const char *text; /* The description; may be empty. */
    size_t offset;    /* In struct sim_options. */
    size_t size;
    uint64_t min;
    uint64_t max;
    uint64_t plain;
};

/* Requires number < OPTION_COUNT. */
const struct option *option_at(size_t number);
/* The number of the option with that name; OPTION_COUNT when there is none. */
size_t option_find(const char *name);
uint64_t option_get(const struct sim_options *options, size_t number);
/* `value` must be within the option's bounds. */
void option_put(struct sim_options *options, size_t number, uint64_t value);

/* ---- options given by the user ---- */

/* Given options, which override drawn ones. Zeroed = none given. */
struct option_changes {
    bool is_plain; /* Nothing is drawn. */
    bool has_faults;
    struct fault_set faults;
    bool is_given[OPTION_COUNT];
    uint64_t values[OPTION_COUNT];
};

/* Parses pairs separated by blanks. Returns false, with a message in `out_error`, if a name is
 * unknown or a value is malformed or out of bounds. A later pair replaces an earlier one. */
bool option_changes_parse(struct option_changes *changes,
                          const char *pairs,
                          char *out_error,
                          size_t error_size);
/* Adds `more` to `changes`, overriding options that both give. */
void option_changes_add(struct option_changes *changes, const struct option_changes *more);
/* The changes that make exactly these options, with draw=0. */
void option_changes_of(const struct sim_options *options, struct option_changes *out);
/* Returns the node count if the changes select a run of enumerated partitions; else 0. */
uint32_t option_changes_partition_nodes(const struct option_changes *changes);
bool option_changes_are_empty(const struct option_changes *changes);
/* Computes the options of that seed with these changes, and keeps out->verbose. For an enumerated
 * partition, sim/run/partitions.h supplies the options instead of drawing. Returns false if the
 * options contradict each other (sim_options_fit). */
bool option_changes_resolve(const struct option_changes *changes,
                            uint64_t seed,
                            struct sim_options *out,
                            const char **out_error);

/* ---- text ---- */

/* Prints only the given options. */
void option_changes_print(const struct option_changes *changes, struct buf *out);
/* Prints every option but the seed. */
void sim_options_print(const struct sim_options *options, struct buf *out);
/* Prints draw=0 and the options that are not plain: a short text that still determines the run. */
void sim_options_print_short(const struct sim_options *options, struct buf *out);

#endif
