/* The command line of quorate-sim. */
#ifndef Q_SIM_RUN_ARGUMENTS_H
#define Q_SIM_RUN_ARGUMENTS_H

#include "sim/crash/crash.h"
#include "sim/run/campaign.h"

struct arguments {
    struct campaign_options campaign;
    const char *seeds_file;
    bool has_seed; /* One seed only. */
    bool shrinks;  /* Shrink that seed's failing run. */
    uint32_t tail; /* Lines of the shrunk run's trace to print. */
    bool lists;    /* Only print the list of options. */
    bool helps;    /* Only print the usage. */
    bool prints_marks;
    bool requires_marks;
    bool requires_pairs;
    bool has_pattern;
    uint64_t pattern;
    uint64_t leader; /* The first leader for --partitions; 0 = each node. */
    bool wants_crashes;
    struct crash_options crash; /* Seed, jobs and flags are those of the campaign. */
};

/* Parses the command line into `out`, which must be zeroed. Returns false, with a message in
 * `out_error`, if the arguments are invalid. In a build with planted bugs, also switches on the
 * requested one. */
bool arguments_parse(
    int count, char **values, struct arguments *out, char *out_error, size_t error_size);
/* Returns the usage text. */
const char *arguments_usage(void);

#endif
